import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { test } from 'node:test';

import { Downloads } from '../src/downloads.ts';
import { Http } from '../src/http.ts';
import { sendFile } from '../src/resumable.ts';
import { broken, echo, first, until } from './calls-mock.ts';
import { type Responder, json, mock } from './mock.ts';

const text = randomBytes(1_000_000).toString('hex');
const hash = createHash('sha256').update(text).digest('hex');
/** What one connection carries. */
const MOST = 700_000;

void test('an upload continues from the offset that the server has', async (t) => {
  let kept = '';
  const { address } = await mock(t, ({ headers, body }, response) => {
    if (headers['upload-offset'] === String(kept.length)) kept += body.slice(0, MOST);
    if (body.length > MOST) response.destroy();
    else if (kept.length < text.length) json(response, { offset: kept.length }, 202);
    else json(response, { hash }, 201);
  });
  assert.equal(await sendFile(new Http(address, 'key'), { method: 'PUT', path: '/' }, new TextEncoder().encode(text)), hash);
  assert.ok(kept === text);
});

void test('a download continues with a range, and starts again if a proxy ignores that', async (t) => {
  const { address, asked } = await mock(t, ({ headers }, response) => {
    const start = asked.length === 2 ? 0 : Number(/\d+/.exec(headers.range ?? '0'));
    response.writeHead(start > 0 ? 206 : 200, { 'content-length': text.length - start });
    response.write(text.slice(start, start + MOST), () => response.socket?.end());
  });
  const downloads = new Downloads(new Http(address, 'key'), []);
  const bytes = (await downloads.complete({ $file: hash })) as Uint8Array;
  assert.ok(new TextDecoder().decode(bytes) === text);
  assert.equal(downloads.bytes, text.length);
});

void test('a piece that a proxy buffers is not abandoned, however long the server sees nothing of it', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let held: ServerResponse | undefined;
  const { address, asked } = await mock(t, ({ body }, response) => {
    if (body === '') json(response, { offset: 0 }, 202);
    else held = response;
  });
  const sent = sendFile(new Http(address, 'key'), { method: 'PUT', path: '/' }, new TextEncoder().encode(text));
  await until(() => held !== undefined);
  t.mock.timers.tick(150_000);
  await until(() => asked.length >= 12);
  if (held !== undefined) json(held, { hash }, 201);
  assert.equal(await sent, hash);
  assert.equal(asked.filter(({ body }) => body !== '').length, 1);
});

void test('calls go on in smaller batches after the 413 of a proxy', async (t) => {
  const items = Array.from({ length: 60 }, (_, index) => String(index).padStart(5_000, '0'));
  const limit: Responder = ({ body }, response) => {
    if (body.length > 60_000) response.writeHead(413).end();
  };
  const [mapping, calling] = [await broken(t, echo, limit), await broken(t, echo, limit)];
  assert.deepEqual(await first(mapping.cluster.map((it: string) => it, items)), items);
  // The item of a call, which the mock returns, is the list of its arguments.
  const results = await Promise.all(items.map((item) => calling.cluster.submit((it: string) => it, item)));
  assert.deepEqual(results.flat(), items);
});
