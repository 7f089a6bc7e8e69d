/** The results of a job's items or shards, as a stream. */

import { BadResultError, Downloads } from './downloads.ts';
import { ClusterError, type ItemError } from './errors.ts';
import type { Http } from './http.ts';
import { decode } from './values.ts';
import { Backoff, sleep } from './waiting.ts';

/** The value or error of an item or shard. For a generator, `value` and `rows` both have the yielded values. */
export type Outcome<Value> =
  | { readonly index: number; readonly value: Value; readonly rows?: readonly unknown[]; readonly error?: undefined }
  | { readonly index: number; readonly error: ItemError; readonly value?: undefined; readonly rows?: undefined };

/** The order of results: `index` is that of the items, and `done` that of completion. */
export type Order = 'index' | 'done';

/** The last line of a result stream: the job's final status and counts. */
export interface End {
  readonly status: 'done' | 'failed' | 'cancelled';
  readonly items: number;
  readonly failed: number;
}

/** A result as the server sends it. */
export interface Row {
  readonly index?: number;
  readonly seq?: number;
  readonly value?: unknown;
  readonly rows?: unknown;
  readonly error?: ItemError;
  /** The buffers that `{"$bytes": INDEX}` refers to. */
  readonly buffers?: readonly Uint8Array[];
  /** The row's approximate size in bytes. */
  readonly size?: number;
  /** Whether the row may refer to stored files. */
  readonly hasFiles?: boolean;
}

/** The fields that the server writes before and after a device's value. */
const HEAD = /^\{"index":\d+(?:,"seq":\d+)?/;
const TAIL = /(?:,"buffers":\[[\d,]*\])?,"jobId":"[^"]*"\}\s*$/;

/** Parses a line of a result stream. An unreadable value becomes the error of its item. */
export function parseLine(text: string): Row {
  try {
    return Object.assign(decode(text) as Row, { size: text.length, hasFiles: text.includes('"$file"') });
  } catch (cause) {
    const head = HEAD.exec(text)?.[0];
    if (head === undefined) throw new ClusterError('The results are not from a cluster server: check its address', { cause });
    const error: ItemError = { type: 'InvalidResult', message: 'the result is not valid JSON' };
    return { ...(JSON.parse(head + (TAIL.exec(text)?.[0] ?? '}')) as Row), error };
  }
}

/** Completes a row with its buffers and files. A file that is missing or wrong fails only this item. */
export async function outcomeOf<Value>(
  http: Http,
  row: Row,
  signal?: AbortSignal,
  downloads = new Downloads(http, row.buffers ?? [], signal),
): Promise<Outcome<Value>> {
  const { index = 0, error } = row;
  if (error !== undefined) return { index, error };
  try {
    const value = await downloads.complete(row.rows ?? row.value);
    const yielded = (value as { $rows?: unknown } | null | undefined)?.$rows;
    const rows = row.rows === undefined ? yielded : (yielded ?? value);
    return Array.isArray(rows) ? { index, value: rows as Value, rows } : { index, value: value as Value };
  } catch (thrown) {
    if (!(thrown instanceof BadResultError)) throw thrown;
    return { index, error: { type: 'InvalidResult', message: thrown.message } };
  }
}

const HEALTHY_STREAM_MS = 20_000;

/**
 * Follows the results of a job until it has ended, over as many connections as that takes. `skipped` is the number of
 * results to leave out.
 */
export async function* follow(
  http: Http,
  job: string,
  order: Order,
  skipped: number,
  signal?: AbortSignal,
): AsyncGenerator<Row, End | undefined, undefined> {
  let cursor = `${order === 'done' ? 'order=done&after' : 'from'}=${String(skipped)}`;
  let backoff = new Backoff(http.retryMs);
  for (;;) {
    let isMoving = false;
    const openedAt = Date.now();
    const path = `/api/jobs/${job}/results?follow=1&${cursor}`;
    for await (const text of http.lines({ path, signal })) {
      const line = parseLine(text) as Row & { readonly end?: End };
      if (line.end !== undefined) return line.end;
      const { index = 0, seq } = line;
      cursor = seq === undefined ? `from=${String(index + 1)}` : `order=done&after=${String(seq)}`;
      isMoving = true;
      yield line;
    }
    // A proxy may cut the stream of a job that has no results for a long time.
    if (isMoving || Date.now() - openedAt > HEALTHY_STREAM_MS) backoff = new Backoff(http.retryMs);
    const pause = backoff.next();
    if (pause === null) throw new ClusterError(`The result stream of job ${job} keeps disconnecting`);
    await sleep(pause, signal);
  }
}
