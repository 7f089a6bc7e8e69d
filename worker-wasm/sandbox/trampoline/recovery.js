// @ts-check
// Failures that a shard's own promise does not show: errors in workers, and traps. After either, the executor is spent:
// it runs no further shard, and the runtime replaces it.
//
// The work loop calls this file, so the rule of `primordials.js` applies.

/** @typedef {{ message: string, stack?: unknown }} ShardError */

// A shard that has been idle for this many ticks after an error has stalled. Ticks are counted rather than time, which
// also passes during a long computation.
const STALL_TICKS = 10;
const STALL_TICK_MS = 500;
// Matches a trap that a library has rethrown, in an error of their own or in a string.
const TRAP_MESSAGE = /RuntimeError|Aborted\(|memory access out of bounds/;

/** Fails the running shard, or else the next one. @type {ShardError | null} */
let fatalError = null;
/** The latest error that job code has seen, but may not have recovered from. @type {ShardError | null} */
let suspectedError = null;
/** @type {string | null} */
let trapMessage = null;
/** @type {(() => void) | null} */
let abortShard = null;
let stallTimer = 0;

/** @param {ShardError} failure */
function failShard(failure) {
  fatalError ??= failure;
  abortShard?.();
}

function watchForStall() {
  let quietTicks = 0;
  let seenWakeups = wakeups;
  const tick = () => {
    if (!isRunning || suspectedError === null) return;
    quietTicks = wakeups === seenWakeups && now() > lastTimerDue ? quietTicks + 1 : 0;
    seenWakeups = wakeups;
    if (quietTicks < STALL_TICKS) stallTimer = setNativeTimeout(tick, STALL_TICK_MS);
    else failShard({ message: suspectedError.message + '; the program then waited without making progress', stack: suspectedError.stack });
  };
  clearNativeTimeout(stallTimer);
  stallTimer = setNativeTimeout(tick, STALL_TICK_MS);
}

/** Fails the shard if it stalls: many libraries only log an error, and leave their promises pending. @param {ShardError} failure */
function suspect(failure) {
  suspectedError = failure;
  watchForStall();
}

/** @type {(isObserved: boolean, failure: ShardError) => void} */
function failUnless(isObserved, failure) {
  if (!isObserved) return failShard(failure);
  error(failure.message);
  return suspect(failure);
}

/** @param {unknown} thrown */
function noteTrap(thrown) {
  trapMessage ??= printed(thrown);
  suspect({ message: trapMessage });
}

/**
 * Settles like `promise`, with its value in a record, or rejects as soon as an error in a worker fails the shard.
 * @type {(promise: Promise<unknown>) => Promise<{ value: any }>}
 */
const supervised = (promise) => awaitable(new NativePromise((resolve, reject) => {
  const fulfil = (/** @type {unknown} */ value) => resolve({ __proto__: null, value });
  // A discovery run must return the files that are missing, which is the usual reason for the error.
  abortShard = () => (isDiscovery ? fulfil({ hasSucceeded: false, requests: listRequests() }) : reject(fatalError));
  (async () => {
    try {
      fulfil(await promise);
    } catch (thrown) {
      reject(thrown);
    }
  })();
  if (fatalError !== null) abortShard();
  else if (suspectedError !== null) watchForStall();
}));

/**
 * Clears errors that came after the last job's end, so that the session's next job neither fails nor reuses its
 * modules.
 */
function forgetFailures() {
  if (fatalError !== null) for (let i = 0; i < MAX_MODULES; i += 1) loadedModules[i] = undefined;
  fatalError = suspectedError = abortShard = null;
}

/** @param {string | null} message The error of the shard that has just ended. */
function isSpent(message) {
  if (fatalError !== null || trapMessage !== null) return true;
  // Python and WASI restart their own instances.
  return !isForeign && message !== null && (match(TRAP_MESSAGE, message) !== null || match(OUT_OF_MEMORY, message) !== null);
}

/**
 * Adds notes on what may have gone wrong in a program without an error. A success shows that it has recovered.
 * @param {{ value: string, message: string | null, note: string | null }} result
 * @param {string | null} advice
 */
function addWarnings(result, advice) {
  const addNote = (/** @type {string} */ note) => (result.note = result.note === null ? note : result.note + '; ' + note);
  const missing = reportMissingFiles();
  // This note comes first, because the command line recognises notes by their start.
  if (missing !== null && result.message === null) result.note = result.note === null ? missing : missing + '; ' + result.note;
  if (result.message === null) suspectedError = null;
  if (trapMessage !== null && indexOf(result.message ?? '', trapMessage) < 0) addNote('The program caught a WebAssembly failure: ' + trapMessage);
  if (hasPostedInVain && result.value === '' && result.message === null) addNote('postMessage() in a program has no receiver; return the value instead');
  hasPostedInVain = false;
  if (advice !== null) addNote(advice);
}
