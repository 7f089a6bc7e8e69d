/** Jobs: their options, their submission, and the `Job` handle. */

import { ClusterError, errorOf, notify, warn } from './errors.ts';
import { type Http, RefusedError } from './http.ts';
import { markLargeNumbers } from './integers.ts';
import { type LogLine, logsOf } from './logs.ts';
import type { JobCondition } from './notices.ts';
import { type Order, type Outcome, follow, outcomeOf } from './results.ts';
import { jsonBody, storeFile } from './storage.ts';
import { withBytes } from './values.ts';
import { type Origin, judge } from './verdict.ts';
import { Backoff, sleep } from './waiting.ts';

/** The reducer that combines the shards' values: an object, or a shorthand such as `sum:hits,samples`, `top:x,10` or `first`. */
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

/** The options that every job accepts. */
export interface JobOptions extends AccessOptions {
  /** The job's name in the dashboard and in job lists. */
  readonly name?: string;
  /** Tells volunteers what the job is for, in up to 200 characters. They never see `name`. */
  readonly purpose?: string;
  /** The time limit of one run; 0 for none. */
  readonly timeoutMs?: number;
  /** The job's scheduling weight relative to other jobs, 1 to 100. */
  readonly priority?: number;
  /**
   * The seed of `Math.random` on devices. Each function call that `map` or `submit` makes gets its own sequence of
   * random numbers from it. Pass values above 2⁵³ as strings.
   */
  readonly seed?: number | string;
  readonly random?: 'seeded' | 'system';
  /** False: a straggler is never duplicated on a second device. */
  readonly speculation?: boolean;
  /** Whether other devices confirm no result, every result, or a sample that depends on trust. */
  readonly redundancy?: 'none' | 'quorum' | 'adaptive';
  /** The number of equal results that a quorum needs, 2 to 5. */
  readonly quorum?: number;
  /** The fraction of trusted devices' results that `adaptive` checks. */
  readonly checkRate?: number;
  /** The relative difference up to which numbers count as equal. */
  readonly tolerance?: number;
  /** True: clocks start at the same instant in every shard, and advance by a millisecond at each read. */
  readonly deterministic?: boolean;
  /** The time zone of local times, such as `Europe/Berlin`. By default, this machine's. */
  readonly timeZone?: string;
  /** The default locale of `Intl`, `toLocaleString` and `localeCompare`, such as `de-DE`. By default, this machine's. */
  readonly locale?: string;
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

/** The capabilities that a device needs to get a job. */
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

/** Statistics of the comparison of results between devices. */
export interface Checks {
  readonly checked: number;
  readonly differing: number;
  readonly difference?: string;
  /** Two differing results from devices whose browsers, CPUs or settings differ. */
  readonly browserDifference?: string;
  readonly refuted: number;
  readonly refutedWorkers: readonly string[];
  readonly undone: number;
  readonly waiting: number;
  readonly inOneNetwork: number;
  readonly isUnrepeatable: boolean;
  /** An estimate of the undetected wrong results: the expected number, and an upper bound with 95 % confidence. */
  readonly wrong?: { readonly expected: number; readonly atMost: number };
}

/** A job's status and progress. */
export interface JobStatus {
  readonly jobId: string;
  readonly status: 'queued' | 'running' | 'done' | 'failed';
  readonly controlState: 'running' | 'paused' | 'cancelled';
  readonly executionModel: 'single' | 'sharded';
  /** A description of the submission, with the counts of its shards. */
  readonly task: {
    readonly name?: string;
    readonly shards?: { readonly total: number; readonly completed: number; readonly failed: number };
    readonly [member: string]: unknown;
  };
  /** The reason why the job failed, or null. */
  readonly error: string | null;
  /** If a shard's failure ended the job, the same reason for people: it begins with the program's own error. */
  readonly errorMessage?: string;
  /** The reason why the results do not count, if the condition's `verdict` is `rejected`. */
  readonly doubt?: string;
  /** The job's current activity, or its outcome. */
  readonly condition: JobCondition;
  /** The reason why the job is waiting, in words for people. */
  readonly waiting?: string;
  /** The finished part of the job, from 0 to 1. Only while a running shard reports progress. */
  readonly progress?: number;
  /** Facts that the result does not show, such as failed shards. */
  readonly notes?: readonly string[];
  /** Present only for a job whose results are compared. */
  readonly checks?: Checks;
  readonly [member: string]: unknown;
}

/** The option that lets a call be aborted. */
export interface Abortable {
  /** Aborts the call. Aborting a wait for a `Job` does not cancel that job. */
  readonly signal?: AbortSignal | undefined;
}

/** A submission, with the content of its files by hash, in case the server lacks them. */
export interface Submission {
  readonly fields: Readonly<Record<string, unknown>>;
  readonly files: ReadonlyMap<string, Uint8Array<ArrayBuffer>>;
}

/** The server may evict uploaded files between two attempts, to free storage. */
const MAX_ATTEMPTS = 3;
const ABANDON_LIMIT_MS = 5_000;
/** A sum with a fraction stays the nearest number, as its summands were. */
const EXACT_INTEGER = /^-?\d+$/;

/** Submits a job, and returns its id. A request in flight is awaited even if `signal` is aborted. */
export async function submit(http: Http, submission: Submission, signal?: AbortSignal): Promise<string> {
  const content = await jsonBody(http, markLargeNumbers(JSON.stringify(submission.fields)));
  const request = { method: 'POST', path: '/api/jobs/run', ...content, signal, finishes: true } as const;
  const accepted = await withFiles(http, submission, signal, () => http.request(request));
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
      if (missing === undefined || tries === MAX_ATTEMPTS) throw error;
      for (const hash of missing) {
        const bytes = files.get(hash);
        if (bytes === undefined) throw error;
        await storeFile(http, bytes, signal);
      }
    }
  }
}

/** A job on the server. `Value` is the return type of its program, or that of its reducer. */
export class Job<Value = unknown> {
  /** The job's id. */
  readonly id: string;
  readonly #http: Http;
  readonly #origin: Origin | undefined;

  constructor(http: Http, id: string, origin?: Origin) {
    this.id = id;
    this.#origin = origin;
    this.#http = http;
  }

  /** Fetches the job's status and progress. */
  async status({ signal }: Abortable = {}): Promise<JobStatus> {
    return (await this.#http.request({ path: `/api/jobs/${this.id}?result=none`, signal })) as JobStatus;
  }

  /**
   * Waits for the job to end. Returns the value of a single run, the reducer's aggregate, or the array of all values if
   * the job keeps them, with a hole for each skipped shard. Throws the program's first error, or a `ClusterError` if the
   * aggregate lacks failed shards and `onShardError` is not `'skip'`, or if the program has lacked one of your files or
   * variables.
   */
  async result({ signal }: Abortable = {}): Promise<Value> {
    const state = await this.#end(signal).finally(this.#explainWaits());
    const doubt = await this.#doubt(state, signal);
    if (state.status === 'failed') throw failure(this.id, state, doubt);
    const { reducer, aggregate, aggregateExact = {} } = state.result ?? {};
    for (const note of state.notes ?? []) warn(note);
    if (reducer !== undefined && reducer.type !== 'collect') {
      // Selected results may contain bytes.
      const value = withBytes(aggregate) as Value;
      for (const [name, digits] of Object.entries(aggregateExact)) {
        if (EXACT_INTEGER.test(digits)) (value as Record<string, unknown>)[name] = digits;
      }
      await this.#checkComplete(state, value, signal);
      return this.#accepted(value, doubt);
    }
    const values: unknown[] = [];
    for await (const { index, value, error } of this.#results({ signal })) {
      if (error !== undefined) throw errorOf(error, this.id, index);
      values[index] = value;
    }
    values.length = state.task.shards?.total ?? values.length;
    return this.#accepted((state.executionModel === 'single' ? values[0] : values) as Value, doubt);
  }

  /**
   * Yields the value or error of each item or shard as it arrives. Only for jobs that keep their values: those with
   * items or the reducer `collect`, and single runs. After the last one, throws a `ClusterError` if the program has lacked
   * one of your files or variables.
   */
  async *results<Item = Value extends readonly (infer One)[] ? One : Value>(
    how: Abortable & { readonly order?: Order } = {},
  ): AsyncGenerator<Outcome<Item>, void, undefined> {
    yield* this.#results<Item>(how);
    const state = await this.status(how);
    for (const note of state.notes ?? []) warn(note);
    this.#accepted(undefined, await this.#doubt(state, how.signal));
  }

  async *#results<Item>(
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

  /** Yields the lines that the shards have printed so far. With `follow`, continues until the job has ended. */
  async *logs({ signal, follow = false }: Abortable & { readonly follow?: boolean } = {}): AsyncGenerator<LogLine, void, undefined> {
    const hasEnded = async (): Promise<boolean> => ['done', 'failed'].includes((await this.status({ signal })).status);
    const stopExplaining = this.#explainWaits();
    try {
      yield* logsOf(this.#http, this.id, follow ? hasEnded : undefined, signal);
    } finally {
      stopExplaining();
    }
  }

  /** Cancels the job. Does nothing if it has ended. */
  async cancel({ signal }: Abortable = {}): Promise<void> {
    try {
      await this.#http.request({ method: 'POST', path: `/api/jobs/${this.id}/cancel`, signal });
    } catch (error) {
      if (!(error instanceof RefusedError && error.refusal.error === 'terminal')) throw error;
    }
  }

  /** @internal Cancels a job that is no longer awaited, and gives up soon if the server does not respond. */
  async abandon(): Promise<void> {
    await this.cancel({ signal: AbortSignal.timeout(ABANDON_LIMIT_MS) }).catch(() => undefined);
  }

  /** Returns the reason why the results of an ended job do not count. */
  async #doubt({ condition, doubt }: Partial<JobStatus>, signal?: AbortSignal): Promise<string | undefined> {
    return condition?.verdict === 'pending' ? judge(this.#http, this.id, this.#origin, signal) : doubt;
  }

  #accepted<T>(partial: T, doubt: string | undefined): T {
    if (doubt === undefined) return partial;
    throw new ClusterError(`The result of job ${this.id} may be wrong, because ${doubt}`, { partial });
  }

  async #checkComplete({ task: { shards, onShardError } }: JobStatus, partial: Value, signal?: AbortSignal): Promise<void> {
    if (shards === undefined || shards.failed === 0 || onShardError === 'skip') return;
    const { tally } = (await this.#http.request({ path: `/api/jobs/${this.id}/shards`, signal })) as Shards;
    const first = tally?.errors[0];
    const example = first === undefined ? '' : `, such as shard ${String(first.firstShard)} with ${first.message}`;
    const failed = `${String(shards.failed)} of ${String(shards.total)} shards failed${example}`;
    const advice = "It is in this error's `partial`. To accept such a result, pass { onShardError: 'skip' }";
    throw new ClusterError(`The result of job ${this.id} is incomplete: ${failed}. ${advice}`, { partial });
  }

  /** Warns of the reasons why the job waits, until it has ended or the returned function is called. */
  #explainWaits(): () => void {
    return this.#http.notices.poll(async (signal) => {
      const state = await this.status({ signal });
      return state.status === 'done' || state.status === 'failed' ? undefined : state;
    });
  }

  async #end(signal?: AbortSignal): Promise<Ended> {
    const backoff = new Backoff(Infinity, 2_000);
    for (;;) {
      // The status stream ends with the job, but also if the connection is cut.
      const changes = this.#http.lines({ path: `/api/jobs/${this.id}/stream`, signal });
      while ((await changes.next()).done !== true);
      const state = (await this.#http.request({ path: `/api/jobs/${this.id}`, signal })) as Ended;
      if (state.status === 'done' || state.status === 'failed') return state;
      await sleep(backoff.next() ?? 0, signal);
    }
  }
}

interface Ended extends JobStatus {
  readonly result: {
    readonly reducer?: { readonly type: string };
    readonly aggregate?: unknown;
    readonly aggregateExact?: Readonly<Record<string, string>>;
  } | null;
}

interface Shards {
  readonly tally: { readonly errors: readonly { readonly message: string; readonly firstShard: number }[] } | null;
}

function failure(
  job: string,
  { controlState, error, errorMessage }: Pick<JobStatus, 'controlState' | 'error' | 'errorMessage'>,
  doubt?: string,
): ClusterError {
  if (controlState === 'cancelled') return new ClusterError(`Job ${job} was cancelled`);
  return new ClusterError(`Job ${job} failed: ${errorMessage ?? error ?? 'the server gave no reason'}${doubt === undefined ? '' : `\nNote: ${doubt}`}`);
}
