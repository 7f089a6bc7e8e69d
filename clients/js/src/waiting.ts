/** Waiting that can be given up. */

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

/** Why a signal was aborted, as an error. */
export function reasonOf(signal: AbortSignal | undefined): Error {
  const reason: unknown = signal?.reason;
  return reason instanceof Error ? reason : new DOMException(String(reason), 'AbortError');
}

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw reasonOf(signal);
}

/** A signal that is aborted with each of `signals`, or by hand. `release` ends the tie. */
export class Tie {
  readonly #controller = new AbortController();
  readonly #signals: readonly AbortSignal[];
  readonly #pass = (event: Event): void => {
    this.abort(reasonOf(event.target as AbortSignal));
  };

  constructor(...signals: readonly (AbortSignal | undefined)[]) {
    this.#signals = signals.filter((signal) => signal !== undefined);
    for (const signal of this.#signals) {
      if (signal.aborted) this.abort(reasonOf(signal));
      else signal.addEventListener('abort', this.#pass, { once: true });
    }
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#controller.abort(reason);
  }

  release(): void {
    for (const signal of this.#signals) signal.removeEventListener('abort', this.#pass);
  }
}

/** Exponential backoff. It gives up `limitMs` after the first failure, however long the first attempt took. */
export class Pauses {
  readonly #limitMs: number;
  #deadline: number | undefined;
  readonly #longestMs: number;
  #nextMs = 100;

  constructor(limitMs: number, longestMs = 10_000) {
    this.#limitMs = limitMs;
    this.#longestMs = longestMs;
  }

  /** `null` once it is too late. `leastMs` is what the other side asked for. */
  next(leastMs = 0): number | null {
    this.#deadline ??= Date.now() + this.#limitMs;
    // So that clients who lost the same server do not come back in the same instant.
    const pause = Math.max(this.#nextMs * (0.75 + Math.random() / 2), leastMs);
    this.#nextMs = Math.min(this.#nextMs * 2, this.#longestMs);
    return Date.now() + pause > this.#deadline ? null : pause;
  }
}
