/** `Cluster.submit`: single calls. Calls that are made while earlier ones are being sent become one job. */

import { ClusterError, errorOf } from './errors.ts';
import type { Http } from './http.ts';
import { type Item, type Part, itemOf, partsOf, submitAll } from './items.ts';
import type { Draft } from './programs.ts';
import { type Row, outcomeOf } from './results.ts';
import type { NextStream } from './seeds.ts';
import { Abandoned, type CallJob, type Session } from './session.ts';
import { LinkedAbort, reasonOf } from './waiting.ts';

/** A promise of a function's return value on a device. */
export interface Call<Result> extends Promise<Result> {
  /** Cancels the call: the promise rejects with an `AbortError`. Its job stops once it has no other pending calls. */
  cancel(): void;
}

interface Pending {
  readonly item: Item | Promise<Item>;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  isSettled: boolean;
}

/** Calls of one function that are sent together. */
export class Batch {
  /** Whether calls can still be added. */
  isOpen = true;
  /** Resolves when the server has accepted the calls, or they have failed. */
  readonly sent: Promise<void>;
  readonly #http: Http;
  readonly #session: Session;
  readonly #calls: Pending[] = [];
  readonly #stop: LinkedAbort;
  /** The number of unsettled calls. */
  #left = 0;

  /** The batch accepts calls until `sendAfter` resolves, and is then sent. */
  constructor(http: Http, session: Session, draft: () => Promise<Draft>, sendAfter: Promise<unknown>, signal?: AbortSignal) {
    this.#http = http;
    this.#session = session;
    this.#stop = new LinkedAbort(signal);
    this.#stop.signal.addEventListener('abort', () => {
      this.isOpen = false;
      this.#fail(this.#calls, reasonOf(this.#stop.signal));
    });
    this.sent = sendAfter.then(() => this.#send(draft));
  }

  add<Result>(args: readonly unknown[], nextStream: NextStream | undefined): Call<Result> {
    let call: Pending | undefined;
    const promise = new Promise<unknown>((resolve, reject) => {
      // Copied now, because the caller may change the arguments afterwards.
      const item = itemOf(args.slice(0, args.findLastIndex((it) => it !== undefined) + 1), 'arguments', nextStream);
      // A Blob that cannot be read is reported when the batch is sent.
      if (item instanceof Promise) item.catch(() => undefined);
      call = { item, resolve, reject, isSettled: false };
      this.#calls.push(call);
      this.#left += 1;
    }) as Promise<Result>;
    const cancel = (): void => {
      if (call === undefined || call.isSettled) return;
      // The caller need not await a cancelled call, so its rejection must not count as unhandled.
      promise.catch(() => undefined);
      this.#fail([call], new DOMException('The call was cancelled', 'AbortError'));
    };
    return Object.assign(promise, { cancel });
  }

  /** Marks a call as settled. Returns false if it already was. */
  #settle(call: Pending): boolean {
    if (call.isSettled) return false;
    call.isSettled = true;
    this.#left -= 1;
    if (this.#left === 0) this.#finish();
    return true;
  }

  #finish(): void {
    this.#stop.release();
    this.#stop.abort(FINISHED);
  }

  #fail(calls: readonly Pending[], error: unknown): void {
    for (const call of calls) if (this.#settle(call)) call.reject(error);
  }

  async #send(draft: () => Promise<Draft>): Promise<void> {
    this.isOpen = false;
    const { signal } = this.#stop;
    if (signal.aborted) this.#fail(this.#calls, reasonOf(signal));
    let calls = this.#calls.filter((call) => !call.isSettled);
    if (calls.length === 0) {
      this.#finish();
      return;
    }
    try {
      const submission = (await draft()).with({});
      const upload = async (some: readonly Pending[]): Promise<Part[]> => {
        const items: Item[] = [];
        for (const { item } of some) items.push(item instanceof Promise ? await item : item);
        return partsOf(this.#http, items, submission, signal);
      };
      const parts = await upload(calls).catch(async (error: unknown) => {
        if (calls.length === 1 || !concernsOneCall(error)) throw error;
        for (const call of calls) {
          await upload([call]).catch((own: unknown) => {
            if (!concernsOneCall(own)) throw own;
            this.#fail([call], own);
          });
        }
        calls = calls.filter((call) => !call.isSettled);
        return upload(calls);
      });
      await submitAll(this.#http, parts, async (part) => {
        await this.#start(part, calls.slice(0, part.items.length));
        calls.splice(0, part.items.length);
      });
    } catch (error) {
      this.#fail(calls, error);
    }
  }

  /** Submits a job, and settles each call as soon as its result arrives. */
  async #start(part: Part, calls: readonly Pending[]): Promise<void> {
    const { signal } = this.#stop;
    const received = new Set<Pending>();
    let listedAs: string | undefined;
    const receive = async (call: Pending, row: Row, job: CallJob): Promise<void> => {
      const { index, value, error } = await outcomeOf(this.#http, row, signal).finally(() => {
        job.acknowledge(row);
      });
      if (error !== undefined) {
        // The error names its job, so one job with an error stays for inspection.
        listedAs = `error ${String(part.submission.fields['name'])}`;
        await this.#session.script.reportExceptions();
        throw errorOf(error, job.id, index);
      }
      if (this.#settle(call)) call.resolve(value);
    };
    const started: Promise<CallJob> = this.#session.start({
      ...part,
      signal,
      onRow: (row, job) => {
        const call = calls[row.index ?? 0];
        if (call === undefined) return;
        received.add(call);
        if (call.isSettled) {
          job.acknowledge(row);
          return;
        }
        receive(call, row, job).catch((error: unknown) => {
          this.#fail([call], error);
        });
      },
      onEnd: (error, id) => {
        const missing = calls.filter((call) => !received.has(call));
        if (missing.length === 0) return;
        const fail = (reason: unknown): void => {
          this.#fail(missing, reason);
        };
        if (error instanceof Abandoned) repeat().catch(fail);
        else fail(error ?? new ClusterError(`Job ${id} ended without all of its results`));
      },
    });
    const repeat = async (): Promise<void> => {
      const isOpen = (call: Pending | undefined): boolean => call !== undefined && !received.has(call) && !call.isSettled;
      const job = await started;
      const items = part.items.filter((_, index) => isOpen(calls[index]));
      job.withdraw(items.length);
      if (items.length > 0) await this.#start({ ...part, items }, calls.filter(isOpen));
    };
    const job = await started;
    const close = (): void => void job.close(received.size === calls.length, listedAs);
    if (signal.aborted) close();
    else signal.addEventListener('abort', close);
  }
}

/** Whether an error concerns one argument: it is too large for the server or its quota, or is an unreadable Blob. */
function concernsOneCall(error: unknown): boolean {
  if (error instanceof ClusterError) return error.status === 413 || error.status === 507;
  return error instanceof DOMException && ['NotReadableError', 'NotFoundError'].includes(error.name);
}

const FINISHED = new DOMException('All calls are settled', 'AbortError');
