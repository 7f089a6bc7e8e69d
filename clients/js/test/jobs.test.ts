import assert from 'node:assert/strict';
import { test } from 'node:test';

import { type Call, Cluster, type ClusterError } from '../src/index.ts';
import { broken, echo, end, first, row, until } from './calls-mock.ts';

void test('a cut stream resumes without repeating results', async (t) => {
  const { cluster, requests } = await broken(t, ({ id, items, after }, response) => {
    response.write(`${row(id, after, items[after])}{"index":${String(after + 1)},"val`, () => response.destroy());
  });
  const results = await first(cluster.map((x: number) => x, [5, 6, 7]), 9);
  assert.deepEqual(results, [5, 6, 7]);
  assert.deepEqual(requests.slice(0, 3).map(({ follow }) => follow), [{}, { 0: 1 }, { 0: 2 }]);
});

void test('endless items are read lazily, and leaving the loop cancels the jobs ahead', async (t) => {
  const { cluster, cancelled, jobs } = await broken(t, ({ id, items }, response) => {
    if (id === '0') response.write([0, 1, 2].map((index) => row(id, index, items[index])).join(''));
  });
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
  assert.equal(cancelled.length, jobs.length);
});

void test('an item does not wait for others while no job runs', async (t) => {
  const { cluster, jobs } = await broken(t, echo);
  let resume = (): void => undefined;
  async function* slowly(): AsyncGenerator<number> {
    for (let n = 0; ; n += 1) {
      const resumed = new Promise<void>((resolve) => (resume = resolve));
      yield n;
      await resumed;
    }
  }
  // Disables the timers with which a chunk waits for more items.
  const { setTimeout: real } = globalThis;
  t.mock.method(globalThis, 'setTimeout', (task: () => void, ms: number) => real(task, ms === 200 || ms === 800 ? 600_000 : ms));
  for await (const n of cluster.map((x: number) => x, slowly())) {
    if (n === 1) break;
    resume();
  }
  assert.deepEqual(jobs.map(({ items }) => items), [[0], [1]]);
});

void test('ReferenceError and Timeout get advice', async (t) => {
  const errors = [
    ['ReferenceError', 'rate is not defined', /name what they use, like \{ uses: \{ rate \} \}$/],
    ['ReferenceError', 'fetch is not defined', /\. Devices have no fetch: use it here/],
    ['ReferenceError', 'require is not defined', /\. Devices have no require: use it here/],
    ['Timeout', 'Execution timeout exceeded', /exceeded: raise timeoutMs, or give each run less to do$/],
  ] as const;
  for (const [type, message, words] of errors) {
    const { cluster } = await broken(t, ({ id }, response) => {
      response.end(`${JSON.stringify({ jobId: id, index: 0, seq: 1, error: { type, message } })}\n${end(id)}`);
    });
    await assert.rejects(first(cluster.map((x: number) => x, [1]), 1), { message: words });
  }
});

void test('an error of the input iterator is thrown after the earlier results', async (t) => {
  const { cluster } = await broken(t, echo);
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

void test('a job cancelled elsewhere rejects map and submit', async (t) => {
  const { cluster } = await broken(t, ({ id }, response) => response.end(end(id, 'cancelled')));
  const cancelled = (error: ClusterError): boolean => /^Job \d was cancelled$/.test(error.message);
  await assert.rejects(first(cluster.map((x: number) => x, [1]), 1), cancelled);
  await assert.rejects(cluster.submit((x: number) => x, 1), cancelled);
});

void test('calls share a job, and each settles when its result arrives', async (t) => {
  const { cluster, jobs, cancelled } = await broken(t, (_, response) => {
    response.write(`{"jobId":"0","index":1,"seq":1,"value":"second"}\n`);
    response.write(`{"jobId":"0","index":2,"seq":2,"error":{"type":"RangeError","message":"third","stack":"f@job.js:1:2"}}\n`);
  });
  // Three function objects with the same source, which share a batch.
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
  await until(() => cancelled.length > 0);
  assert.deepEqual(cancelled, ['0']);
  assert.equal(jobs.length, 1);
});

void test('a call that is cancelled at once is never sent', async (t) => {
  const { cluster, asked } = await broken(t, echo);
  const call = cluster.submit((x: number) => x, 1);
  call.cancel();
  await assert.rejects(call, { name: 'AbortError' });
  await new Promise((resolve) => setTimeout(resolve, 100));
  assert.deepEqual(asked, []);
});

void test('arguments are copied at submission', async (t) => {
  const { cluster } = await broken(t, echo);
  const list = [1];
  const call = cluster.submit((x: number[]) => x, list);
  list.push(2);
  assert.deepEqual(await call, [[1]]);
});

void test('options of a call override those of its client', async (t) => {
  const { cluster, jobs } = await broken(t, echo);
  const careful = cluster.with({ redundancy: 'quorum', quorum: 3 });
  await careful.submit((x: number) => x, 1);
  await first(careful.map((x: number) => x, [1], { quorum: 4 }), 1);
  await first(careful.map((x: number) => x, [1], { redundancy: 'none' }), 1);
  const rules = jobs.map(({ redundancy, quorum }) => [redundancy, quorum]);
  assert.deepEqual(rules, [['quorum', 3], ['quorum', 4], ['none', undefined]]);
});

void test('a missing key gives an error that names CLIENT_API_KEY', () => {
  const { CLIENT_API_KEY: key } = process.env;
  delete process.env['CLIENT_API_KEY'];
  try {
    assert.throws(() => new Cluster('http://127.0.0.1:1'), /set CLIENT_API_KEY to the API key/);
  } finally {
    if (key !== undefined) process.env['CLIENT_API_KEY'] = key;
  }
});
