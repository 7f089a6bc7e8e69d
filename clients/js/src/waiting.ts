/** Abortable waits, a semaphore, linked abort signals and backoff. */

/** Resolves after `ms`; rejects with the signal's reason as soon as that is aborted. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = (): void => {
      clearTimeout(timer);
      reject(reasonOf(signal));
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', stop);
      resolve();
    }, ms);
    if (signal?.aborted === true) stop();
    else signal?.addEventListener('abort', stop, { once: true });
  });
}

/** Returns a signal's abort reason as an `Error`. */
export function reasonOf(signal: AbortSignal | undefined): Error {
  const reason: unknown = signal?.reason;
  return reason instanceof Error ? reason : new DOMException(String(reason), 'AbortError');
}

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw reasonOf(signal);
}

/** Settles like `promise`, or rejects as soon as the signal is aborted. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = (): void => {
      reject(reasonOf(signal));
    };
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop);
    void promise.then(resolve, reject).finally(() => {
      signal.removeEventListener('abort', stop);
    });
  });
}

/** Limits the number of tasks that run at once. The others start in order of arrival. */
export class Semaphore {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(permits: number) {
    this.#free = permits;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.add(resolve));
    try {
      return await task();
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#free += 1;
      else if (this.#waiting.delete(next)) next();
    }
  }
}

const links = new WeakMap<AbortSignal, Set<LinkedAbort>>();

/** Returns the dependents of a signal. One listener serves them all, as Node warns of more than ten. */
function linksOf(signal: AbortSignal): Set<LinkedAbort> {
  const known = links.get(signal);
  if (known !== undefined) return known;
  const added = new Set<LinkedAbort>();
  links.set(signal, added);
  signal.addEventListener('abort', () => {
    for (const link of added) link.abort(reasonOf(signal));
  });
  return added;
}

/** An abort controller that also aborts when any of `signals` does. `release` detaches it from them. */
export class LinkedAbort {
  readonly #controller = new AbortController();
  readonly #signals: readonly AbortSignal[];

  constructor(...signals: readonly (AbortSignal | undefined)[]) {
    this.#signals = signals.filter((signal) => signal !== undefined);
    for (const signal of this.#signals) {
      if (signal.aborted) this.abort(reasonOf(signal));
      else linksOf(signal).add(this);
    }
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#controller.abort(reason);
  }

  release(): void {
    for (const signal of this.#signals) links.get(signal)?.delete(this);
  }
}

/** Exponential backoff. It gives up `limitMs` after the first failure, however long the first attempt took. */
export class Backoff {
  readonly #limitMs: number;
  #deadline: number | undefined;
  readonly #longestMs: number;
  #nextMs = 100;

  constructor(limitMs: number, longestMs = 10_000) {
    this.#limitMs = limitMs;
    this.#longestMs = longestMs;
  }

  /** Returns the next delay, or `null` after the deadline. `leastMs` is the server's `Retry-After`. */
  next(leastMs = 0): number | null {
    this.#deadline ??= Date.now() + this.#limitMs;
    // Jitter, so that clients that lost the same server do not all return at once.
    const pause = Math.max(this.#nextMs * (0.75 + Math.random() / 2), leastMs);
    this.#nextMs = Math.min(this.#nextMs * 2, this.#longestMs);
    return Date.now() + pause > this.#deadline ? null : pause;
  }
}
