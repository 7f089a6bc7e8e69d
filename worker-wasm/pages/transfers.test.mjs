import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';

const source = readFileSync(new URL('transfers.js', import.meta.url), 'utf8');
const uploadResult = new Function(`${source}\nreturn uploadResult;`)();
const hashOf = (bytes) => createHash('sha256').update(bytes).digest('hex');

// A server that responds with these statuses in turn, and then stores what it gets.
async function target(context, statuses) {
  const server = createServer(async (request, response) => {
    const hash = hashOf(await buffer(request));
    response.statusCode = statuses.shift() ?? 200;
    response.end(JSON.stringify(response.statusCode === 200 ? { hash } : { error: 'The quota is reached.' }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  context.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${server.address().port}`, token: 'token', signal: new AbortController().signal };
}

test('large buffers are uploaded as files, with a retry after 503', async (context) => {
  const [small, large] = [Uint8Array.of(0, 255), new Uint8Array(70000)];
  const json = await uploadResult('[{"$bytes":0},{"$bytes":1}]', [small.buffer, large.buffer], 1000, await target(context, [503]));
  assert.deepEqual(JSON.parse(json), [{ $bytes: 'AP8=' }, { $file: hashOf(large) }]);
});

test('JSON above the size limit is uploaded as a file', async (context) => {
  const text = new TextEncoder().encode(JSON.stringify('x'.repeat(2000)));
  const json = await uploadResult(undefined, [text.buffer], 1000, await target(context, []));
  assert.deepEqual(JSON.parse(json), { $file: hashOf(text), json: true });
});

test('an exceeded quota fails the upload with the error message of the server', async (context) => {
  const upload = uploadResult('{"$bytes":0}', [new ArrayBuffer(70000)], 1000, await target(context, [507]));
  await assert.rejects(upload, { message: 'The quota is reached.' });
});

test('a download is cached only if its own entry proves that', () => {
  const entries = [];
  const performance = { getEntriesByName: () => [...entries] };
  const wasCached = new Function('performance', `${source}\nreturn wasCached;`)(performance);
  for (const [browser, entry, expected] of [
    ['Chromium, from the network', { transferSize: 100300, decodedBodySize: 100000 }, false],
    ['WebKit, from anywhere', { transferSize: 0, decodedBodySize: 0 }, false],
    ['Safari before 16.4', {}, false],
    ['Chromium, from the cache', { transferSize: 0, decodedBodySize: 100000 }, true],
  ]) {
    entries.push({ ...entry, startTime: 5 });
    assert.equal(wasCached('file', 5), expected, browser);
  }
  assert.equal(wasCached('file', 6), false, 'the entry of an earlier download');
});
