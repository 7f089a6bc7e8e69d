/** Finished call jobs that the server may delete. They go with the next submission, or soon after, or at exit. */

import type { Http } from './http.js';
import { beforeExit } from './platform.js';

const DELAY_MS = 1_000;
const REQUEST_LIMIT_MS = 2_000;
const MAX_PER_REQUEST = 256;

export class Releases {
  readonly #http: Http;
  readonly #jobs: string[] = [];
  #unschedule: (() => void) | undefined;

  constructor(http: Http) {
    this.#http = http;
  }

  add(jobs: readonly string[]): void {
    this.#jobs.push(...jobs);
    if (this.#jobs.length > 0) this.#unschedule ??= beforeExit(DELAY_MS, () => void this.#flush());
  }

  /** Removes as many as one request takes. */
  take(): string[] {
    return this.#jobs.splice(0, MAX_PER_REQUEST);
  }

  async #flush(): Promise<void> {
    this.#unschedule?.();
    this.#unschedule = undefined;
    while (this.#jobs.length > 0) {
      const body = JSON.stringify({ release: this.take() });
      const request = { method: 'POST', path: '/api/calls', headers: { 'content-type': 'application/json' }, body } as const;
      // A failure only leaves jobs on the server, which is no reason to keep the program from ending.
      await this.#http.ask({ ...request, signal: AbortSignal.timeout(REQUEST_LIMIT_MS) }).catch(() => undefined);
    }
  }
}
