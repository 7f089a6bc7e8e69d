// @ts-check
// When a function body is compiled again between shards.
//
// Each run of a body creates its classes, prototypes and closures again, but all runs of one compilation share the
// engine's inline caches. These give up after a few shards, and the code then runs up to 17 times slower. A new
// compilation has empty caches, but must be optimised again, which costs more than a short shard does.

/** From this mean duration on, optimising again is a small part of a shard. */
const LONG_SHARD_MS = 100;
/** Shorter shards are compiled again only if reuse has made them this much slower than they were on new compilations. */
const SLOWDOWN_FACTOR = 1.5;
const SLOWDOWN_MARGIN_MS = 2;
/**
 * A series of this many shards gets a compilation each. Then reuse has another trial, because a shard may have been long
 * only for lack of optimisation. Each trial that fails soon doubles the next series.
 */
const SERIES_SHARDS = 16;
/** The mean duration is over about this many shards, so that one outlier changes nothing. */
const MEAN_SHARDS = 64;

/** The time in short shards after which a body that defines classes is worth a note. */
const ADVICE_AFTER_MS = 1000;
export const DEFINES_CLASSES = /\bclass\s+[\w$]+\s*(?:\{|extends\b)|=\s*class\b|\.prototype(?:\.[\w$]+)?\s*=[^=]/;
const CLASS_ADVICE = 'Each of these short shards defines its classes again, which can make it several times slower. '
  + 'Keep classes and helper functions at the top, and move the rest into "export default function (item, job) { ... }", '
  + 'with all that depends on the shard';

/**
 * Creates the policy for one job's body in one executor.
 * @param {boolean} definesClasses
 */
export function createRecompilePolicy(definesClasses) {
  let shardsLeftInSeries = 0;
  let seriesLength = 0;
  // The shards since the latest series or trial began, and their mean duration.
  let shards = 0;
  let meanMs = 0;
  // The mean duration in the latest series. Before the first one, it is the duration of the first shard.
  let freshMs = -1;
  let shortShardsMs = 0;
  let hasAdvised = !definesClasses;

  return {
    /** Whether the next shard gets a compilation of its own. */
    isDue: () => shardsLeftInSeries > 0,

    /** @param {number} ms The duration of the shard that has just ended, with its compilation. */
    record(ms) {
      shards += 1;
      meanMs += (ms - meanMs) / (shards < MEAN_SHARDS ? shards : MEAN_SHARDS);
      if (freshMs < 0) freshMs = ms;
      if (meanMs < LONG_SHARD_MS) shortShardsMs += ms;
      if (shardsLeftInSeries > 0) {
        shardsLeftInSeries -= 1;
        if (shardsLeftInSeries > 0) return;
        freshMs = meanMs;
        shards = 0;
      } else if (meanMs >= LONG_SHARD_MS || meanMs > SLOWDOWN_FACTOR * freshMs + SLOWDOWN_MARGIN_MS) {
        seriesLength = seriesLength > 0 && shards < SERIES_SHARDS ? 2 * seriesLength : SERIES_SHARDS;
        shardsLeftInSeries = seriesLength;
        shards = 0;
      }
    },

    /** Returns a note for the user, at most once. */
    takeAdvice() {
      if (hasAdvised || shortShardsMs < ADVICE_AFTER_MS) return null;
      hasAdvised = true;
      return CLASS_ADVICE;
    },
  };
}
