/**
 * The random streams of seeded calls.
 *
 * Devices derive a call's generator from the seed and a stream number that its item carries (`shared/src/rng.rs`). The
 * number follows from the order of the program's calls, and never from how they are split into jobs.
 */

import type { JobOptions } from './jobs.js';

/** Each sequence of calls has 2⁴⁰ streams. */
const SEQUENCE_BITS = 40n;

/** Returns the stream number of a sequence's next call. */
export type NextStream = () => bigint;

/** Whether calls with these options get stream numbers. */
export const isSeeded = ({ seed, random }: JobOptions): boolean => (seed ?? null) !== null && random !== 'system';

/** The streams of one seed. The first sequence starts at 0, so its calls draw the numbers of a plain job's shards. */
class SeedStreams {
  #sequences = 0n;
  #submitted: NextStream | undefined;

  /** Starts the sequence of one `map`. Maps read ahead at their own pace, so they cannot share a counter. */
  forMap(): NextStream {
    let stream = this.#sequences++ << SEQUENCE_BITS;
    return () => stream++;
  }

  /** Returns the sequence that all calls of `submit` share. */
  forSubmit(): NextStream {
    return (this.#submitted ??= this.forMap());
  }
}

/** The streams of one client. Each seed counts by itself, so that calls with one do not change those with another. */
export class RandomStreams {
  readonly #bySeed = new Map<string, SeedStreams>();

  /** Returns `undefined` unless the options have a seed. */
  of(options: JobOptions): SeedStreams | undefined {
    if (!isSeeded(options)) return undefined;
    const seed = String(options.seed).replace(/^0+/, '');
    const streams = this.#bySeed.get(seed) ?? new SeedStreams();
    this.#bySeed.set(seed, streams);
    return streams;
  }
}
