// @ts-check
// Progress and console lines of the running shard, posted while it runs.
//
// Job code may never yield, so each is posted at once. Token buckets keep floods and short shards cheap: what they hold
// back goes with the next message.

import { freeze, NativeTypeError, now, postReport, round, setNativeTimeout } from '../boundary/api.js';
import { job } from './job.js';
import { appendLine, lineJson, linesWritten, oldestLine } from './log.js';

const FULL_PROGRESS = 10000;
const CATCH_UP_MS = 500;

/**
 * A token bucket that may go into debt.
 * @param {number} burst
 * @param {number} perMs
 */
export function tokenBucket(burst, perMs) {
  let fullAt = 0;
  return {
    __proto__: null,
    hasToken: () => fullAt - now() < burst / perMs,
    take(/** @type {number} */ tokens) {
      const time = now();
      fullAt = (fullAt > time ? fullAt : time) + tokens / perMs;
    },
  };
}

const outputBucket = tokenBucket(200, 0.02);
const progressBucket = tokenBucket(100, 0.01);

/** The id of the running row; -1 between shards, and where the host takes only replies. */
export let liveRow = -1; // per shard
let linesPosted = 0; // per shard
let currentProgress = -1; // per shard
let postedProgress = -1; // per shard
let hasWarned = false; // per shard
let catchUpAt = 0; // per executor

/** @param {number} row */
export function setLiveRow(row) {
  liveRow = job.isLive === true ? row : -1;
  linesPosted = 0;
  hasWarned = false;
  currentProgress = postedProgress = -1;
}

/** @param {string} fields */
export const postLive = (fields) => postReport('live\t' + liveRow + '\t' + fields);

export function postNews() {
  if (liveRow < 0) return;
  if (currentProgress !== postedProgress) postLive('p' + currentProgress);
  postedProgress = currentProgress;
  if (linesWritten <= linesPosted) return;
  let lines = '';
  for (let i = linesPosted > oldestLine() ? linesPosted : oldestLine(); i < linesWritten; i += 1) lines += '\tl' + lineJson(i);
  postLive('o' + (linesWritten >>> 0) + lines);
  linesPosted = linesWritten;
}

/** @param {ReturnType<typeof tokenBucket>} bucket */
function postNewsWithin(bucket) {
  if (liveRow < 0) return;
  if (bucket.hasToken()) {
    bucket.take(1);
    postNews();
  } else if (now() > catchUpAt) {
    catchUpAt = now() + CATCH_UP_MS;
    setNativeTimeout(postNews, CATCH_UP_MS);
  }
}

/** @param {string} text */
export function printLine(text) {
  appendLine(text);
  postNewsWithin(outputBucket);
}

export const reportProgress = freeze((/** @type {unknown} */ fraction) => {
  if (typeof fraction !== 'number') throw new NativeTypeError('job.progress takes a number from 0 to 1');
  if (fraction >= 2 && !hasWarned) {
    hasWarned = true;
    printLine('[warn] job.progress takes a fraction from 0 to 1, not a percentage or a count');
  }
  const progress = fraction >= 1 ? FULL_PROGRESS : fraction > 0 ? round(fraction * FULL_PROGRESS) : 0;
  if (progress === currentProgress) return;
  currentProgress = progress;
  postNewsWithin(progressBucket);
});
