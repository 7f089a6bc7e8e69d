/** Reports a script's calls to the server, which shows them in the dashboard, and learns of its cancellation. */

import { ClusterError, type ItemError } from './errors.ts';
import { type Http, randomId } from './http.ts';
import { backgroundTimeout, scriptName, untilExit } from './platform.ts';

const INTERVAL_MS = 1_000;
/** An unchanged report is repeated this often while calls are open, to show that the script is alive. */
const ALIVE_MS = 10_000;
const REQUEST_LIMIT_MS = 2_000;
/** A client without open calls is forgotten after this long, so that it can be freed. */
const IDLE_MS = 600_000;
/** The server's limit on functions, and on distinct exceptions. */
const MAX_ENTRIES = 50;

type Counts = Record<'submitted' | 'running' | 'done' | 'raised' | 'cancelled', number>;

interface Exception {
  readonly function: string;
  readonly type: string;
  readonly message: string;
  readonly line: number | undefined;
  count: number;
}

/** The calls of one job. */
export interface JobCounter {
  /** Takes the number of calls that are finished or on a device. */
  start(started: number): void;
  /** Ends this many calls, or all that are left. */
  end(outcome: 'done' | 'cancelled' | ItemError, calls?: number): void;
  /**
   * Removes this many unfinished function calls from the progress counts, because they were resubmitted in another job.
   */
  withdraw(calls: number): void;
}

export class Script {
  readonly #http: Http;
  readonly #session: string;
  readonly #client = randomId();
  readonly #functions = new Map<string, Counts>();
  readonly #exceptions = new Map<string, Exception>();
  #open = 0;
  #isPrivate = false;
  #isClosed = false;
  #hasNewException = false;
  #sent = { body: '', at: 0 };
  #sending = Promise.resolve();
  #stopWatchingExit: (() => void) | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #reported: { readonly id: string; readonly cancelled: boolean } | undefined;

  constructor(http: Http, session: string) {
    this.#http = http;
    this.#session = session;
  }

  throwIfCancelled(): void {
    if (this.#reported?.cancelled === true) throw new ClusterError('The script was cancelled in the dashboard or with `cluster cancel`');
  }

  /** Counts a job that was accepted with these fields. */
  add(fields: Readonly<Record<string, unknown>>, calls: number): JobCounter {
    const { name: own, private: isPrivate, requires } = fields as { name?: string; private?: boolean; requires?: { group?: string } };
    let name = clipped(own ?? 'function', 120);
    if (!this.#functions.has(name) && this.#functions.size >= MAX_ENTRIES - 1) name = 'other functions';
    const counts = this.#functions.get(name) ?? { submitted: 0, running: 0, done: 0, raised: 0, cancelled: 0 };
    this.#functions.set(name, counts);
    this.#isPrivate ||= isPrivate === true || requires?.group !== undefined;
    this.#isClosed = false;
    counts.submitted += calls;
    this.#open += calls;
    if (this.#timer === undefined) this.#begin();
    let [started, ended] = [0, 0];
    const move = (toStarted: number, toEnded: number): void => {
      counts.running -= started - ended;
      [started, ended] = [Math.max(started, toStarted, toEnded), toEnded];
      counts.running += started - ended;
    };
    return {
      start: (count) => {
        move(count, ended);
      },
      end: (outcome, most = Infinity) => {
        const count = Math.min(most, calls - ended);
        move(started, ended + count);
        this.#open -= count;
        counts[typeof outcome === 'string' ? outcome : 'raised'] += count;
        if (typeof outcome !== 'string' && count > 0) this.#addException(name, outcome, count);
      },
      withdraw: (most) => {
        const count = Math.min(most, calls - ended);
        move(started, ended + count);
        this.#open -= count;
        counts.submitted -= count;
      },
    };
  }

  /** Waits until a new kind of exception is reported, because throwing it may end the process. */
  async reportExceptions(): Promise<void> {
    if (!this.#hasNewException) return this.#sending;
    this.#hasNewException = false;
    return this.#flush();
  }

  async verdict(): Promise<string> {
    if (this.#functions.size > 0) await this.#flush();
    if (this.#reported === undefined) throw new ClusterError('The server has no timeline of this client: make calls first');
    const timeline = await this.#http.request({ path: `/api/sessions/${this.#reported.id}/timeline?spans=0` });
    return (timeline as { verdict: { text: string } }).verdict.text;
  }

  #addException(name: string, { type, message, line }: ItemError, count: number): void {
    const key = JSON.stringify([name, type, line]);
    const known = this.#exceptions.get(key);
    if (known !== undefined) known.count += count;
    else if (this.#exceptions.size < MAX_ENTRIES) {
      this.#exceptions.set(key, { function: name, type: clipped(type, 120), message: clipped(message, 300), line, count });
      this.#hasNewException = true;
    }
  }

  #begin(): void {
    this.#stopWatchingExit = untilExit(() => {
      this.#isClosed = true;
      this.#stop();
      void this.#flush();
    });
    this.#sent.at = Date.now();
    this.#schedule(0);
  }

  #schedule(ms: number): void {
    const timer = backgroundTimeout(ms, () => {
      void this.#flush().then(() => {
        if (this.#timer !== timer) return;
        if (this.#open > 0 || Date.now() < this.#sent.at + IDLE_MS) this.#schedule(INTERVAL_MS);
        else this.#stop();
      });
    });
    this.#timer = timer;
  }

  #stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#stopWatchingExit?.();
  }

  async #flush(): Promise<void> {
    // A failed report is made up for by the next one.
    this.#sending = this.#sending.then(() => this.#send()).catch(() => undefined);
    return this.#sending;
  }

  async #send(): Promise<void> {
    const body = JSON.stringify({
      session: this.#session,
      client: this.#client,
      name: clipped(scriptName(), 120),
      private: this.#isPrivate,
      closed: this.#isClosed,
      functions: Array.from(this.#functions, ([name, calls]) => ({ name, calls })),
      exceptions: Array.from(this.#exceptions.values()),
    });
    if (body === this.#sent.body && (this.#open === 0 || Date.now() < this.#sent.at + ALIVE_MS)) return;
    const request = { method: 'POST', path: '/api/sessions', headers: { 'content-type': 'application/json' }, isQuiet: true } as const;
    // The pauses between retries would keep the process alive, and those of several clients would overlap for ever.
    const response = await this.#http.request({ ...request, body, isSingleAttempt: true, signal: AbortSignal.timeout(REQUEST_LIMIT_MS) });
    if (response === undefined) return;
    this.#reported = response as { id: string; cancelled: boolean };
    this.#sent = { body, at: Date.now() };
    // Jobs may have been submitted between the cancellation and this response.
    if (this.#reported.cancelled && this.#open > 0) {
      await this.#http.request({ ...request, path: `/api/sessions/${this.#reported.id}/cancel`, signal: AbortSignal.timeout(REQUEST_LIMIT_MS) });
    }
  }
}

/** Also replaces lone surrogates, which the server rejects. */
const clipped = (text: string, length: number): string => text.slice(0, length).replace(/\p{Cs}/gu, '?');
