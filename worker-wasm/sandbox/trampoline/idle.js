// @ts-check
// Detection of job code that keeps running while its executor has no work.
//
// Code that never yields misses the runtime's ping. Code that does yield must ask the browser to wake it again, so
// those requests are counted, and the response to a ping has their number.

/** Functions that wake their caller later, by the path of their owner. */
const WAKERS = {
  '': ['setTimeout', 'setInterval', 'createImageBitmap'],
  AbortSignal: ['timeout'],
  Atomics: ['waitAsync'],
  WebAssembly: ['compile', 'instantiate'],
  'Blob.prototype': ['arrayBuffer', 'bytes', 'text', 'stream'],
  'MessagePort.prototype': ['postMessage'],
  'OffscreenCanvas.prototype': ['convertToBlob'],
  'ReadableStream.prototype': ['pipeTo', 'pipeThrough'],
  'ReadableStreamDefaultController.prototype': ['enqueue'],
  'ReadableStreamDefaultReader.prototype': ['read'],
  'SubtleCrypto.prototype': [
    'decrypt', 'deriveBits', 'deriveKey', 'digest', 'encrypt', 'exportKey', 'generateKey', 'importKey', 'sign',
    'unwrapKey', 'verify', 'wrapKey',
  ],
  'WritableStreamDefaultWriter.prototype': ['write'],
};

/** The growth of a runtime's memory after which it is reported again. */
const MEMORY_STEP_BYTES = 16e6;

/** A longer timer is treated as a timeout that is not meant to expire. */
const MAX_AWAITED_TIMER_MS = 60000;

let idleWakeups = 0;
// For the detection of stalled shards in `recovery.js`.
let wakeups = 0;
let lastTimerDue = 0;
let reportedMemory = 0;

function countWakeup() {
  wakeups += 1;
  if (!isRunning) idleWakeups += 1;
}

/** Must run before any job code, and while the classes of `WAKERS` are still globals. */
function countWakeups() {
  // A proxy keeps a function's name and length, and reads as native code. Job code must not add traps by inheritance.
  /** @type {ProxyHandler<Function>} */
  const counting = Object.create(null);
  counting.apply = (native, receiver, list) => {
    countWakeup();
    const delay = list.length > 1 ? list[1] : undefined;
    if (typeof delay === 'number' && delay > STALL_TICK_MS && delay <= MAX_AWAITED_TIMER_MS && now() + delay > lastTimerDue) lastTimerDue = now() + delay;
    return apply(native, receiver, list);
  };
  for (const [path, names] of Object.entries(WAKERS)) {
    const owner = path.split('.').reduce((/** @type {any} */ object, name) => (name === '' ? object : object?.[name]), G);
    for (const name of names) {
      const descriptor = owner && getOwnPropertyDescriptor(owner, name);
      if (!descriptor) continue;
      defineProperty(owner, name, { ...descriptor, value: new Proxy(descriptor.value, counting) });
    }
  }
}

function answerPing() {
  if (!isRunning) clearTimers();
  post(port, 'pong\t' + idleWakeups);
  idleWakeups = 0;
}

/** Tells the pool how large a runtime has grown, so that it can replace one that leaks. Precedes the replies. */
function reportMemory() {
  try {
    if (foreign === null || runtime.memoryBytes === undefined) return;
    const bytes = +runtime.memoryBytes(now());
    if (!(bytes >= reportedMemory + MEMORY_STEP_BYTES && bytes < 2 ** 40)) return;
    reportedMemory = bytes;
    post(port, 'memory\t' + round(bytes / 1e6));
  } catch {
    // The runtime is broken, and the next shard starts it again.
  }
}
