/**
 * The jobs of `map` and `submit`, each submitted and followed in one `POST /api/calls`.
 *
 * One submission at a time waits to be accepted. Its response then stays open for results, and can take over the jobs
 * of an earlier one. The last `seq` of each job makes every result arrive once, across takeovers and reconnections.
 */

import { ClusterError, notify } from './errors.ts';
import { type Ending, type Frame, framesOf } from './frames.ts';
import { type Http, RefusedError, randomId } from './http.ts';
import { markLargeNumbers } from './integers.ts';
import { Job, type Submission, withFiles } from './jobs.ts';
import { Receipts } from './receipts.ts';
import { Releases, URGENT_BYTES } from './releases.ts';
import type { Row } from './results.ts';
import { type JobCounter, Script } from './script.ts';
import { jsonBody } from './storage.ts';
import { Backoff, sleep, throwIfAborted, unlessAborted } from './waiting.ts';

/** Browsers allow six connections per host. More streams are opened only when all are full. */
const MAX_STREAMS = 4;
const MAX_JOBS_PER_STREAM = 256;
/** Jobs that ran this long stay in the job list. */
const LISTED_AFTER_MS = 5_000;
const MAX_REMEMBERED = 1_000;

/**
 * The error for a job that the server cancelled, or whose results it deleted, because this client was disconnected for
 * too long. The items without a result must be submitted again.
 */
export class Abandoned extends ClusterError {}

/** A submission, with the callbacks for its results. */
export interface CallRequest {
  readonly submission: Submission;
  /** The items, each as JSON text. */
  readonly items: readonly string[];
  /** Called once for each item, in completion order. */
  readonly onRow: (row: Row, job: CallJob) => void;
  /** Called after the last row, unless the job was closed before. */
  readonly onEnd: (error: Error | undefined, job: string) => void;
  /** Stops the submission. One that may have been accepted is waited for, so that its job can be closed. */
  readonly signal: AbortSignal;
}

/** An accepted job. */
export interface CallJob {
  readonly id: string;
  readonly receipts: Receipts;
  /** Lets the server free a result whose files were downloaded, or which was discarded. */
  acknowledge(row: Row): void;
  /** Pauses or resumes the job on the server. A job that has ended stays as it is. */
  setPaused(isPaused: boolean): Promise<void>;
  /** Stops receiving rows, but keeps following the job, so that the server does not treat it as abandoned. */
  skipRows(): void;
  /**
   * Removes this many unfinished function calls from the progress counts, because they were resubmitted in another job.
   */
  withdraw(calls: number): void;
  /** Cancels the job if it is unfinished. Then deletes it, unless it ran long or is the first with this `listedAs`. */
  close(isFinished: boolean, listedAs?: string): Promise<void>;
}

interface Followed {
  readonly request: CallRequest;
  readonly handle: CallJob;
  readonly counter: JobCounter;
  readonly startedAt: number;
  /** Whether this client has paused the job, in which case its waiting gets no warning. */
  isPaused: boolean;
  endedAt?: number;
  seq: number;
  stream: Stream;
}

interface Stream {
  readonly jobs: Set<string>;
  connection: AbortController;
  isConnected: boolean;
}

export class Session {
  /** The default `session` of this client's jobs. */
  readonly id: string;
  readonly script: Script;
  readonly #http: Http;
  readonly #releases: Releases;
  readonly #jobs = new Map<string, Followed>();
  /** The streams that have jobs. */
  readonly #streams = new Set<Stream>();
  readonly #listed = new Set<string>();
  #queue: Promise<unknown> = Promise.resolve();

  constructor(http: Http, id?: string) {
    this.id = id ?? randomId();
    this.script = new Script(http, this.id);
    this.#http = http;
    this.#releases = new Releases(http, () => this.#jobs.size > 0);
  }

  /** Resolves when the server has committed the job. */
  async start(request: CallRequest): Promise<CallJob> {
    const { submission, signal } = request;
    this.script.throwIfCancelled();
    const previous = this.#queue;
    const submit = (): Promise<CallJob> => withFiles(this.#http, submission, signal, () => this.#submit(request));
    const job = unlessAborted(previous, signal).then(() => this.#http.waitForQuota(signal, submit));
    this.#queue = Promise.allSettled([previous, job]).then(() => undefined);
    return job;
  }

  async #submit(request: CallRequest): Promise<CallJob> {
    const fields = markLargeNumbers(JSON.stringify(request.submission.fields));
    const job = `${fields.slice(0, -1)},"items":[${request.items.join()}]}`;
    const key = randomId();
    const backoff = new Backoff(this.#http.retryMs);
    const freed = this.#releases.take();
    try {
      for (;;) {
        const stream = { jobs: new Set<string>(), connection: new AbortController(), isConnected: true };
        const inherited = this.#jobsToTakeOver();
        const body = `{"job":${job},"follow":${this.#cursors(inherited)},${JSON.stringify(freed).slice(1)}`;
        const frames = await this.#open(stream, body, { key, signal: request.signal });
        let first: IteratorResult<Frame[]>;
        do first = await frames.next();
        while (first.done !== true && first.value.length === 0);
        const [accepted, ...others] = first.done === true ? [] : first.value;
        if (accepted?.accepted === true) {
          notify(this.#http, accepted.note);
          const handle = this.#add(accepted, request, stream);
          for (const id of inherited) this.#move(id, stream);
          void this.#follow(stream, others, frames);
          return handle;
        }
        stream.connection.abort();
        await backOff(backoff, request.signal);
      }
    } catch (error) {
      this.#releases.add(freed);
      throwIfAborted(request.signal);
      throw error;
    }
  }

  #jobsToTakeOver(): string[] {
    if (this.#streams.size < MAX_STREAMS) return [];
    const { jobs } = Array.from(this.#streams).reduce((a, b) => (b.jobs.size < a.jobs.size ? b : a));
    return jobs.size < MAX_JOBS_PER_STREAM ? Array.from(jobs) : [];
  }

  #cursors(jobs: Iterable<string>): string {
    return JSON.stringify(Object.fromEntries(Array.from(jobs, (id) => [id, this.#jobs.get(id)?.seq])));
  }

  async #open(
    { connection }: Stream,
    body: string,
    submitting?: { key: string; signal: AbortSignal },
  ): Promise<AsyncGenerator<Frame[], void>> {
    const content = await jsonBody(this.#http, body);
    const options = submitting
      ? { headers: { ...content.headers, 'idempotency-key': submitting.key }, signal: submitting.signal, finishes: true }
      : { signal: connection.signal };
    const path = submitting ? '/api/calls?acknowledge=1' : '/api/calls';
    return framesOf(this.#http.chunks({ method: 'POST', path, ...content, ...options }, connection.signal));
  }

  #add({ jobId: id }: Frame, request: CallRequest, stream: Stream): CallJob {
    const receipts = new Receipts();
    const counter = this.script.add(request.submission.fields, request.items.length);
    const free = (seq: number, bytes?: number): void => {
      if (seq > 0) this.#releases.add({ release: [], received: { [id]: seq } }, bytes);
    };
    const handle: CallJob = {
      id,
      receipts,
      acknowledge: ({ seq = 0, size, hasFiles }) => {
        receipts.finish(seq);
        free(receipts.finished, hasFiles === true ? URGENT_BYTES : size);
      },
      setPaused: async (isPaused) => {
        job.isPaused = isPaused;
        const path = `/api/jobs/${id}/${isPaused ? 'pause' : 'resume'}`;
        await this.#http.request({ method: 'POST', path, signal: request.signal }).catch((error: unknown) => {
          if (!(error instanceof RefusedError && error.refusal.error === 'terminal')) throw error;
        });
      },
      skipRows: () => {
        job.seq = Number.MAX_SAFE_INTEGER;
        if (this.#jobs.has(id)) job.stream.connection.abort();
      },
      withdraw: (calls) => {
        counter.withdraw(calls);
      },
      close: async (isFinished, listedAs) => {
        counter.end(isFinished ? 'done' : 'cancelled');
        this.#http.notices.clear(id);
        this.#remove(id, isFinished && job.stream.isConnected ? job.stream : undefined);
        if (!isFinished) await new Job(this.#http, id).abandon();
        const isLong = (job.endedAt ?? Date.now()) - job.startedAt >= LISTED_AFTER_MS;
        if (!this.#isFirst(listedAs) && !isLong) this.#releases.add({ release: [id] });
        else free(isFinished ? Math.max(job.seq, receipts.arrived) : Number.MAX_SAFE_INTEGER);
      },
    };
    const job: Followed = { request, handle, counter, stream, seq: 0, startedAt: Date.now(), isPaused: false };
    this.#jobs.set(id, job);
    this.#streams.add(stream);
    stream.jobs.add(id);
    return handle;
  }

  #isFirst(name: string | undefined): boolean {
    if (name === undefined || this.#listed.has(name) || this.#listed.size >= MAX_REMEMBERED) return false;
    this.#listed.add(name);
    return true;
  }

  #move(id: string, to: Stream): void {
    const job = this.#jobs.get(id);
    if (job === undefined) return;
    this.#remove(id);
    this.#jobs.set(id, job);
    job.stream = to;
    to.jobs.add(id);
  }

  /** Stops following a job. A stream that is left without jobs is closed, unless the server is about to end it. */
  #remove(id: string, endedOn?: Stream): void {
    const stream = this.#jobs.get(id)?.stream;
    this.#jobs.delete(id);
    if (stream?.jobs.delete(id) !== true || stream.jobs.size > 0) return;
    this.#streams.delete(stream);
    if (stream !== endedOn) stream.connection.abort();
  }

  /** Reads a stream, and reconnects until it has no jobs left. */
  async #follow(stream: Stream, received: Frame[], frames: AsyncIterable<Frame[]>): Promise<void> {
    let backoff = new Backoff(this.#http.retryMs);
    try {
      for (const frame of received) this.#deliver(frame, stream);
      for (;;) {
        for await (const some of frames) {
          stream.isConnected = true;
          for (const frame of some) this.#deliver(frame, stream);
        }
        if (stream.isConnected) backoff = new Backoff(this.#http.retryMs);
        stream.isConnected = false;
        if (stream.jobs.size > 0 && !stream.connection.signal.aborted) await backOff(backoff);
        if (stream.jobs.size === 0) return;
        stream.connection = new AbortController();
        frames = await this.#open(stream, `{"follow":${this.#cursors(stream.jobs)}}`);
      }
    } catch (error) {
      for (const id of stream.jobs) this.#end(id, stream, error as Error);
    }
  }

  #deliver(frame: Frame, stream: Stream): void {
    const { jobId: id, seq = 0, end, progress } = frame;
    const job = this.#jobs.get(id);
    if (job === undefined) return;
    if (end?.status === 'failed') job.counter.end({ type: 'ClusterError', message: end.error ?? '' });
    job.counter.start(progress?.started ?? 0);
    notify(this.#http, end?.note);
    if (end !== undefined) this.#end(id, stream, failureOf(id, end));
    if (progress !== undefined) this.#http.notices.set(id, job.isPaused ? {} : progress);
    if (seq <= job.seq) return;
    job.seq = seq;
    job.counter.end(frame.error ?? 'done', 1);
    job.handle.receipts.arrive(seq);
    job.request.onRow(frame, job.handle);
  }

  #end(id: string, stream: Stream, error: Error | undefined): void {
    const job = this.#jobs.get(id);
    if (job === undefined) return;
    this.#remove(id, stream);
    this.#http.notices.clear(id);
    job.endedAt = Date.now();
    job.request.onEnd(error, id);
  }
}

async function backOff(backoff: Backoff, signal?: AbortSignal): Promise<void> {
  const pause = backoff.next();
  if (pause === null) throw new ClusterError('The response to /api/calls keeps disconnecting');
  await sleep(pause, signal);
}

function failureOf(job: string, { status, error, abandoned }: Ending): ClusterError | undefined {
  if (abandoned === true) return new Abandoned(`Job ${job} was abandoned`);
  if (status === 'done') return undefined;
  if (status === 'cancelled') return new ClusterError(`Job ${job} was cancelled`);
  if (status === 'unknown') return new ClusterError(`Job ${job} no longer exists on the server`);
  return new ClusterError(`Job ${job} failed: ${error ?? 'the server gave no reason'}`);
}
