import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { test } from 'node:test';

import { Downloads } from '../src/downloads.ts';
import { Http } from '../src/http.ts';
import { sendFile } from '../src/resumable.ts';
import { json, mock } from './mock.ts';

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
