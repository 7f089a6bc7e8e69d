/** Jobs: how they are submitted, and what can be asked of them. */

import { ClusterError, errorOf, notify } from './errors.js';
import { type Http, RefusedError } from './http.js';
import { type LogLine, logsOf } from './logs.js';
import { type Order, type Outcome, follow, outcomeOf } from './results.js';
import { storeFile } from './storage.js';
import { Pauses, sleep } from './waiting.js';

/** What becomes of the values of shards: in full, or short like `sum:hits,samples` or `min:x`. */
export type Reducer =
  | string
  | { readonly type: string; readonly [parameter: string]: unknown };

/** The devices that run a job, and the keys that see it. */
export interface AccessOptions {
  /** Only the devices of this group get the job, which is then private. */
  readonly group?: string;
  /** Every device computes, and this group checks the results. Its own results are final. */
  readonly verifyOn?: string;
  /** True: only this key and admin keys can see the job. */
  readonly private?: boolean;
}

/** How a job runs. */
export interface JobOptions extends AccessOptions {
  /** Shown wherever the job is. */
  readonly name?: string;
  /** Limit of one run; 0 for none. */
  readonly timeoutMs?: number;
  /** Weight beside other jobs, 1 to 100. */
  readonly priority?: number;
  /** Seed of `Math.random`; beyond 2⁵³ as text. */
  readonly seed?: number | string;
  readonly random?: 'seeded' | 'system';
  /** False: no second device for what takes too long. */
  readonly speculation?: boolean;
  /** Which results other devices confirm. */
  readonly redundancy?: 'none' | 'quorum' | 'adaptive';
  /** Equal answers that a quorum needs, 2 to 5. */
  readonly quorum?: number;
  /** Share of the answers of trusted devices that `adaptive` checks. */
  readonly checkRate?: number;
  /** Relative difference up to which numbers are equal. */
  readonly tolerance?: number;
  /** True: clocks begin at the same instant for each shard, and go on by a millisecond at each look. */
  readonly deterministic?: boolean;
  /** Arguments of a WASI command, with placeholders such as `{in}` and `{out}`. */
  readonly argv?: readonly string[];
  /** The name that a WASI program gets as its first argument. */
  readonly argv0?: string;
  /** Gives a WASI command the item's file or text as standard input. */
  readonly stdin?: 'item';
  /** Environment variables of a WASI program. */
  readonly env?: Readonly<Record<string, string>>;
  /** Exit codes of a WASI program that count as success. */
  readonly okExit?: readonly number[];
  /** Glob patterns for the output files of a WASI program. */
  readonly collect?: string | readonly string[];
  /** Jobs of one key with the same session may share warm executors. Each `Cluster` has its own by default. */
  readonly session?: string;
  /** Only devices that meet these requirements get the job. */
  readonly requires?: Requirements;
}

/** What a job needs of a device. */
export interface Requirements {
  /** The same as the option `group`. */
  readonly group?: string;
  /** Memory for one shard. By default it is estimated from packages and files. */
  readonly memoryMb?: number;
  /** WebGPU, which volunteers have to switch on. For JavaScript only. */
  readonly gpu?: boolean;
  /** WebAssembly features. */
  readonly features?: readonly ('simd' | 'relaxed-simd' | 'exceptions' | 'tail-calls' | 'gc' | 'memory64' | 'multi-memory')[];
}

/** What came of comparing the results of devices. */
export interface Checks {
  readonly checked: number;
  readonly differing: number;
  readonly difference?: string;
  readonly refuted: number;
  readonly refutedWorkers: readonly string[];
  readonly undone: number;
  readonly waiting: number;
  readonly inOneNetwork: number;
  readonly isUnrepeatable: boolean;
  /** Results that may be wrong all the same: on average, and in 19 of 20 jobs at most. */
  readonly wrong?: { readonly expected: number; readonly atMost: number };
}

/** How far a job is. */
export interface JobStatus {
  readonly jobId: string;
  readonly status: 'queued' | 'running' | 'done' | 'failed';
  readonly controlState: 'running' | 'paused' | 'cancelled';
  readonly executionModel: 'single' | 'sharded';
  /** What was submitted, and how many shards are completed. */
  readonly task: {
    readonly name?: string;
    readonly shards?: { readonly total: number; readonly completed: number; readonly failed: number };
    readonly [member: string]: unknown;
  };
  /** Why it failed. */
  readonly error: string | null;
  /** Why it does not go on at the moment, such as `no worker`. */
  readonly waiting?: string;
  /** The finished part of the job, from 0 to 1. Only while a running shard reports progress. */
  readonly progress?: number;
  /** Only of a job with `redundancy`. */
  readonly checks?: Checks;
  readonly [member: string]: unknown;
}

/** Settings of one call. */
export interface Abortable {
  /** Ends the waiting. The job goes on. */
  readonly signal?: AbortSignal | undefined;
}

/** A submission, with the bytes of the files that it names, should the server lack them. */
export interface Submission {
  readonly fields: Readonly<Record<string, unknown>>;
  readonly files: ReadonlyMap<string, Uint8Array<ArrayBuffer>>;
}

/** Between two tries the server may have thrown away what it was sent, to make room. */
const MOST_TRIES = 3;
const ABANDON_LIMIT_MS = 5_000;

/** Submits a job. One that may have been accepted is waited for, also if `signal` is aborted. */
export async function submit(http: Http, submission: Submission, signal?: AbortSignal): Promise<string> {
  const headers = { 'content-type': 'application/json' };
  const body = JSON.stringify(submission.fields);
  const request = { method: 'POST', path: '/api/jobs/run', headers, body, signal, finishes: true } as const;
  const accepted = await withFiles(http, submission, signal, () => http.ask(request));
  const { jobId, note } = accepted as { jobId: string; note?: string | null };
  notify(http, note);
  return jobId;
}

/** Calls `send`, and again after uploading the files that the server reports as missing. */
export async function withFiles<T>(
  http: Http,
  { files }: Submission,
  signal: AbortSignal | undefined,
  send: () => Promise<T>,
): Promise<T> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await send();
    } catch (error) {
      const missing = error instanceof RefusedError ? error.refusal.missing : undefined;
      if (missing === undefined || tries === MOST_TRIES) throw error;
      for (const hash of missing) {
        const bytes = files.get(hash);
        if (bytes === undefined) throw error;
        await storeFile(http, bytes, signal);
      }
    }
  }
}

/** A job of the cluster. `Value` is what its program returns, or what the reducer makes of that. */
export class Job<Value = unknown> {
  readonly #http: Http;

  constructor(
    http: Http,
    /** Its id. */
    readonly id: string,
  ) {
    this.#http = http;
  }

  /** How far it is. */
  async status({ signal }: Abortable = {}): Promise<JobStatus> {
    return (await this.#http.ask({ path: `/api/jobs/${this.id}?result=none`, signal })) as JobStatus;
  }

  /**
   * Waits for the end. Gives what the program returned; of a job in shards what the reducer made of them; of one that
   * keeps all values the list of them. Throws the first error of the program, if there is one.
   */
  async result({ signal }: Abortable = {}): Promise<Value> {
    const state = await this.#end(signal).finally(this.#explainWaits());
    if (state.status === 'failed') throw failure(this.id, state);
    const { reducer, aggregate } = state.result ?? {};
    if (reducer !== undefined && reducer.type !== 'collect') return aggregate as Value;
    const values: unknown[] = [];
    for await (const { index, value, error } of this.results({ signal })) {
      if (error !== undefined) throw errorOf(error, this.id, index);
      values.push(value);
    }
    return (state.executionModel === 'single' ? values[0] : values) as Value;
  }

  /**
   * What each item or shard came to, as soon as it is there: a value or an error. Only of jobs that keep them, which are
   * those with items, with the reducer `collect`, and single runs.
   */
  async *results<Item = Value extends readonly (infer One)[] ? One : Value>(
    { signal, order = 'index' }: Abortable & { readonly order?: Order } = {},
  ): AsyncGenerator<Outcome<Item>, void, undefined> {
    const rows = follow(this.#http, this.id, order, 0, signal);
    const stopExplaining = this.#explainWaits();
    try {
      for (;;) {
        const step = await rows.next();
        if (step.done !== true) yield await outcomeOf<Item>(this.#http, step.value, signal);
        else if (step.value?.status === 'done') return;
        else if (step.value?.status === 'cancelled') throw failure(this.id, { controlState: 'cancelled', error: null });
        else throw failure(this.id, await this.status({ signal }));
      }
    } finally {
      stopExplaining();
      await rows.return(undefined);
    }
  }

  /** What its shards have printed so far. With `follow`, also what they print until the job has ended. */
  async *logs({ signal, follow = false }: Abortable & { readonly follow?: boolean } = {}): AsyncGenerator<LogLine, void, undefined> {
    const hasEnded = async (): Promise<boolean> => ['done', 'failed'].includes((await this.status({ signal })).status);
    const stopExplaining = this.#explainWaits();
    try {
      yield* logsOf(this.#http, this.id, follow ? hasEnded : undefined, signal);
    } finally {
      stopExplaining();
    }
  }

  /** Ends it without a result. One that has ended stays as it is. */
  async cancel({ signal }: Abortable = {}): Promise<void> {
    try {
      await this.#http.ask({ method: 'POST', path: `/api/jobs/${this.id}/cancel`, signal });
    } catch (error) {
      if (!(error instanceof RefusedError && error.refusal.error === 'terminal')) throw error;
    }
  }

  /** @internal Ends it where nobody waits for it any more. A server that does not answer must not keep us. */
  async abandon(): Promise<void> {
    await this.cancel({ signal: AbortSignal.timeout(ABANDON_LIMIT_MS) }).catch(() => undefined);
  }

  /** Warns of the reasons why the job waits, until it has ended or the returned function is called. */
  #explainWaits(): () => void {
    return this.#http.notices.poll(async (signal) => {
      const state = await this.status({ signal });
      if (state.status === 'done' || state.status === 'failed') return undefined;
      return state.controlState === 'paused' ? { waiting: 'the job to be resumed, because it is paused' } : state;
    });
  }

  async #end(signal?: AbortSignal): Promise<Ended> {
    const pauses = new Pauses(Infinity, 2_000);
    for (;;) {
      // The stream of changes ends with the job, and also where a connection is cut.
      const changes = this.#http.lines({ path: `/api/jobs/${this.id}/stream`, signal });
      while ((await changes.next()).done !== true);
      const state = (await this.#http.ask({ path: `/api/jobs/${this.id}`, signal })) as Ended;
      if (state.status === 'done' || state.status === 'failed') return state;
      await sleep(pauses.next() ?? 0, signal);
    }
  }
}

interface Ended extends JobStatus {
  readonly result: { readonly reducer?: { readonly type: string }; readonly aggregate?: unknown } | null;
}

function failure(job: string, { controlState, error }: Pick<JobStatus, 'controlState' | 'error'>): ClusterError {
  if (controlState === 'cancelled') return new ClusterError(`Job ${job} was cancelled`);
  return new ClusterError(`Job ${job} failed: ${error ?? 'the server gave no reason'}`);
}
