/** The results of one job of `map`. They arrive in completion order, and are read in the order of the items. */

import { ClusterError, errorOf } from './errors.js';
import type { Http } from './http.js';
import type { Part } from './items.js';
import { Job } from './jobs.js';
import { type Row, outcomeOf } from './results.js';
import type { CallJob, Session } from './session.js';
import { throwIfAborted, unlessAborted } from './waiting.js';

/** Beyond this, results stay on the server until they are read. */
const MAX_UNREAD_BYTES = 32 << 20;

export class ChunkResults {
  /** Resolves when the devices have no more work in this job. */
  readonly ended: Promise<void>;
  readonly accepted: Promise<CallJob>;
  readonly #http: Http;
  readonly #signal: AbortSignal;
  readonly #count: number;
  readonly #unread = new Map<number, Row>();
  #unreadBytes = 0;
  #received = 0;
  #isOverflowing = false;
  #end: { readonly error: Error | undefined } | undefined;
  #wake = (): void => undefined;

  constructor(http: Http, session: Session, part: Part, signal: AbortSignal) {
    this.#http = http;
    this.#signal = signal;
    this.#count = part.items.length;
    let markEnded: () => void;
    this.ended = new Promise((resolve) => (markEnded = resolve));
    this.accepted = session.start({
      ...part,
      signal,
      onRow: (row) => {
        this.#add(row);
        if (this.#received === this.#count) markEnded();
      },
      onEnd: (error) => {
        this.#end = { error };
        markEnded();
        this.#wake();
      },
    });
  }

  #add(row: Row): void {
    this.#received += 1;
    if (this.#isOverflowing) return;
    this.#unread.set(row.index ?? 0, row);
    this.#unreadBytes += row.size ?? 0;
    this.#isOverflowing = this.#unreadBytes > MAX_UNREAD_BYTES;
    if (this.#isOverflowing) {
      void this.accepted.then((job) => {
        job.skipRows();
      });
    }
    this.#wake();
  }

  /** Yields the values, and throws the first error. */
  async *values<Result>(): AsyncGenerator<Result, void, undefined> {
    const { id } = await this.accepted;
    let next = 0;
    while (next < this.#count) {
      throwIfAborted(this.#signal);
      const row = this.#unread.get(next);
      if (row === undefined) {
        if (this.#isOverflowing || this.#end !== undefined) break;
        await unlessAborted(new Promise<void>((resolve) => (this.#wake = resolve)), this.#signal);
        continue;
      }
      this.#unread.delete(next);
      this.#unreadBytes -= row.size ?? 0;
      const { value, error } = await outcomeOf<Result>(this.#http, row, this.#signal);
      if (error !== undefined) throw errorOf(error, id, next);
      next += 1;
      yield value;
    }
    if (next < this.#count && this.#isOverflowing) {
      this.#unread.clear();
      for await (const { index, value, error } of new Job(this.#http, id).resultsFrom<Result>(next, 'index', this.#signal)) {
        if (error !== undefined) throw errorOf(error, id, index);
        next += 1;
        yield value;
      }
      this.#received = next;
    }
    if (next < this.#count) throw this.#end?.error ?? new ClusterError(`Job ${id} ended without all of its results`);
  }

  /** See `CallJob.close`. */
  async close(listedAs: string | undefined): Promise<void> {
    await (await this.accepted).close(this.#received === this.#count, listedAs);
  }
}
