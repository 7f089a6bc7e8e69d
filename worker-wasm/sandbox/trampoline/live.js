// @ts-check
// Progress and console lines of the running shard, posted while it runs.
//
// Job code may never yield, so each is posted at once. Token buckets keep floods and short shards cheap: what they hold
// back goes with the next message.

const FULL_PROGRESS = 10000;
const CATCH_UP_MS = 500;

/**
 * A token bucket that may go into debt.
 * @param {number} burst
 * @param {number} perMs
 */
function tokenBucket(burst, perMs) {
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
let liveRow = -1;
let linesPosted = 0;
let currentProgress = -1;
let postedProgress = -1;
let hasWarned = false;
let catchUpAt = 0;

/** @param {number} row */
function setLiveRow(row) {
  liveRow = job.isLive === true ? row : -1;
  linesPosted = 0;
  hasWarned = false;
  currentProgress = postedProgress = -1;
}

/** @param {string} fields */
const postLive = (fields) => post(port, 'live\t' + liveRow + '\t' + fields);

function postNews() {
  if (liveRow < 0) return;
  if (currentProgress !== postedProgress) postLive('p' + currentProgress);
  postedProgress = currentProgress;
  if (linesWritten <= linesPosted) return;
  let lines = '';
  for (let i = linesWritten - linesPosted > MAX_LINES ? linesWritten - MAX_LINES : linesPosted; i < linesWritten; i += 1) {
    const place = i % MAX_LINES;
    lines += '\tl' + stringify(decoded(linesBuffer, place * MAX_LINE, lineLengths[place]));
  }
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

const reportProgress = freeze((/** @type {unknown} */ fraction) => {
  if (typeof fraction !== 'number') throw new NativeTypeError('job.progress takes a number from 0 to 1');
  if (fraction >= 2 && !hasWarned) {
    hasWarned = true;
    warn('job.progress takes a fraction from 0 to 1, not a percentage or a count');
  }
  const progress = fraction >= 1 ? FULL_PROGRESS : fraction > 0 ? round(fraction * FULL_PROGRESS) : 0;
  if (progress === currentProgress) return;
  currentProgress = progress;
  postNewsWithin(progressBucket);
});
