// @ts-check
// Failures that a shard's own promise does not show: errors in workers, and traps.
//
// The work loop calls this file, so the rule of `boundary/primordials.js` applies.

import {
  clearNativeTimeout, isRunning, lastTimerDue, MIN_AWAITED_TIMER_MS, now, setNativeTimeout, wakeups,
} from '../boundary/api.js';
import { printed } from '../values/text.js';
import { error } from './console.js';

/** @typedef {{ message: string, stack?: unknown }} ShardError */

// A shard that has been idle for this many ticks after an error has stalled. Ticks are counted rather than time, which
// also passes during a long computation.
const STALL_TICKS = 10;
const STALL_TICK_MS = MIN_AWAITED_TIMER_MS;

/** Fails the running shard, or else the next one. @type {ShardError | null} */
export let fatalError = null; // per job
/** The latest error that job code has seen, but may not have recovered from. @type {ShardError | null} */
let suspectedError = null; // per job
/** @type {string | null} */
export let trapMessage = null; // per executor
/** @type {(() => void) | null} */
let abortShard = null; // per shard
let stallTimer = 0; // per shard

/** @param {ShardError} failure */
export function failShard(failure) {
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
export function suspect(failure) {
  suspectedError = failure;
  watchForStall();
}

/** @type {(isObserved: boolean, failure: ShardError) => void} */
export function failUnless(isObserved, failure) {
  if (!isObserved) return failShard(failure);
  error(failure.message);
  return suspect(failure);
}

/** @param {unknown} thrown */
export function noteTrap(thrown) {
  trapMessage ??= printed(thrown);
  suspect({ message: trapMessage });
}

/** Calls `abort` as soon as the running shard has failed, which it may have already. @param {() => void} abort */
export function watchShard(abort) {
  abortShard = abort;
  if (fatalError !== null) abort();
  else if (suspectedError !== null) watchForStall();
}

/** Records that the program has recovered from the errors that it has seen. */
export function forgetSuspicion() {
  suspectedError = null;
}

export function forgetTrap() {
  trapMessage = null;
}

/** Clears errors that came after the last job's end, so that the session's next job does not fail. */
export function forgetFailures() {
  fatalError = suspectedError = abortShard = null;
}
