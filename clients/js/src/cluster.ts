/** `Cluster`, the entry point of this package, and its options. */

import { Batch, type Call } from './calls.ts';
import { notify } from './errors.ts';
import { type RunningJob, type Uses, callableOf, sourceOf } from './functions.ts';
import { confirmGroups, restrictions, withRequiredGroup } from './groups.ts';
import { Http } from './http.ts';
import { Job, type Abortable, type AccessOptions, type JobOptions, type Reducer, submit } from './jobs.ts';
import { checkSize, checkTimeZone } from './limits.ts';
import { type Items, mapped } from './mapping.ts';
import { openFile } from './platform.ts';
import { Draft, isPath, type Files, nameOf, reducerOf } from './programs.ts';
import { bundled, isProject } from './projects.ts';
import { RandomStreams, isSeeded } from './seeds.ts';
import { Session } from './session.ts';
import { account, allowsPlainHttp } from './settings.ts';
import { type Dataset, type Reading, createDataset } from './storage.ts';
import { encode } from './values.ts';
import { Origin } from './verdict.ts';

/** The options of `map` and `submit`. */
export interface CallOptions extends JobOptions, Abortable {
  /** The outer variables that the function uses: `{ uses: { helper, constant } }`. */
  readonly uses?: Uses;
  /** Files that the function can read, as in `files['model.json'].json()`. */
  readonly files?: Files;
}

/** The options of `run`. */
export interface RunOptions extends CallOptions {
  /** A value that every run of the program gets as `args`. */
  readonly args?: unknown;
  /** The total number of units of work. `unitsPerShard` of them form one shard. */
  readonly units?: number;
  readonly unitsPerShard?: number;
  /** Instead of `units`: a dataset, the path of a file, a Blob, or a list. The program runs once for each item. */
  readonly items?: Dataset | string | URL | Blob | Items<unknown>;
  /** Instead of `items`: one item for each combination of values, given as lists or as ranges such as `'0..15..0.5'`. */
  readonly grid?: Readonly<Record<string, string | readonly unknown[]>>;
  readonly reducer?: Reducer;
  /** The job fails once this many items or shards have failed for good. Finished results stay available. */
  readonly maxFailures?: number;
  /** The handling of an item or shard whose attempts have all failed. */
  readonly onShardError?: 'record' | 'fold' | 'skip' | 'fail';
  /** The program's language. By default it follows from the file's extension. */
  readonly language?: 'javascript' | 'python' | 'wasm';
  /** The packages that a Python program needs. */
  readonly packages?: readonly string[];
}

/** The options of the `Cluster` constructor. */
export interface ClusterOptions extends Abortable, AccessOptions, Pick<JobOptions, 'purpose'> {
  /** The client key; by default `CLIENT_API_KEY`, or the one that the `cluster` command saved for the server. */
  readonly key?: string;
  /** True: sends the key over plain HTTP also to a public address, where others can read it. */
  readonly allowPlainHttp?: boolean;
  /** The names, such as `HF_TOKEN` or `password`, whose values may go to devices although they look secret. */
  readonly allowSecrets?: readonly string[];
  /** Lets several clients or processes of one key share warm executors. Random if it is left out. */
  readonly session?: string;
  /**
   * How long to retry requests, in milliseconds, when a server that has responded before becomes unreachable. By
   * default there is no limit.
   */
  readonly retryMs?: number;
}

/** A job that is being submitted. Await it for the `Job`, or call that job's methods directly. */
export type Submitted<Value> = Promise<Job<Value>> & Pick<Job<Value>, 'cancel' | 'logs' | 'result' | 'results' | 'status'>;

type AnyFunction = (...args: never[]) => unknown;

type Generated = Generator<unknown, unknown, never> | AsyncGenerator<unknown, unknown, never>;

/** The array of the values that a generator yields. */
type Rows<Result> = Result extends Iterable<infer Row> | AsyncIterable<infer Row> ? Row[] : Result;

interface UnsentBatch {
  /** The function's name and source. Nothing else of it is sent, so functions with equal text can share a batch. */
  readonly text: string;
  readonly options: CallOptions;
  readonly batch: Batch;
}

/** A client of one server, whose devices run functions and programs. */
export class Cluster {
  readonly #http: Http;
  readonly #options: CallOptions;
  readonly #session: Session;
  readonly #batches: Set<UnsentBatch>;
  readonly #streams: RandomStreams;

  /**
   * `address` defaults to `CLUSTER_HOST`, then to the server of `cluster login` or of a running `cluster up`; in
   * browsers to the server of the page. `signal` aborts all of this client's calls.
   */
  constructor(address?: string | URL, options?: ClusterOptions);
  constructor(options: ClusterOptions);
  /** @internal */
  constructor(cluster: Cluster, options: CallOptions);
  constructor(from?: string | URL | Cluster | ClusterOptions, options: ClusterOptions & CallOptions = {}) {
    if (from instanceof Cluster) {
      this.#http = from.#http;
      this.#options = from.#with(options);
      this.#session = from.#session;
      this.#batches = from.#batches;
      this.#streams = from.#streams;
      return;
    }
    const isAddress = typeof from === 'string' || from instanceof URL;
    const given = isAddress ? options : { ...options, ...from };
    const { key, signal, session, purpose, retryMs } = given;
    const found = account(isAddress ? String(from) : undefined, key);
    this.#http = new Http(found.host, found.key, retryMs, given.allowPlainHttp ?? allowsPlainHttp(found.host), given.allowSecrets);
    this.#session = new Session(this.#http, session);
    this.#options = { signal, session: this.#session.id, ...(purpose !== undefined && { purpose }), ...restrictions({}, given) };
    this.#batches = new Set();
    this.#streams = new RandomStreams();
  }

  /**
   * Returns a client of the same cluster and session with default options for every call, such as `uses` for `submit`.
   */
  with(options: CallOptions): Cluster {
    return new Cluster(this, options);
  }

  /**
   * Calls `fn(item, index, job)` for each item on the devices, and yields the results in the order of the items. The
   * first error ends the iteration. `items` may be endless: they are read only fast enough to keep the devices busy. A
   * generator function gives an array of rows for each item.
   */
  map<Item, Result extends Generated, State = unknown>(
    fn: (item: Item, index: number, job: RunningJob<State>) => Result,
    items: Items<Item>,
    options?: CallOptions,
  ): AsyncGenerator<Rows<Result>, void, undefined>;
  map<Item, Result, State = unknown>(
    fn: (item: Item, index: number, job: RunningJob<State>) => Result,
    items: Items<Item>,
    options?: CallOptions,
  ): AsyncGenerator<Awaited<Result>, void, undefined>;
  map(fn: AnyFunction, items: Items<unknown>, options: CallOptions = {}): AsyncGenerator<unknown, void, undefined> {
    callableOf(fn);
    if (!isItems(items)) throw new TypeError('The items of map must be an array or another iterable');
    const all = this.#with(options);
    return mapped(this.#http, this.#session, items, {
      draft: () => this.#draftOf(fn, all, fn.length > 2 ? 'itemWithJob' : 'item'),
      source: `${all.name ?? ''} ${textOf(fn)}`,
      nextStream: this.#streams.of(all)?.forMap(),
      signal: all.signal,
    });
  }

  /** Calls a function on a device. Calls that are made together, or while one is being sent, share a job. */
  submit<Args extends unknown[], Result extends Generated>(fn: (...args: Args) => Result, ...args: Args): Call<Rows<Result>>;
  submit<Args extends unknown[], Result>(fn: (...args: Args) => Result, ...args: Args): Call<Awaited<Result>>;
  submit(fn: AnyFunction, ...args: unknown[]): Call<unknown> {
    const options = this.#options;
    const text = textOf(fn);
    const previous = Array.from(this.#batches).findLast((it) => it.text === text && isSame(it.options, options))?.batch;
    const nextStream = this.#streams.of(options)?.forSubmit();
    if (previous?.isOpen === true) return previous.add(args, nextStream);
    const sendAfter = previous?.sent ?? Promise.resolve();
    const batch = new Batch(this.#http, this.#session, () => this.#draftOf(fn, options, 'arguments'), sendAfter, options.signal);
    const unsent = { text, options, batch };
    this.#batches.add(unsent);
    void batch.sent.then(() => this.#batches.delete(unsent));
    return batch.add(args, nextStream);
  }

  /**
   * Runs a program, given as a path, as source text, or as a function of `(item, job)`. It runs once, or in shards if
   * there are `units` or `items`.
   */
  run<Value = unknown>(program: string | URL | AnyFunction, options: RunOptions = {}): Submitted<Value> {
    const job = this.#run<Value>(program, this.#with(options));
    return Object.assign(job, {
      cancel: async (how?: Abortable) => (await job).cancel(how),
      logs: async function* (how?: Parameters<Job['logs']>[0]) {
        yield* (await job).logs(how);
      },
      result: async (how?: Abortable) => (await job).result(how),
      status: async (how?: Abortable) => (await job).status(how),
      results: async function* (how) {
        yield* (await job).results(how);
      } as Job<Value>['results'],
    });
  }

  async #run<Value>(program: unknown, { grid, ...options }: RunOptions): Promise<Job<Value>> {
    checkTimeZone(options.timeZone);
    await confirmGroups(this.#http, options, options.signal);
    if (grid !== undefined) {
      if (options.items !== undefined) throw new TypeError('Pass either items or grid, not both');
      options.items = await this.#idOf(await gridFile(grid), options.signal, { format: 'grid' });
    }
    const source = isPath(program) ? { path: program } : { code: String(program) };
    const origin = new Origin(source, Object.values(options.files ?? {}), Object.keys(options.env ?? {}));
    if (await isProject(program)) {
      const dataset = options.items === undefined ? undefined : await this.#idOf(options.items, options.signal);
      const allowed = [...this.#http.secrets.allowedNames, ...Object.keys(options.env ?? {})].join(',');
      [program, options] = await bundled(program as string | URL, options, dataset, { ...this.#http.variables(), CLUSTER_ALLOW_SECRETS: allowed });
    }
    const { args, files = {}, items, reducer, signal, uses = {}, ...fields } = options;
    const draft = new Draft(this.#http, withRequiredGroup(fields), signal);
    await draft.setProgram(program, uses, args);
    await draft.addFiles(files);
    const submission = draft.with({
      ...(items === undefined ? {} : { items: await this.#idOf(items, signal) }),
      ...(reducer === undefined ? {} : { reducer: reducerOf(reducer) }),
    });
    return new Job(this.#http, await submit(this.#http, submission, signal), origin);
  }

  async #idOf(items: NonNullable<RunOptions['items']>, signal?: AbortSignal, reading?: Reading): Promise<string> {
    if (typeof items === 'string' && /^[0-9a-f]{32}$/.test(items)) return items;
    if (typeof items === 'object' && 'dataset' in items) return items.dataset;
    const { dataset, notes, doubts = [] } = await this.dataset(items, { ...reading, signal });
    for (const note of [...doubts.map((doubt) => doubt.message), ...notes]) notify(this.#http, note);
    return dataset;
  }

  /** Uploads a dataset: a path or Blob of a file in any format that the server reads, or an iterable of items. */
  async dataset(
    content: string | URL | Blob | Items<unknown>,
    { signal = this.#options.signal, ...reading }: Reading & Abortable = {},
  ): Promise<Dataset> {
    const path = content instanceof URL ? content.pathname : content instanceof File ? content.name : content;
    const name = typeof path === 'string' ? path.split(/[\\/]/).at(-1) : undefined;
    if (typeof content === 'string' || content instanceof URL) content = await openFile(content);
    if (content instanceof Blob) {
      await checkSize(this.#http, 'dataset', 'The dataset', content.size, signal);
      return createDataset(this.#http, content, name === undefined ? reading : { name, ...reading }, signal);
    }
    if (!isItems(content)) throw new TypeError('Items must be the path of a file, a Blob, or a list');
    return createDataset(this.#http, ndjson(content), { ...reading, format: 'ndjson' }, signal);
  }

  /** Returns the server's verdict on the calls so far: the fleet's use, the largest loss, and its remedy. */
  async report(): Promise<string> {
    return this.#session.script.verdict();
  }

  /** Returns the job with this id, which may have been submitted earlier or by another client. */
  job<Value = unknown>(id: string): Job<Value> {
    return new Job(this.#http, id);
  }

  /**
   * Merges a call's options over the client's. A call with its own `redundancy` inherits no `quorum` or `checkRate`.
   */
  #with<Options extends CallOptions>(options: Options): CallOptions & Options {
    const common: { -readonly [Name in keyof CallOptions]: CallOptions[Name] } = { ...this.#options };
    if (options.redundancy !== undefined) {
      delete common.quorum;
      delete common.checkRate;
    }
    return { ...common, ...options, ...restrictions(common, options) };
  }

  async #draftOf(fn: AnyFunction, options: CallOptions, call: 'arguments' | 'item' | 'itemWithJob'): Promise<Draft> {
    const { files = {}, signal, uses = {}, ...fields } = options;
    checkTimeZone(fields.timeZone);
    await confirmGroups(this.#http, fields, signal);
    const source = await sourceOf(fn, uses, call, isSeeded(options));
    const seeding = isSeeded(options) ? { seedByItem: true } : {};
    const draft = new Draft(this.#http, { name: nameOf(fn), ...withRequiredGroup(fields), ...seeding }, signal);
    await this.#http.waitForQuota(signal, async () => {
      await draft.setSource(source);
      await draft.addFiles(files);
    });
    return draft;
  }
}

const textOf = (fn: unknown): string =>
  typeof fn === 'function' ? `${fn.name} ${Function.prototype.toString.call(fn)}` : String(fn);

const isItems = (value: unknown): value is Items<unknown> =>
  typeof value === 'object' && value !== null && (Symbol.iterator in value || Symbol.asyncIterator in value);

/** Whether two values are equal down to `depth` levels of plain objects. Calls with equal options can share a job. */
function isSame(one: unknown, other: unknown, depth = 2): boolean {
  if (Object.is(one, other)) return true;
  if (depth === 0 || !isPlain(one) || !isPlain(other)) return false;
  const names = Object.keys(one);
  return names.length === Object.keys(other).length && names.every((it) => isSame(one[it], other[it], depth - 1));
}

const isPlain = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;

async function gridFile(grid: NonNullable<RunOptions['grid']>): Promise<Blob> {
  const lines = Object.entries(grid).map(async ([name, values]) => {
    if (/[=\r\n]/.test(name)) throw new TypeError(`The grid's name ${JSON.stringify(name)} must have no '=' and no line break`);
    return `${name}=${typeof values === 'string' ? values : await encode(values, `grid.${name}`)}\n`;
  });
  return new Blob(await Promise.all(lines));
}

const CHUNK_CHARS = 1 << 20;

async function* ndjson(items: Items<unknown>): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const encoder = new TextEncoder();
  let text = '';
  let index = 0;
  for await (const item of items) {
    text += `${await encode(item, `items[${String(index)}]`)}\n`;
    index += 1;
    if (text.length < CHUNK_CHARS) continue;
    yield encoder.encode(text);
    text = '';
  }
  yield encoder.encode(text);
}
