import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { type TestContext, test } from 'node:test';

import { type Call, Cluster, type ClusterError } from '../src/index.js';
import { type Asked, json, mock } from './mock.js';

interface Broken {
  readonly cluster: Cluster;
  readonly asked: Asked[];
  readonly cancelled: string[];
}

type Results = (items: unknown[], asked: Asked, response: ServerResponse, job: string) => void;

/** A server whose jobs have the results that a test writes. */
async function broken(t: TestContext, results: Results): Promise<Broken> {
  const datasets: unknown[][] = [];
  const jobs: unknown[][] = [];
  const cancelled: string[] = [];
  const { address, asked } = await mock(t, (one, response) => {
    const [, , resource, job = '', what] = one.path.split('/');
    if (resource === 'datasets') {
      const items = one.body.split('\n').map((line) => JSON.parse(line) as unknown);
      json(response, { dataset: String(datasets.push(items) - 1) }, 201);
    } else if (job === 'run') {
      const { items, args } = JSON.parse(one.body) as { items?: number; args: { items: unknown[] } };
      const list = items === undefined ? args.items : datasets[items];
      json(response, { jobId: String(jobs.push(list ?? []) - 1) }, 201);
    } else if (what === 'cancel') {
      cancelled.push(job);
      json(response, { ok: true });
    } else {
      results(jobs[Number(job)] ?? [], one, response, job);
    }
  });
  return { cluster: new Cluster(address, { key: 'key' }), asked, cancelled };
}

const line = (index: number, value: unknown): string => `${JSON.stringify({ index, value })}\n`;
const end = (status: string, items = 0): string => `\n${JSON.stringify({ end: { status, items, failed: 0 } })}\n`;

const whole: Results = (items, { query }, response) => {
  const from = Number(query.get('from'));
  response.end(items.slice(from).map((item, i) => line(from + i, item)).join('') + end('done'));
};

async function first<T>(results: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const result of results) if (taken.push(result) === count) break;
  return taken;
}

void test('a stream that is cut goes on, and each result comes once', async (t) => {
  const { cluster, asked } = await broken(t, (items, { query }, response) => {
    const from = Number(query.get('from'));
    if (from >= items.length) return response.end(end('done'));
    response.write(`${line(from, items[from])}{"index":${String(from + 1)},"val`);
    setTimeout(() => response.destroy(), 20);
  });
  const results = await first(cluster.map((x: number) => x, [5, 6, 7]), 9);
  assert.deepEqual(results, [5, 6, 7]);
  const followed = asked.filter(({ path }) => path.endsWith('/results')).map(({ query }) => query.get('from'));
  assert.deepEqual(followed, ['0', '1', '2', '3']);
});

void test('items without end are taken as they are needed, and who leaves cancels what is ahead', async (t) => {
  const { cluster, cancelled, asked } = await broken(t, whole);
  let made = 0;
  let isClosed = false;
  function* numbers(): Generator<number> {
    try {
      for (;;) yield (made += 1);
    } finally {
      isClosed = true;
    }
  }
  assert.deepEqual(await first(cluster.map((x: number) => x, numbers()), 3), [1, 2, 3]);
  assert.ok(isClosed);
  assert.ok(made <= 1000 + 4000 + 16_000, String(made));
  const submitted = asked.filter(({ path }) => path === '/api/jobs/run').length;
  assert.equal(cancelled.length, submitted);
});

void test('items that come slowly do not wait for others', async (t) => {
  const { cluster } = await broken(t, whole);
  async function* slowly(): AsyncGenerator<number> {
    yield 1;
    await new Promise((resolve) => setTimeout(resolve, 60_000).unref());
    yield 2;
  }
  const began = Date.now();
  assert.deepEqual(await first(cluster.map((x: number) => x, slowly()), 1), [1]);
  assert.ok(Date.now() - began < 3000);
});

void test('errors that another call would avoid say how', async (t) => {
  const errors = [
    ['ReferenceError', 'rate is not defined', /name what they use, like \{ uses: \{ rate \} \}$/],
    ['ReferenceError', 'fetch is not defined', /\. Devices have no fetch: use it here/],
    ['ReferenceError', 'require is not defined', /\. Devices have no require: use it here/],
    ['Timeout', 'Execution timeout exceeded', /exceeded: raise timeoutMs, or give each run less to do$/],
  ] as const;
  for (const [type, message, words] of errors) {
    const { cluster } = await broken(t, (_, __, response) => {
      response.end(`${JSON.stringify({ index: 0, error: { type, message } })}\n${end('done', 1)}`);
    });
    await assert.rejects(first(cluster.map((x: number) => x, [1]), 1), { message: words });
  }
});

void test('an error of the items comes after the results before it', async (t) => {
  const { cluster } = await broken(t, whole);
  function* numbers(): Generator<number> {
    for (let i = 0; i < 1500; i += 1) yield i;
    throw new RangeError('no more');
  }
  const results: number[] = [];
  await assert.rejects(async () => {
    for await (const result of cluster.map((x: number) => x, numbers())) results.push(result);
  }, new RangeError('no more'));
  assert.equal(results.length, 1500);
});

void test('a job that somebody cancels ends the wait', async (t) => {
  const { cluster } = await broken(t, (_, __, response) => response.end(end('cancelled')));
  const cancelled = (error: ClusterError): boolean => /^Job \d was cancelled$/.test(error.message);
  await assert.rejects(first(cluster.map((x: number) => x, [1]), 1), cancelled);
  await assert.rejects(cluster.submit((x: number) => x, 1), cancelled);
});

void test('calls travel together, and each is settled as soon as its result is there', async (t) => {
  const { cluster, asked, cancelled } = await broken(t, (_, __, response) => {
    response.write(`{"index":1,"seq":1,"value":"second"}\n`);
    response.write(`{"index":2,"seq":2,"error":{"type":"RangeError","message":"third","stack":"f@job.js:1:2"}}\n`);
  });
  // Three functions, but what travels is the same.
  const submit = (x: number): Call<number> => cluster.submit((y: number) => y, x);
  const calls = [submit(1), submit(2), submit(3)] as const;
  assert.equal(await calls[1], 'second');
  await assert.rejects(calls[2], (error: Error) => {
    assert.ok(error instanceof RangeError);
    assert.equal(error.message, 'third');
    assert.match(String((error.cause as Error).stack), /^RangeError: third\nf@job.js:1:2$/);
    return true;
  });
  assert.deepEqual(cancelled, []);
  calls[0].cancel();
  await assert.rejects(calls[0], { name: 'AbortError' });
  const until = Date.now() + 5000;
  while (cancelled.length === 0 && Date.now() < until) await new Promise((resolve) => setTimeout(resolve, 10));
  assert.deepEqual(cancelled, ['0']);
  assert.equal(asked.filter(({ path }) => path === '/api/jobs/run').length, 1);
});

void test('a call that is cancelled at once is never sent', async (t) => {
  const { cluster, asked } = await broken(t, whole);
  const call = cluster.submit((x: number) => x, 1);
  call.cancel();
  await assert.rejects(call, { name: 'AbortError' });
  await new Promise((resolve) => setTimeout(resolve, 100));
  assert.deepEqual(asked, []);
});

void test('arguments are those of the moment of the call', async (t) => {
  const { cluster } = await broken(t, whole);
  const list = [1];
  const call = cluster.submit((x: number[]) => x, list);
  list.push(2);
  assert.deepEqual(await call, [[1]]);
});

void test('how jobs run is said once, or of each', async (t) => {
  const { cluster, asked } = await broken(t, whole);
  const careful = cluster.with({ redundancy: 'quorum', quorum: 3 });
  await careful.submit((x: number) => x, 1);
  await first(careful.map((x: number) => x, [1], { quorum: 4 }), 1);
  await first(careful.map((x: number) => x, [1], { redundancy: 'none' }), 1);
  const rules = asked.filter(({ path }) => path === '/api/jobs/run').map(({ body }) => {
    const { redundancy, quorum } = JSON.parse(body) as { redundancy?: string; quorum?: number };
    return [redundancy, quorum];
  });
  assert.deepEqual(rules, [['quorum', 3], ['quorum', 4], ['none', undefined]]);
});

void test('who has no key is told where to get one', () => {
  const { CLIENT_API_KEY: key } = process.env;
  delete process.env['CLIENT_API_KEY'];
  try {
    assert.throws(() => new Cluster('http://127.0.0.1:1'), /set CLIENT_API_KEY to the API key/);
  } finally {
    if (key !== undefined) process.env['CLIENT_API_KEY'] = key;
  }
});
