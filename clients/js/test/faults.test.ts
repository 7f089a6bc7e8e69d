import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { type TestContext, test } from 'node:test';

import type { ClusterError } from '../src/errors.ts';
import { Http } from '../src/http.ts';
import { WaitNotices } from '../src/notices.ts';
import { broken, echo, end, first, row, until } from './calls-mock.ts';
import { json } from './mock.ts';

const same = <T>(value: T): T => value;
const sha256 = (content: string): string => createHash('sha256').update(content).digest('hex');

void test('a rejected argument fails only its own call', async (t) => {
  const { cluster } = await broken(t, ({ id, items }, response) => {
    echo({ id, items: items.map(() => 'done'), after: 0 }, response);
  }, ({ method, body }, response) => {
    if (method === 'PUT' && body.length > 30_000) json(response, { error: 'Too large.' }, 413);
  });
  const calls = [1, 20_000, 40_000, 2].map((size) => cluster.submit(same, new Uint8Array(size)));
  const outcomes = await Promise.all(calls.map((call) => call.catch((error: unknown) => (error as ClusterError).status)));
  assert.deepEqual(outcomes, ['done', 'done', 413, 'done']);
});

void test('calls wait for a full quota, but fail if an argument can never fit', async (t) => {
  const full = new Set(['PUT', 'POST']);
  const { cluster } = await broken(t, ({ id, items }, response) => {
    echo({ id, items: items.map(() => 'done'), after: 0 }, response);
  }, ({ method, body }, response) => {
    if (method === 'PUT' && body.length > 30_000) json(response, { error: 'Larger than the quota.' }, 507);
    else if (full.delete(method)) json(response, { error: 'The quota is full.' }, 507, { 'retry-after': '0' });
  });
  assert.equal(await cluster.submit(same, new Uint8Array(20_000)), 'done');
  assert.equal(full.size, 0);
  await assert.rejects(cluster.submit(same, new Uint8Array(40_000)), { status: 507 });
});

void test('an invalid certificate is not retried', async (t) => {
  const cause = Object.assign(new Error('certificate has expired'), { code: 'CERT_HAS_EXPIRED' });
  const fetched = t.mock.method(globalThis, 'fetch', () => Promise.reject(new TypeError('fetch failed', { cause })));
  await assert.rejects(new Http('https://127.0.0.1:1', 'key').request({ path: '/' }), /has expired.*NODE_EXTRA_CA_CERTS/);
  assert.equal(fetched.mock.callCount(), 1);
});

void test('an unreadable line fails only its own call', async (t) => {
  const { cluster } = await broken(t, ({ id }, response) => {
    response.end(`{"index":0,"seq":1,"value":[1,,"buffers":[2],"jobId":"${id}"}\n{\n${row(id, 1, 'fine')}${end(id)}`);
  });
  const [bad, good] = await Promise.all([0, 1].map((n) => cluster.submit(same, n).catch(String)));
  assert.match(String(bad), /InvalidResult: the result is not valid JSON/);
  assert.equal(good, 'fine');
});

void test('each reason for waiting is shown once, and again when it returns', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const warn = t.mock.method(console, 'warn', () => undefined);
  const notices = new WaitNotices();
  for (const waiting of ['2 devices', '3 devices', 'space', null, 'space', '2 devices']) {
    for (const job of ['a', 'b']) {
      if (waiting === null) notices.clear(job);
      else notices.setOwn(job, waiting);
    }
    t.mock.timers.tick(2_000);
  }
  notices.setOwn('a', 'a moment');
  notices.clear('a');
  t.mock.timers.tick(2_000);
  const expected = ['2 devices', 'space', 'space', '2 devices'].map((it) => [`cluster-client: Waiting for ${it}`]);
  assert.deepEqual(warn.mock.calls.map((call) => call.arguments), expected);
});

void test('the condition decides what a warning says, and when a reason is new', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const warn = t.mock.method(console, 'warn', () => undefined);
  const notices = new WaitNotices();
  for (const [condition, waiting] of [
    [{ waitsFor: 'slot' }, null],
    [{ waitsFor: 'device' }, 'reworded'],
    [{ waitsFor: 'other-keys' }, 'a slot soon'],
    [{ waitsFor: 'other-keys' }, 'a slot later'],
    [{ waitsFor: 'loading', loadAbandoned: true }, '1 device to load'],
    [{ stalled: true }, null],
  ] as const) {
    notices.set('a', { condition: { working: false, ...condition }, waiting });
    t.mock.timers.tick(2_000);
  }
  const warnings = warn.mock.calls.map((call) => String(call.arguments[0]));
  assert.match(warnings.join('\n'), /^.*none is connected.*\n.*a slot soon\n.*has given up.*\n.*endless loop.*$/);
});

void test('waiting calls and jobs log the reason', async (t) => {
  const warnings: string[] = [];
  t.mock.method(console, 'warn', (text: string) => warnings.push(text));
  const { cluster } = await broken(t, ({ id }, response) => {
    response.write(`${JSON.stringify({ jobId: id, progress: { condition: { waitsFor: 'device' } } })}\n`);
  }, ({ path }, response) => {
    if (path === '/api/jobs/j') json(response, { status: 'running', condition: { waitsFor: 'resume' } });
  });
  const stop = new AbortController();
  const waits = Promise.allSettled([cluster.with({ signal: stop.signal }).submit(same, 1), cluster.job('j').result(stop)]);
  await until(() => warnings.length === 2);
  stop.abort();
  await waits;
  assert.match(warnings.join(), /none is connected: add one.*it is paused/);
});

void test('a file that a result names many times is downloaded once, and its copies are bounded', async (t) => {
  const content = 'x'.repeat(1 << 20);
  const file = { $file: sha256(content) };
  const results = [[file, file], Array(2_000).fill(file), JSON.parse(`{"__proto__":${JSON.stringify(file)}}`) as unknown];
  const { cluster, asked } = await broken(t, ({ id }, response) => {
    echo({ id, items: results, after: 0 }, response);
  }, ({ method }, response) => {
    if (method === 'GET') response.end(content);
  });
  const [pair, flood, odd] = await Promise.all(results.map(() => cluster.submit<[unknown], unknown>(same, 1).catch(String)));
  const [one, two] = pair as Uint8Array[];
  assert.ok(one?.length === content.length && two?.length === content.length && one.buffer !== two.buffer);
  assert.match(String(flood), /InvalidResult: the files of the result exceed/);
  assert.deepEqual([Object.getPrototypeOf(odd), Object.keys(odd as object)], [Object.prototype, ['__proto__']]);
  assert.equal(asked.filter(({ method }) => method === 'GET').length, 3);
});

void test('a result is acknowledged only after its files, and those of earlier results, have arrived', async (t) => {
  let download: ServerResponse | undefined;
  const { cluster, requests } = await broken(t, ({ id }, response) => {
    response.write(row(id, 0, 'a') + row(id, 1, { $file: sha256('b') }) + row(id, 2, 'c'));
  }, ({ method }, response) => {
    if (method !== 'GET') return;
    download = response;
    response.flushHeaders();
  });
  const received = (): number[] => requests.flatMap((it) => Object.values(it.received ?? {}));
  const calls = [0, 1, 2, 3].map((n) => cluster.submit(same, n));
  await until(() => received().length > 0);
  assert.deepEqual(received(), [1]);
  download?.end('b');
  await until(() => received().at(-1) === 3);
  calls[3]?.cancel();
});

void test('a map that overflows its buffer never asks for a freed result', async (t) => {
  const padding = 'x'.repeat(12 << 20);
  // The items' indices, in completion order.
  const indices = [0, 2, 3, 4, 6, 5, 1, 7];
  const rows = (id: string, after: number): string =>
    indices.map((index, at) => row(id, index, [index, padding], { seq: at + 1 })).slice(after).join('');
  const freed = (): number => Math.max(0, ...requests.map((it) => it.received?.['0'] ?? 0));
  const { cluster, requests } = await broken(t, ({ id, after }, response) => {
    response.end(rows(id, after) + end(id));
  }, ({ path, query }, response) => {
    if (!path.endsWith('/results')) return;
    const after = query.get('order') === 'done' ? Number(query.get('after')) : 0;
    if (after < freed()) json(response, { error: 'Freed.' }, 410);
    else response.end(`${rows('0', after)}{"end":{"status":"done"}}\n`);
  });
  const seen: unknown[] = [];
  for await (const value of cluster.map(same<unknown>, indices)) {
    seen.push((value as unknown[])[0]);
    await until(() => freed() > 0);
  }
  assert.deepEqual(seen, [0, 1, 2, 3, 4, 5, 6, 7]);
  await until(() => freed() >= indices.length);
});

void test('a job of map that stores files ahead of the reader is paused until the reader reaches it', async (t) => {
  let finishFirst = (): void => undefined;
  const { cluster, asked } = await broken(t, (job, response) => {
    if (job.id !== '0') echo({ ...job, items: job.items.map(() => ({ $file: sha256('x') })) }, response);
    else finishFirst = () => { echo(job, response); };
  }, ({ method, path }, response) => {
    if (method === 'GET') response.end('x');
    if (path.endsWith('/pause')) finishFirst();
  });
  assert.equal((await first(cluster.map(same, Array<number>(1_010).fill(0)))).length, 1_010);
  const controls = asked.map(({ path }) => path).filter((path) => path.startsWith('/api/jobs/'));
  assert.deepEqual(controls, ['/api/jobs/1/pause', '/api/jobs/1/resume']);
});

const MIB = 'x'.repeat(1 << 20);

/**
 * A map whose results the test sends: `send` takes an item's index and the size of its files in MiB, or 0 for an inline
 * result. `controls` has the pause and resume requests.
 */
async function mapWithFiles(t: TestContext, count: number) {
  let stream: ServerResponse | undefined;
  let seq = 0;
  const shards = { inFlight: 1 };
  const { cluster, requests, asked } = await broken(t, (_job, response) => {
    stream = response;
  }, ({ path }, response) => {
    if (path.startsWith('/api/files/')) response.end(MIB);
    if (path.endsWith('/shards')) json(response, shards);
  });
  const results = cluster.map(same<unknown>, Array<number>(count).fill(0))[Symbol.asyncIterator]();
  t.after(() => results.return());
  const firstResult = results.next();
  await until(() => stream !== undefined);
  const paths = (): string[] => asked.map(({ path }) => path.slice(path.lastIndexOf('/') + 1));
  return {
    results,
    firstResult,
    shards,
    send: (index: number, size: number) => stream?.write(row('0', index, Array(size).fill({ $file: sha256(MIB) }), { seq: (seq += 1) })),
    freed: () => Math.max(0, ...requests.map((it) => it.received?.['0'] ?? 0)),
    controls: () => paths().filter((it) => it === 'pause' || it === 'resume').join(),
    polls: () => paths().filter((it) => it === 'shards').length,
    downloads: () => paths().filter((it) => it === sha256(MIB)).length,
  };
}

const lengthOf = async (step: Promise<IteratorResult<unknown>>): Promise<number> => ((await step).value as unknown[]).length;

void test('a map frees the files of later items while its first item is slow', async (t) => {
  const { results, firstResult, send, freed, downloads } = await mapWithFiles(t, 4);
  send(3, 0);
  send(2, 2);
  send(1, 1);
  try {
    await until(() => freed() === 3);
  } finally {
    send(0, 3);
  }
  const sizes = [firstResult, results.next(), results.next(), results.next()].map(lengthOf);
  assert.deepEqual(await Promise.all(sizes), [3, 1, 2, 0]);
  assert.equal(downloads(), 3);
});

void test('a map frees files while its reader is busy, and is paused when they fill the memory', async (t) => {
  const { results, firstResult, send, freed, controls } = await mapWithFiles(t, 4);
  send(0, 0);
  await firstResult;
  send(1, 1);
  await until(() => freed() === 2);
  assert.equal(controls(), '');
  send(2, 256);
  await until(() => freed() === 3 && controls() === 'pause');
  assert.equal(await lengthOf(results.next()), 1);
  assert.equal(controls(), 'pause');
  assert.equal(await lengthOf(results.next()), 256);
  assert.equal(controls(), 'pause,resume');
});

void test('a paused map is resumed when the item that it waits for needs a device', async (t) => {
  const { firstResult, shards, send, controls, polls } = await mapWithFiles(t, 2);
  send(1, 256);
  try {
    await until(() => polls() >= 2);
    assert.equal(controls(), 'pause');
    shards.inFlight = 0;
    await until(() => controls() === 'pause,resume');
  } finally {
    send(0, 1);
  }
  assert.equal(await lengthOf(firstResult), 1);
});
