/** The lines that a job's shards have printed. */

import { ClusterError } from './errors.ts';
import type { Http } from './http.ts';
import { Backoff, sleep } from './waiting.ts';

/** A line of console output. It comes from an untrusted device, and may contain control characters. */
export interface LogLine {
  /** The line's number in the job's log, from 1. A gap means that lines were dropped. */
  readonly seq: number;
  /** The index of the shard or item that printed it. */
  readonly shard: number;
  /** The text, such as `[log] step 1`. */
  readonly line: string;
}

const MAX_PAUSE_MS = 2_000;

/** Yields each stored line once. With `hasEnded`, it also yields new lines until that is true. */
export async function* logsOf(
  http: Http,
  job: string,
  hasEnded: (() => Promise<boolean>) | undefined,
  signal: AbortSignal | undefined,
): AsyncGenerator<LogLine, void, undefined> {
  let after = 0;
  let follows = hasEnded !== undefined;
  let backoff = new Backoff(http.retryMs, MAX_PAUSE_MS);
  for (;;) {
    const path = `/api/jobs/${job}/logs?after=${String(after)}${follows ? '&follow=1' : ''}`;
    const response = { isComplete: false };
    const lines = async function* (): AsyncGenerator<string> {
      response.isComplete = yield* http.lines({ path, signal });
    };
    for await (const text of lines()) {
      const line = JSON.parse(text) as LogLine;
      after = line.seq;
      yield line;
    }
    if (follows) {
      // A followed response also ends when the server restarts, so a last request fetches the rest.
      follows = (await hasEnded?.()) === false;
      backoff = new Backoff(http.retryMs, MAX_PAUSE_MS);
      if (follows) await sleep(MAX_PAUSE_MS / 2, signal);
      continue;
    }
    if (response.isComplete) return;
    const pause = backoff.next();
    if (pause === null) throw new ClusterError(`The log of job ${job} keeps disconnecting`);
    await sleep(pause, signal);
  }
}
