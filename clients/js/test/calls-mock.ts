/** A stand-in for `POST /api/calls`, whose jobs have the results that a test writes. */

import type { ServerResponse } from 'node:http';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Cluster } from '../src/index.ts';
import { type Responder, type MockRequest, json, mock } from './mock.ts';

type Submitted = Readonly<Record<string, unknown>> & { readonly items: unknown[] };

interface Body {
  readonly job?: Submitted;
  readonly follow?: Record<string, number>;
  readonly release?: string[];
  readonly received?: Record<string, number>;
}

interface Broken {
  readonly cluster: Cluster;
  readonly address: string;
  readonly asked: MockRequest[];
  readonly requests: Body[];
  readonly jobs: Submitted[];
  readonly cancelled: string[];
}

/** Called for each job that a request submits or follows; `after` is its last `seq`. */
export type Results = (job: { id: string; items: unknown[]; after: number }, response: ServerResponse) => void;

/**
 * Starts a mock server. `other` gets every request first, and takes it over by responding or destroying the response.
 */
export async function broken(t: TestContext, results: Results, other?: Responder): Promise<Broken> {
  const state = { requests: [] as Body[], jobs: [] as Submitted[], cancelled: [] as string[] };
  const { address, asked } = await mock(t, (one, response) => {
    other?.(one, response);
    if (response.headersSent || response.destroyed) return;
    if (one.path !== '/api/calls') {
      if (one.path.endsWith('/cancel')) state.cancelled.push(String(one.path.split('/')[3]));
      json(response, { ok: true }, one.method === 'HEAD' ? 404 : 200);
      return;
    }
    const body = JSON.parse(one.body) as Body;
    const followed = Object.entries(body.follow ?? {});
    state.requests.push(body);
    if (body.job !== undefined) {
      const jobId = String(state.jobs.push(body.job) - 1);
      response.write(`${JSON.stringify({ jobId, accepted: true, note: body.job['name'] === 'noted' ? `Needs ${jobId} MB` : null })}\n`);
      followed.push([jobId, 0]);
    }
    for (const [id, after] of followed) results({ id, after, items: state.jobs[Number(id)]?.items ?? [] }, response);
    if (followed.length === 0) response.end();
  });
  return { ...state, cluster: new Cluster(address, { key: 'key' }), address, asked };
}

export const row = (jobId: string, index: number, value: unknown, more = {}): string =>
  `${JSON.stringify({ jobId, index, seq: index + 1, value, ...more })}\n`;

export const end = (jobId: string, status = 'done'): string => `\n${JSON.stringify({ jobId, end: { status } })}\n`;

/** Responds with each item as its own result. */
export const echo: Results = ({ id, items, after }, response) => {
  response.end(items.map((item, index) => row(id, index, item)).slice(after).join('') + end(id));
};

export async function first<T>(results: AsyncIterable<T>, count = Infinity): Promise<T[]> {
  const taken: T[] = [];
  for await (const result of results) if (taken.push(result) === count) break;
  return taken;
}

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(60_000);
  while (!(await condition())) await sleep(10, undefined, { signal });
}
