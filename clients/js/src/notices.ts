/** Warnings about why a client waits. */

import { warn } from './errors.ts';
import { backgroundTimeout } from './platform.ts';

/** Shorter waits are normal, and get no warning. */
const DELAY_MS = 2_000;
const LOADING_DELAY_MS = 10_000;
const NO_WORKER = 'a device, because none is connected: add one with `cluster invite`, which needs an admin key';
const PAUSED = 'the job to be resumed, because it is paused';
const STALLED =
  'a program that has run for minutes without a result or progress. If it may be in an endless loop, cancel the job';
const LOAD_ABANDONED =
  'devices to load the job, which one has given up because it took too long. A longer timeoutMs also allows more time for loading';

/** What a job is doing, or how it ended. Later servers may add values to `waitsFor` and `outcome`. */
export interface JobCondition {
  /** Whether devices run or load the job now. */
  readonly working: boolean;
  /** Why it cannot go on or cannot finish, such as `device`, `slot`, `loading` or `resume`. */
  readonly waitsFor?: string;
  /** The number of attempts that were stopped to give other keys their share. */
  readonly preempted?: number;
  /** Whether it looks like an endless loop. */
  readonly stalled?: boolean;
  /** Whether a device has given up loading it, because that took too long. */
  readonly loadAbandoned?: boolean;
  /** Whether the key that submitted it has been removed. */
  readonly keyRemoved?: boolean;
  /** Once it has ended: `result`, `hit`, `no-hit`, `partly-failed`, `doubted`, `error` or `cancelled`. */
  readonly outcome?: string;
  /** `pending` or `rejected`, if the program has lacked something and its results have not been accepted. */
  readonly verdict?: string;
}

/** The fields of a job's status, or of its progress, that say why it waits. */
export interface Blocked {
  readonly condition?: JobCondition;
  readonly waiting?: string | null;
}

interface Wait {
  readonly kind: string;
  /** The words that complete "Waiting for". */
  readonly text: string;
}

/** Returns why a job waits. Waiting for a free slot is normal. */
function waitOf(blocked: Blocked): Wait | undefined {
  const { stalled, loadAbandoned, preempted, waitsFor: kind } = blocked.condition ?? {};
  if (kind === 'resume') return { kind, text: PAUSED };
  if (kind === 'device') return { kind, text: NO_WORKER };
  if (stalled === true) return { kind: 'stalled', text: STALLED };
  if (kind === 'loading' && loadAbandoned === true) return { kind: 'load-abandoned', text: LOAD_ABANDONED };
  if (kind === undefined || kind === 'slot') return undefined;
  const loss = kind === 'other-keys' && preempted !== undefined ? '. Calls that were stopped for them start again' : '';
  return { kind, text: `${blocked.waiting ?? kind}${loss}` };
}

interface Reason {
  readonly waiters: Set<unknown>;
  readonly timer: ReturnType<typeof setTimeout>;
}

/** Shows each reason once while anything waits for it, and again if it returns. */
export class WaitNotices {
  /** The current reasons, by their kind, so that a changing count of devices is no new reason. */
  readonly #reasons = new Map<string, Reason>();
  readonly #kinds = new Map<unknown, string>();

  /** Records the reason for which `waiter` is waiting now. */
  set(waiter: unknown, blocked: Blocked): void {
    this.#set(waiter, waitOf(blocked));
  }

  /** Records a wait of the client itself. A text with other numbers is of the same kind. */
  setOwn(waiter: unknown, text: string): void {
    this.#set(waiter, { kind: text.replace(/\d+/g, ''), text });
  }

  #set(waiter: unknown, wait: Wait | undefined): void {
    if (wait?.kind === this.#kinds.get(waiter)) return;
    this.clear(waiter);
    if (wait === undefined) return;
    const { kind, text } = wait;
    const reason = this.#reasons.get(kind) ?? {
      waiters: new Set(),
      timer: backgroundTimeout(kind === 'loading' ? LOADING_DELAY_MS : DELAY_MS, () => {
        warn(`Waiting for ${text}`);
      }),
    };
    reason.waiters.add(waiter);
    this.#reasons.set(kind, reason);
    this.#kinds.set(waiter, kind);
  }

  clear(waiter: unknown): void {
    const kind = this.#kinds.get(waiter);
    if (kind === undefined) return;
    this.#kinds.delete(waiter);
    const reason = this.#reasons.get(kind);
    if (reason?.waiters.delete(waiter) !== true || reason.waiters.size > 0) return;
    clearTimeout(reason.timer);
    this.#reasons.delete(kind);
  }

  /** Polls `status` until the returned function is called, or it gives `undefined`. */
  poll(status: (signal: AbortSignal) => Promise<Blocked | undefined>): () => void {
    const waiter = new AbortController();
    const stop = (): void => {
      clearTimeout(timer);
      waiter.abort();
      this.clear(waiter);
    };
    const look = async (): Promise<void> => {
      // The wait itself raises any error.
      const blocked = await status(waiter.signal).catch(() => undefined);
      if (blocked === undefined || waiter.signal.aborted) {
        stop();
        return;
      }
      this.set(waiter, blocked);
      timer = backgroundTimeout(DELAY_MS, () => void look());
    };
    let timer = backgroundTimeout(DELAY_MS, () => void look());
    return stop;
  }
}
