/**
 * The random streams of seeded calls.
 *
 * Devices derive a call's generator from the seed and a stream number that its item carries (`shared/src/rng.rs`). The
 * number follows from the order of the program's calls, and never from how they are split into jobs.
 */

import type { JobOptions } from './jobs.js';

/** The number of low bits in a stream number that count the calls of one sequence (a `map`, or all `submit` calls). */
const SEQUENCE_BITS = 40n;

/** Returns the number of the random stream for the next call of a `map`, or the next `submit` call. */
export type NextStream = () => bigint;

/** Whether calls with these options get stream numbers. */
export const isSeeded = ({ seed, random }: JobOptions): boolean => (seed ?? null) !== null && random !== 'system';

/**
 * Allocates the random stream numbers of one seed. The first sequence of calls starts at 0, so its calls draw the same
 * random numbers as the shards of a plain job.
 */
class SeedStreams {
  #sequences = 0n;
  #submitted: NextStream | undefined;

  /** Returns a new stream counter for one `map`. Maps read ahead at their own pace, so they cannot share one. */
  forMap(): NextStream {
    let stream = this.#sequences++ << SEQUENCE_BITS;
    return () => stream++;
  }

  /** Returns the counter of stream numbers that all calls of `submit` share. */
  forSubmit(): NextStream {
    return (this.#submitted ??= this.forMap());
  }
}

/**
 * Allocates the random stream numbers of one client. Each seed has its own counters, so that calls with one seed do not
 * change the random numbers of calls with another.
 */
export class RandomStreams {
  readonly #bySeed = new Map<string, SeedStreams>();

  /** Returns the stream counters for the seed in `options`, or `undefined` if the calls are not seeded. */
  of(options: JobOptions): SeedStreams | undefined {
    if (!isSeeded(options)) return undefined;
    const seed = String(options.seed).replace(/^0+/, '');
    const streams = this.#bySeed.get(seed) ?? new SeedStreams();
    this.#bySeed.set(seed, streams);
    return streams;
  }
}
