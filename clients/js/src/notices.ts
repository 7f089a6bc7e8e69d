/** Warnings about why a client waits. */

import { warn } from './errors.js';
import { backgroundTimeout } from './platform.js';

/** Shorter waits are normal, and get no warning. */
const DELAY_MS = 2_000;
const LOADING_DELAY_MS = 10_000;
const NO_WORKER = 'a device, because none is connected: add one with `cluster invite`, or run `cluster up`';

/** The fields of a job's status, or of its progress, that say why it waits. */
export interface Blocked {
  readonly waiting?: string | null;
  readonly loading?: unknown;
}

interface Reason {
  readonly waiters: Set<unknown>;
  readonly timer: ReturnType<typeof setTimeout>;
}

/** Shows each reason once while anything waits for it, and again if it returns. */
export class WaitNotices {
  /** The current reasons, by their text without numbers, so that a changing count of devices is no new reason. */
  readonly #reasons = new Map<string, Reason>();
  readonly #kinds = new Map<unknown, string>();

  /** Records the reason for which `waiter` is waiting now. */
  set(waiter: unknown, { waiting, loading }: Blocked): void {
    const kind = waiting?.replace(/\d+/g, '');
    if (kind === this.#kinds.get(waiter)) return;
    this.clear(waiter);
    if (kind === undefined) return;
    const text = `Waiting for ${waiting === 'no worker' ? NO_WORKER : String(waiting)}`;
    const reason = this.#reasons.get(kind) ?? {
      waiters: new Set(),
      timer: backgroundTimeout(loading ? LOADING_DELAY_MS : DELAY_MS, () => {
        warn(text);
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
