// A job with the GPU gets no software adapter and no other canvas, and can still destroy its device.
export default async () => {
  const fallback = await navigator.gpu.requestAdapter({ forceFallbackAdapter: true });
  const contexts = ['webgpu', 'webgl', 'webgl2'].map((kind) => new OffscreenCanvas(1, 1).getContext(kind));
  const device = await (await navigator.gpu.requestAdapter()).requestDevice();
  device.queue.submit([]);
  device.destroy();
  return { fallback, contexts, lost: (await device.lost).reason };
};
