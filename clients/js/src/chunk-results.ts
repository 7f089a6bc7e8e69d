/** The results of one job of `map`. They arrive in completion order, and are read in the order of the items. */

import { ClusterError, errorOf } from './errors.ts';
import type { Http } from './http.ts';
import type { Part } from './items.ts';
import { Prefetcher } from './prefetcher.ts';
import { type End, type Row, follow } from './results.ts';
import { Abandoned, type CallJob, type Session } from './session.ts';
import { throwIfAborted, unlessAborted } from './waiting.ts';

/** Beyond this many unread bytes, further results stay on the server until they are read. */
const MAX_UNREAD_BYTES = 32 << 20;
/** Reading past this many results is cheaper than a new request. */
const MAX_SCANNED_ROWS = 64;

export class ChunkResults {
  /** Resolves when the devices have no more work in this job. */
  readonly ended: Promise<void>;
  readonly accepted: Promise<CallJob>;
  readonly #http: Http;
  readonly #session: Session;
  readonly #part: Part;
  readonly #offset: number;
  readonly #signal: AbortSignal;
  readonly #count: number;
  /**
   * The jobs that resubmit items left without a result when the server abandoned this job because the client was away.
   * There is one for each range of missing items, keyed by the range's first index.
   */
  readonly #repeats = new Map<number, ChunkResults>();
  readonly #unread = new Map<number, Row>();
  /** The `seq` of each item whose result did not fit into `#unread`. */
  readonly #dropped = new Map<number, number>();
  /** After an overflow, the stream from which results are fetched as they are needed, and the last `seq` read from it. */
  #backlog: { readonly rows: AsyncGenerator<Row, End | undefined>; seq: number } | undefined;
  #prefetcher: Prefetcher | undefined;
  #unreadBytes = 0;
  #received = 0;
  #isOverflowing = false;
  #end: { readonly error: Error | undefined } | undefined;
  #wake = (): void => undefined;

  /**
   * Submits the items of `part` as one job. `offset` is the index of its first item among all items passed to `map`.
   */
  constructor(http: Http, session: Session, part: Part, offset: number, signal: AbortSignal) {
    const { fields, files } = part.submission;
    this.#http = http;
    this.#session = session;
    this.#part = part;
    this.#offset = offset;
    this.#signal = signal;
    this.#count = part.items.length;
    const { promise: ended, resolve: markEnded }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.ended = ended;
    this.accepted = session.start({
      items: part.items,
      submission: { fields: { ...fields, args: { offset } }, files },
      signal,
      onRow: (row, job) => {
        this.#add(row, job);
        if (this.#received === this.#count) markEnded();
      },
      onEnd: (error) => {
        this.#end = { error };
        markEnded();
        this.#wake();
      },
    });
  }

  #add(row: Row, job: CallJob): void {
    this.#received += 1;
    this.#keep(row, job);
    this.#isOverflowing = this.#unreadBytes > MAX_UNREAD_BYTES;
    if (this.#isOverflowing) {
      job.skipRows();
      this.#prefetcherOf(job).pauseUntilRead();
    }
    this.#wake();
  }

  #keep(row: Row, job: CallJob): void {
    this.#dropped.delete(row.index ?? 0);
    this.#unread.set(row.index ?? 0, row);
    this.#unreadBytes += row.size ?? 0;
    this.#prefetcherOf(job).add(row);
  }

  /** Creates the prefetcher on first use, because rows can arrive before `accepted` has resolved. */
  #prefetcherOf(job: CallJob): Prefetcher {
    return (this.#prefetcher ??= new Prefetcher(this.#http, job, this.#signal));
  }

  /** Yields the values, and throws the first error. */
  async *values<Result>(): AsyncGenerator<Result, void, undefined> {
    const job = await this.accepted;
    const prefetcher = this.#prefetcherOf(job);
    await prefetcher.start();
    try {
      for (let index = 0; index < this.#count; index += 1) {
        throwIfAborted(this.#signal);
        const row = this.#unread.get(index) ?? this.#repeats.get(index) ?? (await this.#rowOrRepeat(job, index));
        if (row instanceof ChunkResults) {
          yield* row.values<Result>();
          this.#repeats.delete(index);
          await row.close(undefined);
          index += row.#count - 1;
          continue;
        }
        this.#unread.delete(index);
        this.#unreadBytes -= row.size ?? 0;
        const { value, error } = await prefetcher.take(row);
        if (error !== undefined) throw errorOf(error, job.id, index);
        if (index + 1 === this.#count) this.#received = this.#count;
        yield value as Result;
      }
      this.#received = this.#count;
    } finally {
      await this.#backlog?.rows.return(undefined);
    }
  }

  /**
   * Waits for the result of the item at index `first`. If the server gave up on the job before that result arrived,
   * submits all items without a result again, and returns the new job that has this item.
   */
  async #rowOrRepeat(job: CallJob, first: number): Promise<Row | ChunkResults> {
    try {
      return await this.#prefetcherOf(job).waitFor(this.#receive(job, first));
    } catch (error) {
      if (!(error instanceof Abandoned)) throw error;
    }
    // `#dropped` lists results that did not fit into memory, and were to be fetched again. If the server no longer has
    // this one, it has deleted them all, so they must all be computed again.
    if (this.#dropped.has(first)) this.#dropped.clear();
    const isMissing = (index: number): boolean => index < this.#count && !this.#unread.has(index) && !this.#dropped.has(index);
    const repeatFrom = (start: number): ChunkResults => {
      let end = start + 1;
      while (isMissing(end)) end += 1;
      const part = { ...this.#part, items: this.#part.items.slice(start, end) };
      const repeat = new ChunkResults(this.#http, this.#session, part, this.#offset + start, this.#signal);
      // Ignore a failed submission here. The code that iterates over the results gets the error when it reaches these
      // items.
      repeat.accepted.catch(() => undefined);
      job.withdraw(end - start);
      this.#repeats.set(start, repeat);
      return repeat;
    };
    const repeat = repeatFrom(first);
    for (let index = first + 1; index < this.#count; index += 1) {
      if (isMissing(index) && !isMissing(index - 1)) repeatFrom(index);
    }
    return repeat;
  }

  /** Waits until the result of an item is in `#unread`. */
  async #receive(job: CallJob, index: number): Promise<Row> {
    for (;;) {
      const row = this.#unread.get(index);
      if (row !== undefined) return row;
      if (this.#isOverflowing) await this.#fetch(job, index);
      else if (this.#end !== undefined) throw this.#failure(job);
      else await unlessAborted(new Promise<void>((resolve) => (this.#wake = resolve)), this.#signal);
    }
  }

  /**
   * Reads one more result on the way to item `wanted`. Once results are freed, the server serves only completion order.
   */
  async #fetch(job: CallJob, wanted: number): Promise<void> {
    const { receipts } = job;
    const after = (this.#dropped.get(wanted) ?? receipts.arrived + 1) - 1;
    const oldest = Math.max(receipts.finished, after - MAX_SCANNED_ROWS);
    if (this.#backlog === undefined || this.#backlog.seq > after || this.#backlog.seq < oldest) {
      await this.#backlog?.rows.return(undefined);
      this.#backlog = { rows: follow(this.#http, job.id, 'done', after, this.#signal), seq: after };
    }
    const { rows, seq: cursor } = this.#backlog;
    const step = await rows.next().catch((error: unknown) => {
      // If the prefetcher has freed results beyond the cursor, a reconnection gets 410. The next call starts after them.
      if (cursor < receipts.finished) return undefined;
      throw this.#end?.error ?? error;
    });
    if (step === undefined) return;
    if (step.done === true) {
      await unlessAborted(this.ended, this.#signal);
      throw this.#failure(job);
    }
    const { index = 0, seq = 0 } = step.value;
    this.#backlog.seq = seq;
    receipts.arrive(seq);
    if (index < wanted || this.#unread.has(index)) return;
    if (index === wanted || this.#unreadBytes <= MAX_UNREAD_BYTES) this.#keep(step.value, job);
    else this.#dropped.set(index, seq);
  }

  #failure({ id }: CallJob): Error {
    return this.#end?.error ?? new ClusterError(`Job ${id} ended without all of its results`);
  }

  /** See `CallJob.close`. */
  async close(listedAs: string | undefined): Promise<void> {
    await Promise.allSettled(Array.from(this.#repeats.values(), (repeat) => repeat.close(undefined)));
    await (await this.accepted).close(this.#received === this.#count, listedAs);
  }
}
