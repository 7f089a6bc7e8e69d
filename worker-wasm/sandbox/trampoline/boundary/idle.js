// @ts-check
// Detection of job code that keeps running while its executor has no work.
//
// Code that never yields misses the runtime's ping. Code that does yield must ask the browser to wake it again, so
// those requests are counted, and the response to a ping has their number.

import { apply, defineProperty, G, getOwnPropertyDescriptor, now } from './primordials.js';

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

/** A shard that waits for a timer of a length between these has not stalled. A longer one is not meant to expire. */
export const MIN_AWAITED_TIMER_MS = 500;
const MAX_AWAITED_TIMER_MS = 60000;

/** Whether the executor has work. */
export let isRunning = false; // per executor
let idleWakeups = 0; // per executor
// For the detection of stalled shards in `environment/failures.js`.
export let wakeups = 0; // per executor
export let lastTimerDue = 0; // per executor

/** @param {boolean} hasWork */
export function setRunning(hasWork) {
  isRunning = hasWork;
}

/** Returns the number of wake-ups without work since the last call. */
export function takeIdleWakeups() {
  const taken = idleWakeups;
  idleWakeups = 0;
  return taken;
}

export function countWakeup() {
  wakeups += 1;
  if (!isRunning) idleWakeups += 1;
}

/** Must run before any job code, and while the classes of `WAKERS` are still globals. */
export function countWakeups() {
  // A proxy keeps a function's name and length, and reads as native code. Job code must not add traps by inheritance.
  /** @type {ProxyHandler<Function>} */
  const counting = Object.create(null);
  counting.apply = (native, receiver, list) => {
    countWakeup();
    const delay = list.length > 1 ? list[1] : undefined;
    if (typeof delay === 'number' && delay > MIN_AWAITED_TIMER_MS && delay <= MAX_AWAITED_TIMER_MS && now() + delay > lastTimerDue) lastTimerDue = now() + delay;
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
