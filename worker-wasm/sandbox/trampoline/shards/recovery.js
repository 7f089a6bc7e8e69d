// @ts-check
// What the failures of `environment/failures.js` do to a shard and its executor. After one, the executor is spent: it runs
// no further shard, and the runtime replaces it.

import { awaitable, indexOf, match, NativePromise } from '../boundary/api.js';
import { job } from '../values/job.js';
import { fatalError, forgetSuspicion, trapMessage, watchShard } from '../environment/failures.js';
import { listRequests, reportMissingFiles } from '../environment/web/job-files.js';
import { OUT_OF_MEMORY } from '../environment/web/traps.js';
import { isDiscovery, takePostedInVain } from '../environment/web/web.js';

// Matches a trap that a library has rethrown, in an error of their own or in a string.
const TRAP_MESSAGE = /RuntimeError|Aborted\(|memory access out of bounds/;

/**
 * Settles like `promise`, with its value in a record, or rejects as soon as an error in a worker fails the shard.
 * @type {(promise: Promise<unknown>) => Promise<{ value: any }>}
 */
export const supervised = (promise) => awaitable(new NativePromise((resolve, reject) => {
  const fulfil = (/** @type {unknown} */ value) => resolve({ __proto__: null, value });
  (async () => {
    try {
      fulfil(await promise);
    } catch (thrown) {
      reject(thrown);
    }
  })();
  // A discovery run must return the files that are missing, which is the usual reason for the error.
  watchShard(() => (isDiscovery ? fulfil({ hasSucceeded: false, requests: listRequests() }) : reject(fatalError)));
}));

/** @param {string | null} message The error of the shard that has just ended. */
export function isSpent(message) {
  if (fatalError !== null || trapMessage !== null) return true;
  // Python and WASI restart their own instances.
  return !job.isForeign && message !== null && (match(TRAP_MESSAGE, message) !== null || match(OUT_OF_MEMORY, message) !== null);
}

/**
 * Adds notes on what may have gone wrong in a program without an error. A success shows that it has recovered.
 * @param {{ value: string, message: string | null, note: string | null }} result
 * @param {string | null} advice
 */
export function addWarnings(result, advice) {
  const addNote = (/** @type {string} */ note) => (result.note = result.note === null ? note : result.note + '; ' + note);
  const missing = reportMissingFiles();
  if (missing !== null && result.message === null) result.note = result.note === null ? missing : missing + '; ' + result.note;
  if (result.message === null) forgetSuspicion();
  if (trapMessage !== null && indexOf(result.message ?? '', trapMessage) < 0) addNote('The program caught a WebAssembly failure: ' + trapMessage);
  if (takePostedInVain() && result.value === '' && result.message === null) addNote('postMessage() in a program has no receiver; return the value instead');
  if (advice !== null) addNote(advice);
}
