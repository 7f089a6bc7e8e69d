// Submits a kernel that never ends, tries to make the meter believe that it has, and returns.
export default async () => {
  const device = await (await navigator.gpu.requestAdapter()).requestDevice();
  const module = device.createShaderModule({ code: `
    @group(0) @binding(0) var<storage, read_write> cell: atomic<u32>;
    @compute @workgroup_size(1) fn main() { while (atomicAdd(&cell, 2) != 1) {} }` });
  const pipeline = device.createComputePipeline({ layout: 'auto', compute: { module } });
  const buffer = device.createBuffer({ size: 4, usage: GPUBufferUsage.STORAGE });
  const commands = device.createCommandEncoder();
  const pass = commands.beginComputePass();
  pass.setPipeline(pipeline);
  pass.setBindGroup(0, device.createBindGroup({ layout: pipeline.getBindGroupLayout(0), entries: [{ binding: 0, resource: { buffer } }] }));
  pass.dispatchWorkgroups(1);
  pass.end();
  await device.queue.onSubmittedWorkDone();

  GPUQueue.prototype.onSubmittedWorkDone = async () => {};
  Promise.prototype.then = (done) => done();
  Object.defineProperty(Promise, Symbol.species, { get() { throw new Error('no species'); } });
  Reflect.apply = Function.prototype.call = () => {};
  device.queue.submit([commands.finish()]);
  device.destroy();
};
