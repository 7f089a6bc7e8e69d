/**
 * `Cluster.map`: calls a function for each of possibly endless items.
 *
 * Items are sent in jobs of growing size, so the first results come soon, and long lists cost few requests. Only a
 * bounded number of jobs runs ahead of the reader, so that neither the client nor the server fills up. An array of small
 * items is submitted whole, so that the devices stay busy while the client is away.
 */

import { ChunkResults } from './chunk-results.ts';
import type { Http } from './http.ts';
import { type Item, itemOf, partsOf, submitAll } from './items.ts';
import type { Draft } from './programs.ts';
import type { NextStream } from './seeds.ts';
import type { Session } from './session.ts';
import { LinkedAbort, sleep, throwIfAborted, unlessAborted } from './waiting.ts';

/** The number of chunks that are submitted ahead of the one being read. */
const MAX_AHEAD = 2;
/**
 * When `map` is given an array, it submits chunks in advance until the chunks whose results the caller has not read yet
 * total this many bytes.
 */
const MAX_AHEAD_BYTES = 32 << 20;
const FIRST_ITEMS = 1_000;
const MAX_ITEMS = 50_000;
const GROWTH = 4;
const MAX_CHARS = 8 << 20;
const MAX_BUFFER_BYTES = 64 << 20;
/** While an earlier job keeps the devices busy, an item waits at most this long for others: at first, and later. */
const FIRST_WAIT_MS = 200;
const MAX_WAIT_MS = 2_000;
/** The interval at which reading items yields to the event loop. */
const YIELD_INTERVAL_MS = 20;

/** The input of `map`: any iterable, synchronous or asynchronous, finite or endless. */
export type Items<Item> = Iterable<Item> | AsyncIterable<Item>;

interface Chunk {
  readonly items: readonly Item[];
  /** The index of the first item. */
  readonly offset: number;
  /** The approximate size of the chunk's items in bytes: their JSON text plus their binary buffers. */
  readonly bytes: number;
}

/** Splits items into chunks, which grow as long as the cluster is slower than the source. */
class Chunker {
  readonly #iterator: Iterator<unknown> | AsyncIterator<unknown>;
  readonly #isAsync: boolean;
  readonly #nextStream: NextStream | undefined;
  #next: Promise<IteratorResult<unknown>> | null = null;
  #isOver = false;
  /** The source's error, which is thrown after the results of the items before it. */
  #failure: { readonly error: unknown } | null = null;
  #index = 0;
  #maxItems = FIRST_ITEMS;
  #waitMs = FIRST_WAIT_MS;

  constructor(items: Items<unknown>, nextStream: NextStream | undefined) {
    this.#nextStream = nextStream;
    this.#isAsync = Symbol.asyncIterator in items;
    this.#iterator = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  }

  /** Returns the next chunk, or `null` at the end. Once `idle` has resolved, a chunk waits for its first item only. */
  async cut(hasWaited: boolean, idle: Promise<void>, signal: AbortSignal): Promise<Chunk | null> {
    const offset = this.#index;
    const items: Item[] = [];
    const waiting = new LinkedAbort(signal);
    let late: Promise<null> | undefined;
    let chars = 0;
    let bytes = 0;
    let deadline = Infinity;
    let yieldedAt = Date.now();
    try {
      while (items.length < this.#maxItems && chars < MAX_CHARS && bytes < MAX_BUFFER_BYTES && !this.#isOver) {
        const step = Date.now() >= deadline ? null : await this.#stepOrFailure(late, signal);
        if (step === null) break;
        if (step.done === true) {
          this.#isOver = true;
          break;
        }
        const item = await itemOf(step.value, `items[${String(this.#index)}]`, this.#nextStream);
        this.#index += 1;
        items.push(item);
        chars += item.json.length;
        for (const buffer of item.buffers) bytes += buffer.length;
        if (items.length === 1) {
          deadline = Date.now() + this.#waitMs;
          const timers = [sleep(this.#waitMs, waiting.signal), idle.then(() => sleep(0, waiting.signal))];
          late = Promise.race(timers).then(() => null, () => null);
        }
        if (Date.now() - yieldedAt > YIELD_INTERVAL_MS) {
          await sleep(0, signal);
          yieldedAt = Date.now();
        }
      }
    } finally {
      waiting.abort(new DOMException('The chunk is complete', 'AbortError'));
      waiting.release();
    }
    if (hasWaited || items.length === this.#maxItems) {
      this.#maxItems = Math.min(this.#maxItems * GROWTH, MAX_ITEMS);
      this.#waitMs = Math.min(this.#waitMs * GROWTH, MAX_WAIT_MS);
    }
    return items.length > 0 ? { items, offset, bytes: chars + bytes } : this.#end();
  }

  #end(): null {
    if (this.#failure !== null) throw this.#failure.error;
    return null;
  }

  async #stepOrFailure(late: Promise<null> | undefined, signal: AbortSignal): Promise<IteratorResult<unknown> | null> {
    try {
      return await this.#step(late, signal);
    } catch (error) {
      throwIfAborted(signal);
      this.#failure = { error };
      return { done: true, value: undefined };
    }
  }

  /** Returns the next item, or `null` if `late` resolves first. That item then starts the next chunk. */
  async #step(late: Promise<null> | undefined, signal: AbortSignal): Promise<IteratorResult<unknown> | null> {
    if (!this.#isAsync) return (this.#iterator as Iterator<unknown>).next();
    this.#next ??= (this.#iterator as AsyncIterator<unknown>).next();
    const step = await (late === undefined ? unlessAborted(this.#next, signal) : Promise.race([this.#next, late]));
    if (step !== null) this.#next = null;
    return step;
  }

  /** Closes the source's iterator early. */
  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#next?.catch(() => undefined);
    try {
      void Promise.resolve(this.#iterator.return?.()).catch(() => undefined);
    } catch {
      // The map has ended, so an error from closing the source has no receiver.
    }
  }
}

/** The program and options of one `map`. */
export interface Mapping {
  readonly draft: () => Promise<Draft>;
  /** Identifies the function: its first job stays in the job list. */
  readonly source: string;
  /**
   * Returns the id of the random number stream for the next item. The field is `undefined` if `map` was given no seed.
   */
  readonly nextStream: NextStream | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Runs a function on each item, and yields the results in the order of the items. */
export async function* mapped<Result>(
  http: Http,
  session: Session,
  items: Items<unknown>,
  { draft, source, nextStream, signal }: Mapping,
): AsyncGenerator<Result, void, undefined> {
  const stop = new LinkedAbort(signal);
  const chunker = new Chunker(items, nextStream);
  /** Submitted jobs that were not read to their end, oldest first. */
  const open: ChunkResults[] = [];
  /**
   * One entry for each chunk of items that is submitted ahead of reading: the number of its jobs, and its size in
   * bytes.
   */
  const ahead: Promise<{ jobs: number; bytes: number }>[] = [];
  let aheadBytes = 0;
  let program: Promise<Draft> | undefined;
  let last: Promise<unknown> = Promise.resolve();
  const start = async (hasWaited: boolean): Promise<{ jobs: number; bytes: number }> => {
    const idle = open.at(-1)?.ended ?? Promise.resolve();
    const chunk = await chunker.cut(hasWaited, idle, stop.signal);
    if (chunk === null) return { jobs: 0, bytes: 0 };
    const parts = await partsOf(http, chunk.items, (await (program ??= draft())).with({}), stop.signal);
    let { offset } = chunk;
    let jobs = 0;
    await submitAll(http, parts, async (part) => {
      const job = new ChunkResults(http, session, part, offset, stop.signal);
      open.push(job);
      await job.accepted.catch((error: unknown) => {
        open.splice(open.indexOf(job), 1);
        throw error;
      });
      offset += part.items.length;
      jobs += 1;
    });
    aheadBytes += chunk.bytes;
    const hasMoreOfArray = Array.isArray(items) && offset < items.length;
    if (hasMoreOfArray && queued === 1 && aheadBytes < MAX_AHEAD_BYTES && !stop.signal.aborted) add(true);
    return { jobs, bytes: chunk.bytes };
  };
  /** The number of chunks in `ahead` that are not submitted yet. */
  let queued = 0;
  const add = (hasWaited: boolean): void => {
    queued += 1;
    const started = last.then(() => start(hasWaited)).finally(() => (queued -= 1));
    started.catch(() => undefined);
    last = started;
    ahead.push(started);
  };
  const fill = (hasWaited: boolean): void => {
    while (ahead.length < MAX_AHEAD) add(hasWaited);
  };
  let listedAs = source;
  try {
    fill(false);
    for (;;) {
      const { jobs, bytes } = (await ahead.shift()) ?? { jobs: 0, bytes: 0 };
      if (jobs === 0) return;
      fill(true);
      for (const job of open.slice(0, jobs)) {
        yield* job.values<Result>();
        await open.shift()?.close(source);
      }
      aheadBytes -= bytes;
    }
  } catch (error) {
    // The error names its job, so one job with an error stays for inspection.
    listedAs = `error ${source}`;
    throw error;
  } finally {
    chunker.close();
    stop.abort(new DOMException('Nobody reads the results any more', 'AbortError'));
    stop.release();
    await Promise.allSettled(ahead);
    await Promise.allSettled(open.map((job, index) => job.close(index === 0 ? listedAs : undefined)));
    if (listedAs !== source) await session.script.reportExceptions();
  }
}
