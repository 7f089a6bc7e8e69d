// @ts-check
// Saving and restoring the running shard. A checkpoint is the state of `Math.random` and of the deterministic clock, as five
// doubles, followed by the bytes that the program's language has encoded.

import {
  byteLength, Bytes, defineProperty, freeze, NativeTypeError, postBytes, TypedArray, uncurry,
} from '../boundary/api.js';
import { viewBuffer } from '../values/binary.js';
import { liveRow, postLive, postNews, tokenBucket } from '../values/live.js';
import { decodeCheckpoint, encodeCheckpoint } from './checkpoint-format.js';
import { reads, setReads } from './clock.js';
import { rng, seedRandom } from './random.js';

const MAX_CHECKPOINT_BYTES = 16 * 2 ** 20;
const HEADER_BYTES = 40;
const Doubles = Float64Array;
const copyBytes = uncurry(/** @type {any} */ (TypedArray).prototype.set);

// The rate limit of checkpoints, in bytes. A loop that saves more often loses a moment's work, and spends little time
// on saving.
const checkpointBucket = tokenBucket(32e6, 4e3);
const MIN_CHECKPOINT_COST = 4e5;

/** @type {ArrayBuffer | null} The checkpoint that the shard has started from. */
export let resumedFrom = null; // per shard
let isRestored = false; // per shard
let hasSaved = false; // per shard
/** @type {{ value: unknown } | null} */
let restoredValue = null; // per shard

/** @param {ArrayBuffer | null} checkpoint */
export function resumeFrom(checkpoint) {
  resumedFrom = checkpoint;
  restoredValue = null;
  isRestored = hasSaved = false;
}

/** @param {Float64Array} header */
function restoreHeader(header) {
  seedRandom(header, 0);
  setReads(header[4]);
}

/** @param {() => Uint8Array} encodeState */
export function saveCheckpoint(encodeState) {
  if (hasSaved && !checkpointBucket.hasToken()) return;
  const header = new Doubles(5);
  for (let i = 0; i < 5; i += 1) header[i] = i < 4 ? rng[i] : reads;
  const state = encodeState();
  // Whether a checkpoint was skipped must not change the result.
  restoreHeader(header);
  const length = byteLength(state);
  if (length > MAX_CHECKPOINT_BYTES) {
    throw new NativeTypeError('the checkpoint has ' + length + ' bytes, and ' + MAX_CHECKPOINT_BYTES + ' are allowed; save less');
  }
  hasSaved = true;
  const isPosted = liveRow >= 0 && checkpointBucket.hasToken();
  if (checkpointBucket.hasToken()) checkpointBucket.take(MIN_CHECKPOINT_COST + length);
  if (!isPosted) return;
  const bytes = new Bytes(HEADER_BYTES + length);
  copyBytes(bytes, new Bytes(viewBuffer(header)));
  copyBytes(bytes, state, HEADER_BYTES);
  postNews();
  postBytes(viewBuffer(bytes));
  postLive('c0');
}

/** Returns the restored checkpoint. The first call also restores the random generator and the clock. */
export function restoredBytes() {
  if (resumedFrom === null) return undefined;
  if (!isRestored) restoreHeader(new Doubles(resumedFrom, 0, 5));
  isRestored = true;
  return new Bytes(resumedFrom, HEADER_BYTES);
}

export const checkpointValue = freeze((/** @type {unknown} */ value) => {
  try {
    saveCheckpoint(() => encodeCheckpoint(value));
  } catch (error) {
    // A stack trace has ten frames, which the encoder's recursion would fill.
    throw new NativeTypeError(/** @type {Error} */ (error).message);
  }
});

function readRestored() {
  try {
    const bytes = restoredBytes();
    return bytes && (restoredValue ??= { value: decodeCheckpoint(bytes) }).value;
  } catch {
    throw new NativeTypeError('the checkpoint of this shard is damaged');
  }
}

/**
 * Makes `restored` a getter. That is slow, so the objects of shards without a checkpoint have none.
 * @template {object} T
 * @param {T} target
 */
export function withRestored(target) {
  defineProperty(target, 'restored', /** @type {PropertyDescriptor} */ ({ __proto__: null, get: readRestored, enumerable: true }));
  return target;
}
