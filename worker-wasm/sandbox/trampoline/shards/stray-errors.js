// @ts-check
// Errors that nothing catches, and rejections that nothing awaits. Each is worth a console line, but none may reach the
// frame, which would take it for the executor's death.

import {
  addListener, awaitable, errorMessage, freeze, G, NativePromise, preventDefault, rejectionReason, setNativeTimeout,
  stopPropagation,
} from '../boundary/api.js';
import { writeLine } from '../environment/console.js';
import { claimForWorker } from '../environment/web/worker-errors.js';
import { claimFault } from './compile.js';
import { isNodeScript } from './processes.js';

/** The browser reports a promise that is rejected with this after all that were rejected before. */
const FENCE = freeze({ __proto__: null });
/** A browser that has not reported the fence by then is not waited for. */
const FENCE_LIMIT_MS = 100;

/** @type {((value?: undefined) => void) | null} */
let onFence = null; // per shard

/** Resolves once the browser has reported the rejections that nothing awaits. */
export async function straysTold() {
  // Some promises are still on their way to being rejected.
  await awaitable(new NativePromise((resolve) => setNativeTimeout(resolve, 1)));
  const told = new NativePromise((resolve) => {
    onFence = resolve;
    setNativeTimeout(resolve, FENCE_LIMIT_MS);
  });
  new NativePromise((_, reject) => reject(FENCE));
  await awaitable(told);
}

/** Must be called before any job code runs, so that these listeners are the first. */
export function muteStrayErrors() {
  addListener(G, 'error', (/** @type {Event} */ event) => {
    // The error of a worker, on its way through the program's listeners.
    if (!event.isTrusted) return;
    preventDefault(event);
    if (!claimFault(event) && !claimForWorker(event, false) && !isNodeScript()) writeLine('error', [errorMessage(event)], 0);
  });
  addListener(G, 'unhandledrejection', (/** @type {Event} */ event) => {
    preventDefault(event);
    const reason = rejectionReason(event);
    if (reason === FENCE) {
      stopPropagation(event);
      onFence?.();
    } else if (!claimForWorker(event, true) && !isNodeScript()) {
      writeLine('error', ['Uncaught (in promise)', reason], 0);
    }
  });
}
