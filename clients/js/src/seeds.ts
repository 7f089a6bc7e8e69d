/**
 * Gives each remote function call its own reproducible stream of random numbers, if the user has set a seed.
 *
 * A device initialises the call's generator from the seed and a stream id that is sent with the call's input
 * (`shared/src/rng.rs`). The id depends only on the order in which the user's program makes its calls, and never on how
 * they are split into jobs.
 */

import type { JobOptions } from './jobs.ts';

/**
 * The number of low bits in the id of a random number stream that hold a function call's index. The higher bits
 * identify the series that the call belongs to: one `map`, or all `submit` calls together.
 */
const SEQUENCE_BITS = 40n;

/**
 * A counter that returns the id of the random number stream for the next function call of a `map`, or the next
 * `submit`.
 */
export type NextStream = () => bigint;

/**
 * Whether these options ask for reproducible random numbers: they have a seed, and do not select the system's
 * generator.
 */
export const isSeeded = ({ seed, random }: JobOptions): boolean => (seed ?? null) !== null && random !== 'system';

/**
 * Allocates the ids of the random number streams for one seed. The ids of the first `map` or series of `submit` calls
 * start at 0, so call N draws the same random numbers as shard N of an ordinary job with that seed.
 */
class SeedStreams {
  #sequences = 0n;
  #submitted: NextStream | undefined;

  /**
   * Returns a new counter of random stream ids for one `map`. Concurrent maps consume their input in an unpredictable
   * order, so a shared counter would not be reproducible.
   */
  forMap(): NextStream {
    let stream = this.#sequences++ << SEQUENCE_BITS;
    return () => stream++;
  }

  /** Returns the counter of random stream ids that all calls of `submit` share. */
  forSubmit(): NextStream {
    return (this.#submitted ??= this.forMap());
  }
}

/**
 * Allocates the ids of the random number streams for one client's function calls. Each seed has its own counters, so
 * that calls with one seed do not change the random numbers of calls with another.
 */
export class RandomStreams {
  readonly #bySeed = new Map<string, SeedStreams>();

  /**
   * Returns the allocator of random stream ids for the seed in `options`, or `undefined` if `options` selects no seeded
   * generator.
   */
  of(options: JobOptions): SeedStreams | undefined {
    if (!isSeeded(options)) return undefined;
    const seed = String(options.seed).replace(/^0+/, '');
    const streams = this.#bySeed.get(seed) ?? new SeedStreams();
    this.#bySeed.set(seed, streams);
    return streams;
  }
}
