import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { promisify } from 'node:util';

import { framesOf } from '../src/frames.ts';
import { Cluster } from '../src/index.ts';
import { type Results, broken, echo, end, first, row, until } from './calls-mock.ts';
import { json } from './mock.ts';

const same = <T>(value: T): T => value;
const sha256 = (content: string | Uint8Array): string => createHash('sha256').update(content).digest('hex');

void test('frames are parsed across any chunk boundaries', async () => {
  const bytes = Buffer.from(`${row('a', 0, 'Zoë', { buffers: [3, 0, 2] })}\n{}\n1${end('a')}${row('b', 0, 1, { buffers: [9] })}cut`);
  for (let size = 1; size <= bytes.length; size += 1) {
    const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) => bytes.subarray(i * size, (i + 1) * size));
    const frames = (await first(framesOf(Readable.from(chunks)))).flat();
    const read = frames.map(({ value, end: ending, buffers }) => [value ?? ending?.status, buffers?.map((it) => Buffer.from(it).toString())]);
    assert.deepEqual(read, [['Zoë', ['\n{}', '', '\n1']], ['done', []]]);
  }
});

void test('each call is one request, which also releases earlier jobs', async (t) => {
  const { cluster, requests, asked } = await broken(t, echo);
  for (const n of [1, 2, 3]) assert.deepEqual(await cluster.submit(same, n), [n]);
  assert.ok(asked.every(({ path }) => path === '/api/calls'));
  assert.equal(requests.filter(({ job }) => job).length, 3);
  await until(() => requests.flatMap(({ release = [] }) => release).join() === '0,1,2');
});

void test('jobs are released at exit, except the first of a map', async (t) => {
  const { address, requests } = await broken(t, echo);
  const program = `import { Cluster } from '${new URL('../src/index.ts', import.meta.url).href}';
    const cluster = new Cluster('${address}', { key: 'key' });
    for (const n of [1, 2]) for await (const _ of cluster.map((x) => x, [n]));`;
  await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  assert.deepEqual(requests.flatMap(({ release = [] }) => release), ['1']);
});

void test('each client has a session, which an option replaces', async (t) => {
  const { cluster, address, jobs } = await broken(t, echo);
  const [other, named] = [new Cluster(address, { key: 'key' }), new Cluster(address, { key: 'key', session: 'a' })];
  for (const client of [cluster, cluster.with({ requires: { memoryMb: 9 } }), other, named, named.with({ session: 'b' })]) {
    await client.submit(same, 1);
  }
  const [one, two, three, ...names] = jobs.map(({ session }) => session);
  assert.match(String(one), /^[0-9a-f]{32}$/);
  assert.deepEqual([one === two, one === three, names, jobs[1]?.['requires']], [true, false, ['a', 'b'], { memoryMb: 9 }]);
});

void test('a submission whose response is lost is repeated with its key', async (t) => {
  const { cluster, asked } = await broken(t, echo, (_, response) => {
    if (asked.length === 1) response.destroy();
    if (asked.length === 2) response.end('{"jobId":"0","acc');
  });
  assert.deepEqual(await cluster.submit(same, 1), [1]);
  assert.equal(new Set(asked.slice(0, 3).map(({ headers, body }) => String(headers['idempotency-key']) + body)).size, 1);
});

void test('many unfinished jobs share four streams', async (t) => {
  const responses = new Map<string, ServerResponse>();
  const { cluster, jobs } = await broken(t, ({ id }, response) => responses.set(id, response));
  const calls: Promise<number>[] = [];
  for (let n = 0; n < 12; n += 1) {
    calls.push(cluster.submit(same, n));
    await until(() => jobs.length > n);
  }
  assert.equal(new Set(responses.values()).size, 4);
  for (const [id, response] of responses) response.write(row(id, 0, Number(id)) + end(id));
  for (const response of responses.values()) response.end();
  assert.deepEqual(await Promise.all(calls), Array.from(calls.keys()));
});

void test('calls that are made while one is being sent become one job', async (t) => {
  let isBusy = true;
  const { cluster, jobs, asked } = await broken(t, echo, (_, response) => {
    if (isBusy) json(response, { error: 'Busy.' }, 503);
  });
  const calls: Promise<number>[] = [];
  for (const n of [1, 2, 3]) {
    calls.push(cluster.submit(same, n));
    await until(() => asked.length >= n);
  }
  isBusy = false;
  await Promise.all(calls);
  assert.deepEqual(jobs.map(({ items }) => items), [[[1]], [[2], [3]]]);
});

void test('large buffers are uploaded once, and again if the server lost them', async (t) => {
  const bytes = new Uint8Array(20_000).fill(7);
  let isLost = false;
  const { cluster, asked, jobs } = await broken(t, ({ id }, response) => response.end(row(id, 0, 1) + row(id, 1, 1) + end(id)), (one, response) => {
    if (isLost && one.body.includes('"job"')) json(response, { error: 'Missing.', missing: [sha256(bytes)] }, 409);
    if (one.method === 'PUT') isLost = false;
  });
  const uploads = (): number => asked.filter(({ method }) => method === 'PUT').length;
  await Promise.all([cluster.submit(same, [bytes, Uint8Array.of(0)]), cluster.submit(same, [bytes.slice()])]);
  await cluster.submit(same, bytes);
  assert.deepEqual(jobs[0]?.items[0], [[{ $bytes: { $file: sha256(bytes) } }, { $bytes: 'AA==' }]]);
  assert.equal(uploads(), 1);
  isLost = true;
  await cluster.submit(same, bytes);
  assert.equal(uploads(), 2);
});

void test('files of results are downloaded and verified, and a bad one fails only its call', async (t) => {
  const [data, wrong, absent] = [sha256('data'), sha256('other'), sha256('absent')];
  const text = JSON.stringify({ $rows: [{ $file: data }, { $bytes: 'AQ==' }] });
  const files = new Map([[data, 'data'], [wrong, 'damaged'], [sha256(text), text]]);
  let isCut = false;
  const results = [{ $file: sha256(text), json: true }, { $file: wrong }, [{ $file: absent }], { $file: data, json: true }, { $file: '../keys' }];
  const { cluster } = await broken(t, ({ id }, response) => {
    echo({ id, items: results, after: 0 }, response);
  }, ({ method, path }, response) => {
    if (method !== 'GET') return;
    const content = files.get(path.slice('/api/files/'.length));
    if (content === undefined) json(response, { error: 'No such file.' }, 404);
    else if (isCut) response.end(content);
    else response.write(content.slice(0, 2), () => response.destroy());
    isCut = true;
  });
  const settled = await Promise.all(results.map(async () => cluster.submit<[unknown], unknown>(same, 1).catch(String)));
  assert.deepEqual(settled[0], [new TextEncoder().encode('data'), Uint8Array.of(1)]);
  assert.match(String(settled[1]), /InvalidResult: .* arrived with the SHA-256/);
  assert.match(String(settled[2]), /InvalidResult: .* which the server does not have/);
  assert.match(String(settled[3]), /InvalidResult: .* is not valid JSON/);
  assert.deepEqual(settled[4], { $file: '../keys' });
});

void test('a note from the server is shown once', async (t) => {
  const warn = t.mock.method(console, 'warn', () => undefined);
  const { cluster } = await broken(t, echo);
  for (const n of [1, 2]) await cluster.with({ name: 'noted' }).submit(same, n);
  assert.deepEqual(warn.mock.calls.map((call) => call.arguments), [['cluster-client: Needs 0 MB']]);
});

/**
 * A mock server response that ends the first job as abandoned (cancelled for lack of a client) after sending the
 * results of items 0 and 2. All other jobs complete.
 */
const abandoning: Results = (job, response) => {
  if (job.id !== '0') {
    echo(job, response);
    return;
  }
  const ending = JSON.stringify({ jobId: '0', end: { status: 'cancelled', abandoned: true } });
  response.end(`${row('0', 0, job.items[0])}${row('0', 2, job.items[2], { seq: 2 })}${ending}\n`);
};

void test('map submits the missing items of an abandoned job again, with their indices', async (t) => {
  const { cluster, jobs } = await broken(t, abandoning);
  assert.deepEqual(await first(cluster.map(same, [10, 11, 12, 13, 14])), [10, 11, 12, 13, 14]);
  assert.deepEqual(jobs.slice(1).map(({ items, args }) => [items, args]), [[[11], { offset: 1 }], [[13, 14], { offset: 3 }]]);
});

void test('submit repeats only the unfinished calls of an abandoned job', async (t) => {
  const { cluster, jobs } = await broken(t, abandoning);
  assert.deepEqual(await Promise.all([0, 1, 2, 3].map((n) => cluster.submit(same, n))), [[0], [1], [2], [3]]);
  assert.deepEqual(jobs[1]?.items, [[1], [3]]);
});

void test('map submits a whole array before any result has arrived', async (t) => {
  const { cluster, jobs } = await broken(t, () => undefined);
  const stop = new AbortController();
  const reading = first(cluster.map(same, Array.from({ length: 30_000 }, () => 0), { signal: stop.signal }));
  await until(() => jobs.flatMap(({ items }) => items).length === 30_000);
  stop.abort();
  await assert.rejects(reading, { name: 'AbortError' });
});
