/** Logs, progress, checkpoints and requirements. */

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Cluster, type RunningJob } from '../src/index.ts';
import { json, mock } from './mock.ts';
import { real } from './real.ts';

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list: Item[] = [];
  for await (const item of items) list.push(item);
  return list;
}

const line = (seq: number): string => `${JSON.stringify({ seq, shard: 0, line: 'x' })}\n`;

void test('a log has each line once, across responses that end early or break', async (t) => {
  const server = await mock(t, ({ path, query }, response) => {
    if (!path.endsWith('/logs')) json(response, { status: server.asked.length < 3 ? 'running' : 'done' });
    else if (query.has('follow')) response.end(`\n${line(Number(query.get('after')) + 1)}`);
    else if (query.get('after') === '2') response.write(`${line(3)}{"seq":`, () => response.destroy());
    else response.end(line(9));
  });
  const job = new Cluster(server.address, { key: 'key' }).job('a');
  assert.deepEqual((await all(job.logs({ follow: true }))).map(({ seq }) => seq), [1, 2, 3, 9]);
  assert.deepEqual(await all(job.logs()), [{ seq: 9, shard: 0, line: 'x' }]);
});

void test('a mapped function gets job only for a third parameter without a default', real, async () => {
  const cluster = new Cluster();
  const long = (n: number, index: number, job: RunningJob<number>): number => {
    job.progress(0.5);
    job.checkpoint(n);
    return (job.restored ?? n) + index;
  };
  assert.deepEqual(await all(cluster.map(long, [5, 7])), [5, 8]);
  const short = (n: number, index: number, other: unknown = 'default'): unknown[] => [n, index, other];
  assert.deepEqual(await all(cluster.map(short, [5])), [[5, 0, 'default']]);
});

void test('progress and output arrive while a call with large args runs', real, async (t) => {
  const endless = (_: unknown, job: RunningJob & { args: string }): Promise<never> => {
    job.progress(0.5);
    console.log(job.args.length, job.restored);
    return new Promise(() => undefined);
  };
  const job = await new Cluster().run(endless, { args: 'x'.repeat(20_000), requires: { features: ['simd'] } });
  t.after(() => job.cancel());
  for await (const first of job.logs({ follow: true })) {
    assert.deepEqual(first, { seq: 1, shard: 0, line: '[log] 20000 undefined' });
    break;
  }
  let status = await job.status();
  while (status.status === 'running' && status.progress === undefined) {
    await new Promise((resolve) => setTimeout(resolve, 100));
    status = await job.status();
  }
  assert.equal(status.progress?.toFixed(2), '0.50');
});
