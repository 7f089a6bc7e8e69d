/**
 * Downloads a job's result files before the caller of `map` asks for them, and acknowledges them so that the server can
 * delete them.
 *
 * Files that stay on the server fill its storage quota, which blocks the job. They are therefore kept in the client's
 * memory instead, and the job is paused when they take too much of it.
 */

import { Downloads } from './downloads.ts';
import type { Http } from './http.ts';
import { type Outcome, type Row, outcomeOf } from './results.ts';
import type { CallJob } from './session.ts';

/** A job that is not yet being read is paused at this many results with files, so that it leaves quota for earlier jobs. */
const MAX_EARLY_FILE_ROWS = 8;
/**
 * The most bytes of result files to download for a job whose results the caller is not reading yet. Left on the server,
 * these files could fill its storage quota and block the job that the caller is reading.
 */
const MAX_EARLY_BYTES = 64 << 20;
/** The job is paused at this size of unread files, and resumed at half of it. */
const PAUSE_BYTES = 256 << 20;
/** Items that were assigned before the pause still finish. Beyond this, their files stay on the server. */
const MAX_BYTES = 2 ** 30;
const POLL_INTERVAL_MS = 1_000;

interface Loaded {
  readonly outcome: Outcome<unknown>;
  readonly bytes: number;
}

export class Prefetcher {
  readonly #http: Http;
  readonly #job: CallJob;
  readonly #signal: AbortSignal;
  /** Results that are not loaded yet, in order of arrival. Inline ones are among them, as acknowledgements are cumulative. */
  readonly #queue = new Set<Row>();
  readonly #loads = new Map<Row, Promise<Loaded>>();
  #fileRows = 0;
  #queuedFileRows = 0;
  #unreadBytes = 0;
  #isStarted = false;
  #isDraining = false;
  /** Set from the pause request until the job has been resumed. */
  #pausing: Promise<void> | undefined;

  constructor(http: Http, job: CallJob, signal: AbortSignal) {
    this.#http = http;
    this.#job = job;
    this.#signal = signal;
  }

  add(row: Row): void {
    this.#queue.add(row);
    if (row.hasFiles !== true) return;
    this.#fileRows += 1;
    this.#queuedFileRows += 1;
    this.#pauseIfFull();
    void this.#drain();
  }

  /**
   * Pauses the job unless the caller has begun to read its results. That leaves the server's storage quota to the
   * earlier jobs, whose results are read first.
   */
  pauseUntilRead(): void {
    if (!this.#isStarted) this.#pausing ??= this.#job.setPaused(true).catch(() => undefined);
  }

  /** Called when the reader reaches this job. */
  async start(): Promise<void> {
    this.#isStarted = true;
    await this.#resume();
    void this.#drain();
  }

  /** Returns the outcome of a row that was added, and forgets the row. */
  async take(row: Row): Promise<Outcome<unknown>> {
    const loading = this.#loads.get(row) ?? this.#load(row);
    this.#loads.delete(row);
    const { outcome, bytes } = await loading;
    this.#unreadBytes -= bytes;
    if (this.#unreadBytes < PAUSE_BYTES / 2) await this.#resume();
    void this.#drain();
    return outcome;
  }

  /** Waits for a result. If its device has left, a paused job would never produce it, so an idle job is resumed. */
  async waitFor(arrival: Promise<Row>): Promise<Row> {
    for (;;) {
      let timer: ReturnType<typeof setTimeout> | undefined;
      const tick = new Promise<undefined>((resolve) => (timer = setTimeout(resolve, POLL_INTERVAL_MS, undefined)));
      const row = await Promise.race([arrival, tick]).finally(() => {
        clearTimeout(timer);
      });
      if (row !== undefined) return row;
      // A failure is retried at the next tick. A lasting outage rejects `arrival`.
      if (this.#pausing !== undefined) await this.#resumeIfIdle().catch(() => undefined);
    }
  }

  async #drain(): Promise<void> {
    if (this.#isDraining || this.#queuedFileRows === 0) return;
    this.#isDraining = true;
    for (const row of this.#queue) {
      const maxBytes = this.#isStarted ? MAX_BYTES : MAX_EARLY_BYTES;
      if (this.#queuedFileRows === 0 || this.#unreadBytes >= maxBytes || this.#signal.aborted) break;
      const loading = this.#load(row);
      this.#loads.set(row, loading);
      // The reader gets the error when it reaches this item.
      await loading.catch(() => undefined);
      if (row.hasFiles === true) this.#pauseIfFull();
    }
    this.#isDraining = false;
  }

  async #load(row: Row): Promise<Loaded> {
    this.#queue.delete(row);
    if (row.hasFiles === true) this.#queuedFileRows -= 1;
    const downloads = new Downloads(this.#http, row.buffers ?? [], this.#signal);
    const outcome = await outcomeOf(this.#http, row, this.#signal, downloads);
    this.#job.acknowledge(row);
    this.#unreadBytes += downloads.bytes;
    return { outcome, bytes: downloads.bytes };
  }

  #pauseIfFull(): void {
    const isFull = this.#isStarted ? this.#unreadBytes >= PAUSE_BYTES : this.#fileRows >= MAX_EARLY_FILE_ROWS;
    if (isFull) this.#pausing ??= this.#job.setPaused(true).catch(() => undefined);
  }

  async #resume(): Promise<void> {
    if (this.#pausing === undefined) return;
    await this.#pausing;
    await this.#job.setPaused(false);
    this.#pausing = undefined;
  }

  async #resumeIfIdle(): Promise<void> {
    const path = `/api/jobs/${this.#job.id}/shards`;
    const { inFlight } = (await this.#http.request({ path, signal: this.#signal, isQuiet: true })) as { inFlight: number };
    if (inFlight === 0) await this.#resume();
  }
}
