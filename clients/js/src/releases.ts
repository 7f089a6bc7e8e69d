/**
 * Call jobs that the server may delete, and results that it may free. They go with the next submission, or soon after,
 * or at exit.
 */

import type { Http } from './http.ts';
import { backgroundTimeout, beforeExit } from './platform.ts';

const DELAY_MS = 1_000;
const REQUEST_LIMIT_MS = 2_000;
const MAX_PER_REQUEST = 256;
/** With this many bytes to free, the request goes out at once: devices may be waiting for the space. */
export const URGENT_BYTES = 4 << 20;

/** Fields of `POST /api/calls`. */
export interface Freed {
  readonly release: readonly string[];
  readonly received?: Readonly<Record<string, number>>;
}

export class Releases {
  readonly #http: Http;
  readonly #hasRunningJobs: () => boolean;
  readonly #jobs: string[] = [];
  readonly #received = new Map<string, number>();
  #bytes = 0;
  #isFlushing = false;
  #unschedule: (() => void) | undefined;

  constructor(http: Http, hasRunningJobs: () => boolean) {
    this.#http = http;
    this.#hasRunningJobs = hasRunningJobs;
  }

  /** Queues jobs and results to free. `bytes` estimates the storage that this frees. */
  add(freed: Freed, bytes = 0): void {
    this.#keep(freed);
    this.#bytes += bytes;
    if (this.#bytes >= URGENT_BYTES) void this.#flush();
    else if (!this.#isEmpty()) this.#unschedule ??= beforeExit(DELAY_MS, () => void this.#flush());
  }

  /** Removes as many queued entries as fit into one request. */
  take(): Freed {
    const release = this.#jobs.splice(0, MAX_PER_REQUEST);
    const received = Array.from(this.#received).slice(0, MAX_PER_REQUEST);
    for (const [job] of received) this.#received.delete(job);
    this.#bytes = 0;
    return { release, received: Object.fromEntries(received) };
  }

  #keep({ release, received = {} }: Freed): void {
    for (const [job, seq] of Object.entries(received)) this.#received.set(job, Math.max(seq, this.#received.get(job) ?? 0));
    for (const job of release) this.#received.delete(job);
    this.#jobs.push(...release);
  }

  #isEmpty(): boolean {
    return this.#jobs.length + this.#received.size === 0;
  }

  async #flush(): Promise<void> {
    this.#unschedule?.();
    this.#unschedule = undefined;
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    while (!this.#isEmpty() && (await this.#send(this.take())));
    this.#isFlushing = false;
  }

  /** Sends a release request. On failure, queues the entries again and returns false. */
  async #send(freed: Freed): Promise<boolean> {
    const request = { method: 'POST', path: '/api/calls', headers: { 'content-type': 'application/json' }, isQuiet: true } as const;
    try {
      await this.#http.request({ ...request, body: JSON.stringify(freed), signal: AbortSignal.timeout(REQUEST_LIMIT_MS) });
      return true;
    } catch {
      this.#keep(freed);
      // Running jobs may need the space. Otherwise this is no reason to keep the program from ending.
      if (this.#hasRunningJobs()) backgroundTimeout(DELAY_MS, () => void this.#flush());
      return false;
    }
  }
}
