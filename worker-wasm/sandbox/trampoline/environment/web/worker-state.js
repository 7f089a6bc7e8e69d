// @ts-check
// The record of an emulated worker, and the list of those that are open.

/** @import { Realm } from './realms.js' */

/**
 * @typedef {object} WorkerState
 * @property {string} url
 * @property {Realm} realm
 * @property {EventTarget} handle The `Worker` object.
 * @property {WorkerState | null} parent `null` if the program itself has started it.
 * @property {Set<WorkerState>} children
 * @property {Set<number>} timers
 * @property {(() => void)[] | null} inbox Deliveries that wait for the script; `null` once it can receive them.
 * @property {boolean} isClosed No further task of the worker runs.
 * @property {boolean} isTerminated Its parent receives nothing more, either.
 * @property {boolean} isReporting Its own error listeners are running.
 * @property {(callback: () => unknown) => void} run Calls code of the worker, and reports its error.
 * @property {() => void} openInbox Delivers the waiting messages, and later ones at once.
 */

/** The references are weak, since programs drop workers without terminating them. @type {Set<WeakRef<WorkerState>>} */
const workerRefs = new Set();

export function openWorkers() {
  return [...workerRefs].flatMap((reference) => {
    const worker = reference.deref();
    if (worker?.isClosed === false) return [worker];
    workerRefs.delete(reference);
    return [];
  });
}

/** @param {WorkerState} worker */
export function registerWorker(worker) {
  // Drops the references to workers that have ended.
  openWorkers();
  workerRefs.add(new WeakRef(worker));
}
