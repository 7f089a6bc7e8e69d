// @ts-check
// The path of an error in a worker: to its own listeners, its `Worker` object, its parents, and finally `../failures.js`.

import { awaitable, G, getter, NativePromise, rejectionReason, stopPropagation, textOf } from '../../boundary/api.js';
import { shortAddress } from '../../values/addresses.js';
import { describe } from '../../values/look.js';
import { loadedScripts } from '../../values/source-positions.js';
import { printed } from '../../values/text.js';
import { failUnless, suspect } from '../failures.js';
import { fire, isListenedTo, NativeErrorEvent, NativeRejectionEvent, queueTask } from './events.js';
import { programRealm } from './realms.js';
import { openWorkers } from './worker-state.js';
/** @import { ShardError } from '../failures.js' */
/** @import { WorkerState } from './worker-state.js' */

/** The worker whose callback has returned each promise. @type {WeakMap<object, WorkerState>} */
const promiseOwners = new WeakMap();
const rejectedPromise = getter(NativeRejectionEvent.prototype, 'promise');
const thrownValue = getter(NativeErrorEvent.prototype, 'error');

/** Queued starts of workers and deliveries of their errors. A shard waits for them before it ends. */
export let workerTasks = 0; // per executor
let hasWorkers = false; // per executor

/** @param {() => void} run */
export function queueWorkerTask(run) {
  hasWorkers = true;
  queueTask(() => {
    workerTasks -= 1;
    run();
  });
  workerTasks += 1;
}

// Bounded, since workers may start workers for ever.
export async function finishWorkerTasks() {
  for (let i = 0; i < 16 && workerTasks > 0; i += 1) await awaitable(new NativePromise((resolve) => queueTask(() => resolve(undefined))));
}

/** @type {(worker: WorkerState, callback: () => unknown) => void} */
export function runInWorker(worker, callback) {
  try {
    const result = callback();
    if (result instanceof NativePromise) promiseOwners.set(result, worker);
  } catch (thrown) {
    reportWorkerError(worker, thrown);
  }
}

/** Returns the frames of an error that are in job files, innermost first. @param {any} thrown */
const framesOf = (thrown) => Array.from(textOf(thrown?.stack).matchAll(/job-file-(\d+):(\d+):(\d+)/g), ([, index, line, column]) =>
  ({ index: +index, filename: loadedScripts[+index]?.url, lineno: +line - 1, colno: +column }));

/** @type {(worker: WorkerState, what: string, thrown: any) => ShardError} */
const workerError = ({ url }, what, thrown) =>
  ({ message: 'The worker ' + shortAddress(url) + ' ' + what + ': ' + (thrown instanceof Error ? printed(thrown) : describe(thrown)), stack: thrown?.stack });

/** @type {(origin: WorkerState, thrown: unknown) => void} */
export function reportWorkerError(origin, thrown) {
  const failure = workerError(origin, 'failed', thrown);
  const [position = { filename: origin.url }] = framesOf(thrown);
  const init = { ...position, message: describe(thrown), error: thrown, cancelable: true };
  let isObserved = false;
  const passes = (/** @type {EventTarget} */ target) => {
    isObserved ||= isListenedTo(target, 'error');
    return fire(target, new NativeErrorEvent('error', init));
  };
  /** @param {WorkerState | null} worker */
  const reportIn = (worker) => {
    if (worker === null) return void (passes(G) && failUnless(isObserved, failure));
    // An error in an error listener skips the listeners.
    if (!worker.isReporting) {
      worker.isReporting = true;
      const isUnhandled = passes(worker.realm.scope);
      worker.isReporting = false;
      if (!isUnhandled) return undefined;
    }
    return queueWorkerTask(() => {
      if (worker.isTerminated) return;
      suspect(failure);
      if (passes(worker.handle)) reportIn(worker.parent);
    });
  };
  reportIn(origin);
}

/** @type {(worker: WorkerState, thrown: unknown) => void} */
export function reportLoadFailure(worker, thrown) {
  const failure = workerError(worker, 'cannot start', thrown);
  queueWorkerTask(() => {
    if (worker.isTerminated) return;
    suspect(failure);
    const event = Object.assign(new Event('error', { cancelable: true }), { error: thrown, message: describe(thrown) });
    if (fire(worker.handle, event)) failUnless(isListenedTo(worker.handle, 'error'), failure);
  });
}

/**
 * Handles an uncaught error or unhandled rejection that the browser has reported for the whole executor, if its promise
 * or its stack shows that it is a worker's.
 * @type {(event: Event, isRejection: boolean) => boolean}
 */
export function claimForWorker(event, isRejection) {
  if (!hasWorkers) return false;
  try {
    const thrown = isRejection ? rejectionReason(event) : thrownValue(event);
    const promise = isRejection ? rejectedPromise(event) : undefined;
    const workers = openWorkers();
    const { index = -1 } = framesOf(thrown).at(-1) ?? {};
    const byStack = programRealm().scripts.has(index) ? undefined : workers.findLast(({ realm }) => realm.scripts.has(index));
    const worker = promiseOwners.get(promise) ?? byStack;
    if (worker === undefined) {
      if (workers.length > 0) suspect({ message: 'Uncaught ' + describe(thrown) });
      return false;
    }
    stopPropagation(event);
    if (!isRejection) reportWorkerError(worker, thrown);
    else if (!worker.isTerminated && fire(worker.realm.scope, new NativeRejectionEvent('unhandledrejection', { promise, reason: thrown, cancelable: true }))) {
      failUnless(isListenedTo(worker.realm.scope, 'unhandledrejection'), workerError(worker, 'has an unhandled rejection', thrown));
    }
    return true;
  } catch {
    // Job code has broken the built-ins.
    return false;
  }
}
