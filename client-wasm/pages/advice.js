// Extrapolation from a trial shard to the whole job: its duration, and a better shard size.

import { count, counted } from '{{sibling:words.js}}';

/** The target duration of a shard: long enough to amortize the overhead, and short enough to lose little. */
const GOOD_MS = 2000;
const [LEAST_GOOD_MS, MOST_GOOD_MS] = [1000, 5000];
/** A job that takes less than this gets no advice on its shard size. */
const SOON_MS = 5000;
/** The minimum number of shards per slot, so that fast devices can take more than slow ones. */
const SHARDS_PER_SLOT = 10;

/** @param {number} ms */
const about = (ms) => {
  const seconds = ms / 1000;
  if (ms < SOON_MS) return 'a few seconds';
  if (seconds < 90) return `about ${Math.round(seconds / 5) * 5} s`;
  if (seconds < 5400) return `about ${Math.round(seconds / 60)} min`;
  return seconds < 129600 ? `about ${Math.round(seconds / 3600)} h` : `about ${count(Math.round(seconds / 86400))} days`;
};

/**
 * Returns a round shard size that takes about `GOOD_MS`, and leaves enough shards for all slots.
 * @param {number} units
 * @param {number} each
 * @param {number} ms
 * @param {number} slots
 */
const goodSize = (units, each, ms, slots) => {
  const most = units / (slots * SHARDS_PER_SLOT);
  const good = Math.max(1, Math.min(most, (each * GOOD_MS) / ms));
  const digit = 10 ** Math.floor(Math.log10(good));
  return Math.floor(good / digit) * digit;
};

/**
 * Estimates the job's duration from a first shard that took `taken` ms, and suggests a better shard size, if any.
 * @param {{ units: number, unitsPerShard: number }} request
 * @param {number} taken
 * @param {number} slots of the connected devices
 * @returns {{ text: string, unitsPerShard: number | null }}
 */
export const adviceOf = ({ units, unitsPerShard }, taken, slots) => {
  const ms = Math.max(1, taken);
  const shards = Math.ceil(units / unitsPerShard);
  const all = (ms * shards) / Math.min(Math.max(1, slots), shards);
  const on = slots === 0 ? 'one slot' : counted(slots, 'connected slot');
  const text = `All ${counted(shards, 'shard')} take ${about(all)} on ${on}.`;
  const good = goodSize(units, unitsPerShard, ms, Math.max(1, slots));
  const isFine = (ms >= LEAST_GOOD_MS && ms <= MOST_GOOD_MS) || all < SOON_MS || good === unitsPerShard;
  if (isFine) return { text, unitsPerShard: null };
  const length = ms < LEAST_GOOD_MS ? 'short' : 'long';
  return { text: `${text} Shards are rather ${length}: 1 to 5 s each is best.`, unitsPerShard: good };
};
