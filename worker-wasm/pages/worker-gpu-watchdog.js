// @ts-check
// Detects a GPU that no longer responds. An executor meters its own work, but a kernel can outlive its executor.

const TICK_MS = 1000;
// Counted in ticks, so that a suspended page does not look like a hung GPU.
const OVERRUN_TICKS = 10;
const COPY_DST = 8;

/**
 * Gives the GPU a trivial task every second while jobs run, until `signal` aborts.
 * @param {AbortSignal} signal
 * @param {() => void} onOverrun
 */
export function watchGpu(signal, onOverrun) {
  /** @type {any} */
  let device = null;
  /** @type {number | null} The age of the unfinished probe. */
  let ticks = null;

  async function probe() {
    if (device === null) {
      device = await (await /** @type {any} */ (navigator).gpu.requestAdapter()).requestDevice();
      device.lost.then(() => (device = null));
    }
    const buffer = device.createBuffer({ size: 4, usage: COPY_DST });
    const commands = device.createCommandEncoder();
    commands.clearBuffer(buffer);
    device.queue.submit([commands.finish()]);
    await device.queue.onSubmittedWorkDone();
    buffer.destroy();
  }

  const timer = setInterval(() => {
    if (ticks !== null) {
      ticks += 1;
      if (ticks === OVERRUN_TICKS) onOverrun();
    } else if (document.body.dataset.state === 'running') {
      ticks = 0;
      // A probe that fails never finishes: the browser has given up on the GPU.
      probe().then(() => (ticks = null), () => {});
    }
  }, TICK_MS);
  signal.addEventListener('abort', () => {
    clearInterval(timer);
    device?.destroy();
  });
}
