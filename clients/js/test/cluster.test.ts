import assert from 'node:assert/strict';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Cluster, RemoteError, RemoteStack } from '../src/index.ts';
import { api, real } from './real.ts';

async function all<T>(results: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const result of results) list.push(result);
  return list;
}

void test('map equals Array.prototype.map', real, async () => {
  const customers = Array.from({ length: 3000 }, (_, i) => ({ name: `Zoë ${String(i)}`, spent: i / 7 }));
  const score = ({ name, spent }: { name: string; spent: number }, index: number): object => ({ name, index, half: spent / 2 });
  assert.deepEqual(await all(new Cluster().map(score, customers)), customers.map(score));
});

void test('map accepts endless, asynchronous and empty iterables', real, async () => {
  function* naturals(): Generator<number> {
    for (let n = 0; ; n += 1) yield n;
  }
  const squares: number[] = [];
  for await (const square of new Cluster().map((n: number) => n * n, naturals())) {
    if (squares.push(square) === 1000) break;
  }
  assert.deepEqual(squares, Array.from({ length: 1000 }, (_, n) => n * n));
  async function* later(): AsyncGenerator<string> {
    for (const word of ['a', 'b', 'c']) {
      await sleep(100);
      yield word;
    }
  }
  assert.deepEqual(await all(new Cluster().map((word: string) => word.repeat(2), later())), ['aa', 'bb', 'cc']);
  assert.deepEqual(await all(new Cluster().map((n: number) => n, [])), []);
});

void test('uses and files reach the function, and values round-trip', real, async () => {
  const helper = (bytes: Uint8Array): number => bytes.reduce((sum, byte) => sum + byte, 0);
  const table = Array.from({ length: 20_000 }, (_, i) => i);
  const cluster = new Cluster().with({ uses: { helper, table }, files: { 'note.txt': new Blob(['hello']) } });
  const look = (bytes: Uint8Array, at: number, when: unknown): object => {
    const { files } = globalThis as unknown as { files: Record<string, { text(): string }> };
    return { sum: helper(bytes), found: table[at], when, note: files['note.txt']?.text(), back: bytes, nan: NaN };
  };
  const bytes = Uint8Array.of(1, 2, 255);
  assert.deepEqual(await cluster.submit(look, bytes, 19_999, new Date(0)), {
    sum: 258, found: 19_999, when: '1970-01-01T00:00:00.000Z', note: 'hello', back: bytes, nan: null,
  });
});

void test('arguments above the item limit are sent as files', real, async () => {
  const long = 'ä'.repeat(1 << 20);
  const length = (text: string): number => text.length;
  assert.equal(await new Cluster().submit(length, long), long.length);
  assert.deepEqual(await all(new Cluster().map(length, ['a', long])), [1, long.length]);
});

void test('errors come back as their own class, with the stack of the device as cause', real, async () => {
  const cluster = new Cluster();
  class OwnError extends Error {
    override readonly name = 'OwnError';
  }
  const calls = [
    cluster.submit((x: number) => { throw new RangeError(`no ${String(x)}`); }, 7),
    cluster.submit(() => (null as unknown as { x: number }).x),
    cluster.submit(() => OwnError.length),
    cluster.with({ uses: { OwnError } }).submit(() => { throw new OwnError('mine'); }),
  ];
  const errors = (await Promise.allSettled(calls)).map((it) => (it.status === 'rejected' ? (it.reason as Error) : null));
  const [range, type, reference, own] = errors;
  assert.ok(range instanceof RangeError && range.message === 'no 7');
  assert.ok(range.cause instanceof RemoteStack);
  assert.match(String(range.cause.stack), /^RangeError: no 7\n[^]*job\.js:1/);
  assert.ok(type instanceof TypeError);
  assert.ok(reference instanceof ReferenceError);
  assert.match(reference.message, /OwnError is not defined\. Functions are sent without.*uses: \{ OwnError \}/);
  assert.ok(own instanceof RemoteError && own.type === 'OwnError' && own.message === 'OwnError: mine');
});

void test('a program runs once, in shards, or for each item', real, async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'cluster-client-'));
  const file = join(directory.path, 'my count.js');
  await writeFile(file, 'const { offset, units } = __BRAIN__; return { hits: offset + units, samples: units };');
  await writeFile(join(directory.path, 'rows.csv'), 'zip;price\n01234;1,5\n04109;2,5\n');
  const cluster = new Cluster();

  assert.equal(await cluster.run('return args.n ** 2', { args: { n: 12 } }).result(), 144);
  const job = await cluster.run<{ hits: number; samples: number }>(file, {
    units: 100, unitsPerShard: 30, reducer: 'sum:hits,samples',
  });
  assert.deepEqual(await job.result(), { hits: 30 + 60 + 90 + 100, samples: 100 });
  const status = await job.status();
  assert.deepEqual([status.status, status.task.name, status.task.shards?.completed], ['done', 'my count.js', 4]);

  const rows = cluster.run('export default ({ zip, price }, { args }) => zip + price * args.by;', {
    items: join(directory.path, 'rows.csv'), args: { by: 2 },
  });
  assert.deepEqual(await rows.result(), ['012343', '041095']);
  const known = cluster.job<string[]>((await rows).id);
  assert.deepEqual(await all(known.results()), [{ index: 0, value: '012343' }, { index: 1, value: '041095' }]);

  const shards = cluster.run((_: never, { offset }: { offset: number }) => [offset], { units: 4, unitsPerShard: 2, reducer: 'collect' });
  assert.deepEqual(await shards.result(), [[0], [2]]);
});

void test('a grid is swept, and a job fails at its limit', real, async () => {
  const [cluster, grid] = [new Cluster(), { shape: ['1', 'a,b'], x: '0..0.3..0.1' }];
  const sweep = cluster.run('return { lift: item.shape.length + item.x, raw: Uint8Array.of(7) }', { grid, reducer: 'top:lift,1' });
  assert.deepEqual(await sweep.result(), [{ index: 7, item: { shape: 'a,b', x: 0.3 }, value: { lift: 3.3, raw: Uint8Array.of(7) } }]);
  await assert.rejects(cluster.run('throw new Error("typo")', { grid, maxFailures: 2 }).result(), /failed: Error: typo\n.*limit of 2/);
});

void test('an aggregate without failed items throws, unless they are skipped', real, async () => {
  const [cluster, options] = [new Cluster(), { items: [1, 2, 3], reducer: 'sum:n' }];
  const tens = 'if (item === 1) throw new Error("no reading"); return { n: 10 * item }';
  const expected = { message: /1 of 3 shards failed, such as shard 0 with .*no reading/, partial: { n: 50 } };
  await assert.rejects(cluster.run(tens, options).result(), expected);
  assert.deepEqual(await cluster.run(tens, { ...options, onShardError: 'skip' }).result(), { n: 50 });
});

void test('collected values keep their positions beside skipped shards', real, async (t) => {
  const warned = t.mock.method(console, 'warn', () => undefined);
  const even = 'if (index % 2) throw new Error("odd"); return 10 * index';
  const job = new Cluster().run<number[]>(even, { units: 4, unitsPerShard: 1, reducer: 'collect', onShardError: 'skip' });
  assert.deepEqual([...await job.result()], [0, undefined, 20, undefined]);
  assert.deepEqual((await all(job.results())).map((it) => it.index), [0, 2]);
  assert.equal(warned.mock.calls.filter((it) => String(it.arguments[0]).includes('leave out 2 shards')).length, 2);
});

void test('a sum that a number would round arrives as a string', real, async () => {
  const sum = new Cluster().run('return { n: item, x: 1 / 3 }', { items: [2 ** 53 - 1, 2], reducer: 'sum:n,x' });
  assert.deepEqual(await sum.result(), { n: '9007199254740993', x: 2 / 3 });
  const long = new Cluster().run('return { n: item ? 1e21 : 1 }', { items: [true, false], reducer: 'sum:n' });
  assert.deepEqual(await long.result(), { n: '1000000000000000000001' });
});

void test('the name of a file decides its format', real, async () => {
  const { sample } = await new Cluster().dataset(new File(['Smith, John\nMiller, Ann\n'], 'names.txt'));
  assert.deepEqual(sample, ['Smith, John', 'Miller, Ann']);
});

void test('a quorum job reports its checks', real, async () => {
  const options = { redundancy: 'quorum', timeoutMs: 60_000 } as const;
  const job = await new Cluster().run<number[]>('return item ** 2', { ...options, items: [1, 2, 3] });
  assert.deepEqual(await job.result(), [1, 4, 9]);
  const { checks } = await job.status();
  assert.deepEqual([checks?.checked, checks?.refuted, checks?.wrong?.expected], [3, 0, 0]);
  const careful = new Cluster().with({ redundancy: 'adaptive', checkRate: 0.5 });
  assert.deepEqual(await all(careful.map((n: number) => n + 1, [1, 2, 3])), [2, 3, 4]);
});

void test('args above the request limit are sent as a file', real, async () => {
  const args = { list: Array.from({ length: 9000 }, (_, i) => i), bytes: Uint8Array.of(9) };
  const script = 'return args.list.length + args.bytes[0]';
  assert.equal(await new Cluster().run(script, { args }).result(), 9009);
  const fn = (_: unknown, job: { args: typeof args }): number => job.args.list.length + Number(job.args.bytes[0]);
  assert.equal(await new Cluster().run(fn, { args }).result(), 9009);
  await assert.rejects(new Cluster().run('export default (item, { args }) => 1', { args }), /pass them as files/);
});

void test('programs above the request limit are sent as a file', real, async () => {
  const source = `/* ${'x'.repeat(50_000)} */ return 1`;
  assert.equal(await new Cluster().run(source).result(), 1);
});

void test('results() reports failed items, and result() throws the first error', real, async () => {
  const program = 'if (item === 2) throw new RangeError("two"); return item';
  const job = await new Cluster().run<number[]>(program, { items: [1, 2, 3] });
  const outcomes = await all(job.results());
  assert.deepEqual(outcomes.map(({ value, error }) => (error === undefined ? value : error.type)), [1, 'RangeError', 3]);
  await assert.rejects(job.result(), new RangeError('two'));
});

void test('a large dataset is uploaded in parts', real, async () => {
  const cluster = new Cluster();
  const items = function* (): Generator<object> {
    for (let i = 0; i < 100_000; i += 1) yield { i, text: 'a line of some length, so that it takes more than a piece '.repeat(2) };
  };
  const dataset = await cluster.dataset(items());
  assert.ok(dataset.bytes > 12 << 20 && dataset.items === 100_000);
  assert.equal((dataset.sample[1] as { i: number }).i, 1);
});

void test('jobs and calls can be cancelled, and waits aborted', real, async () => {
  const name = `given-up-${String(Date.now())}`;
  const cluster = new Cluster().with({ name });
  const forever = 'await new Promise(() => {})';
  const job = await cluster.run(forever);
  await assert.rejects(job.result({ signal: AbortSignal.timeout(300) }), { name: 'TimeoutError' });
  assert.notEqual((await job.status()).status, 'failed');
  await job.cancel();
  await assert.rejects(job.result(), /was cancelled/);
  await job.cancel();

  const call = cluster.submit(async () => new Promise(() => undefined));
  await sleep(500);
  call.cancel();
  await assert.rejects(call, { name: 'AbortError' });

  const signal = AbortSignal.timeout(1000);
  const results = cluster.map(async () => new Promise(() => undefined), [1], { signal });
  await assert.rejects(all(results), { name: 'TimeoutError' });
  assert.equal(await unfinished(name), 0);
});

/** Counts the unfinished jobs with this name. */
async function unfinished(name: string): Promise<number> {
  return (await api<{ jobs: unknown[] }>('GET', `jobs?status=unfinished&q=${name}`)).jobs.length;
}

void test('an unknown field, a wrong key and a missing file give clear errors', real, async () => {
  const options = { unitPerShard: 1 } as object;
  await assert.rejects(new Cluster().run('return 1', options), /no field 'unitPerShard'; did you mean 'unitsPerShard'/);
  await assert.rejects(new Cluster({ key: 'wrong' }).run('return 1'), /Set CLIENT_API_KEY/);
  await assert.rejects(new Cluster().run('nothing.js'), /Cannot read the file nothing\.js/);
});
