/** Sessions, binary data and large results, with real devices. */

import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { test } from 'node:test';

import { Cluster } from '../src/index.ts';
import { first, until } from './calls-mock.ts';
import { api, real } from './real.ts';

/** Programs that add `args.mark` to a list in the executor, and return the list. */
const MARKING = {
  javascript: 'return (globalThis.marks = [...(globalThis.marks ?? []), args.mark])',
  python: 'import sys\ndef run(mark):\n    sys.marks = [*getattr(sys, "marks", []), mark]\n    return sys.marks',
};

for (const language of ['javascript', 'python'] as const) {
  void test(`a session keeps its globals, and no other job sees them: ${language}`, real, async (t) => {
    const session = randomUUID();
    const marks = (cluster: Cluster, mark: string): Promise<string[]> =>
      cluster.run<string[]>(MARKING[language], { language, args: { mark } }).result();
    const own = new Cluster({ session });
    await until(async () => (await marks(own, 'own')).length > 1);

    const name = `test-${session.slice(0, 8)}`;
    const { key } = await api<{ key: string }>('POST', 'keys', { name, role: 'submit' });
    t.after(() => api('DELETE', `keys/${name}`));
    assert.deepEqual(await marks(new Cluster({ key, session }), 'other key'), ['other key']);
    assert.deepEqual(await marks(new Cluster(), 'other session'), ['other session']);
    for (const mark of ['none', 'none again']) {
      const { jobId }: { jobId: string } = await api('POST', 'jobs/run', { code: MARKING[language], language, args: { mark } });
      assert.deepEqual(await own.job(jobId).result(), [mark]);
    }
    assert.deepEqual(new Set(await marks(own, 'own')), new Set(['own']));
  });
}

void test("a module's top level does not count towards timeoutMs", real, async () => {
  const program = 'await new Promise((resolve) => setTimeout(resolve, 3000)); export default () => 1';
  assert.equal(await new Cluster().run(program, { timeoutMs: 2000 }).result(), 1);
});

void test('calls do not fill the job list', real, async () => {
  const name = randomUUID();
  const cluster = new Cluster().with({ name });
  await cluster.submit((n: number) => n, 0);
  let sum = 0;
  for (let n = 1; n <= 30; n += 1) sum = await cluster.submit((a: number, b: number) => a + b, sum, n);
  assert.equal(sum, 465);
  await until(async () => (await api<{ jobs: unknown[] }>('GET', `jobs?q=${name}`)).jobs.length < 5);
});

void test('buffers of every size arrive and return unchanged', real, async () => {
  const buffers = [0, 100, 5000, 20_000, 300_000, 5 << 20].map((size) => new Uint8Array(randomBytes(size)));
  const cluster = new Cluster();
  const reverse = (bytes: Uint8Array): Uint8Array => bytes.slice().reverse();
  assert.deepEqual(await first(cluster.map(reverse, buffers)), buffers.map(reverse));
  const mixed = { buffers, text: 'ä'.repeat(1 << 20) };
  assert.deepEqual(await cluster.submit((value: object) => value, mixed), mixed);
  assert.deepEqual(await cluster.run('return new Uint8Array(5 << 20).fill(7)').result(), new Uint8Array(5 << 20).fill(7));
});

void test('a result beyond the limit fails with the name of the setting', real, async () => {
  await assert.rejects(new Cluster().submit(() => new Uint8Array(2 ** 28 + 1)), /ResultTooLarge: .*RESULT_MAX_BYTES/);
});

void test('results that are not read in time wait on the server', real, async () => {
  const name = randomUUID();
  const page = (n: number): Uint8Array => new Uint8Array(500_000).fill(n);
  const results = new Cluster().map(page, Array(80).keys(), { name });
  assert.deepEqual((await results.next()).value, page(0));
  await until(async () => (await api<{ jobs: unknown[] }>('GET', `jobs?status=unfinished&q=${name}`)).jobs.length === 0);
  let next = 1;
  for await (const bytes of results) assert.deepEqual(bytes, page(next++));
  assert.equal(next, 80);
});

void test('items beyond the size of one request keep their indices', real, async () => {
  const texts = Array.from({ length: 20 }, () => '€'.repeat(150_000));
  const results = await first(new Cluster().map((text: string, index) => text.length + index, texts));
  assert.deepEqual(results, texts.map((text, index) => text.length + index));
});

void test('generators give rows', real, async () => {
  const cluster = new Cluster();
  function* upTo(n: number): Generator<number> {
    for (let i = 0; i < n; i += 1) yield i;
  }
  async function* large(): AsyncGenerator<string> {
    for (const letter of 'ab') yield await Promise.resolve(letter.repeat(1 << 20));
  }
  const lists: number[][] = await first(cluster.map(upTo, [2, 0]));
  assert.deepEqual(lists, [[0, 1], []]);
  assert.deepEqual(await cluster.submit(large), ['a'.repeat(1 << 20), 'b'.repeat(1 << 20)]);
  assert.deepEqual(await cluster.run(large).result(), ['a'.repeat(1 << 20), 'b'.repeat(1 << 20)]);
  assert.deepEqual(await first(cluster.run(upTo, { items: [1] }).results()), [{ index: 0, value: [0], rows: [0] }]);
});

void test('a job that needs more memory than any device has says so', real, async (t) => {
  const job = await new Cluster().run('return 1', { requires: { memoryMb: 16_384 } });
  t.after(() => job.cancel());
  await until(async () => (await job.status()).waiting?.includes('too little memory') === true);
});
