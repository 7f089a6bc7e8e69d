/** What comes out of a job's items or shards, as it comes. */

import { ClusterError, type ItemError } from './errors.js';
import type { Http } from './http.js';
import { decode } from './values.js';
import { Pauses, sleep } from './waiting.js';

/** What an item or a shard came to. */
export type Outcome<Value> =
  | { readonly index: number; readonly value: Value; readonly error?: undefined }
  | { readonly index: number; readonly error: ItemError; readonly value?: undefined };

/** `index`: in the order of the items. `done`: each as soon as it is there. */
export type Order = 'index' | 'done';

/** How a job ended. */
export interface End {
  readonly status: 'done' | 'failed' | 'cancelled';
  readonly items: number;
  readonly failed: number;
}

interface Line {
  readonly index?: number;
  readonly seq?: number;
  readonly value?: unknown;
  readonly error?: ItemError;
  readonly end?: End;
}

/** A server that starts anew tells again after a while; one that never does has lost its store. */
const SILENT_LIMIT_MS = 5 * 60_000;

/** Follows the results of a job until it has ended, over as many connections as that takes. */
export async function* follow<Value>(
  http: Http,
  job: string,
  order: Order,
  signal?: AbortSignal,
): AsyncGenerator<Outcome<Value>, End, undefined> {
  let place = order === 'done' ? 'order=done&after=0' : 'from=0';
  let pauses = new Pauses(SILENT_LIMIT_MS);
  for (;;) {
    let isMoving = false;
    const path = `/api/jobs/${job}/results?follow=1&${place}`;
    for await (const text of http.lines({ path, signal })) {
      const line = decode(text) as Line;
      if (line.end !== undefined) return line.end;
      const { index = 0, seq, error } = line;
      place = seq === undefined ? `from=${String(index + 1)}` : `order=done&after=${String(seq)}`;
      isMoving = true;
      yield error === undefined ? { index, value: line.value as Value } : { index, error };
    }
    if (isMoving) pauses = new Pauses(SILENT_LIMIT_MS);
    const pause = pauses.next();
    if (pause === null) throw new ClusterError(`The result stream of job ${job} keeps disconnecting`);
    await sleep(pause, signal);
  }
}
