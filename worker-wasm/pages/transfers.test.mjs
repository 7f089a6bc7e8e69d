import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { test } from 'node:test';

const source = ['data-account.js', 'downloads.js', 'uploads.js'].map((name) => readFileSync(new URL(name, import.meta.url), 'utf8')).join('\n');
const hashOf = (bytes) => createHash('sha256').update(bytes).digest('hex');
const OVER_LIMIT = { name: 'OverDataLimit' };

// The scripts in a tab of their own, where long timers run at `speed`. Tabs with the same `channels` share a device.
function tab({ limit = Infinity, channels = [], speed = 1, performance = globalThis.performance } = {}) {
  class BroadcastChannel extends EventTarget {
    postMessage(data) {
      for (const other of channels) if (other !== this) setImmediate(() => other.dispatchEvent(new MessageEvent('message', { data })));
    }
  }
  const scope = { BroadcastChannel };
  const faster = (start) => (callback, ms) => start(callback, ms > 500 ? ms / speed : ms);
  const run = new Function('globalThis', 'performance', 'setTimeout', 'setInterval', `${source}\nreturn { accountChannel, wasCached };`);
  const { accountChannel, wasCached } = run(scope, performance, faster(setTimeout), faster(setInterval));
  channels.push(accountChannel);
  scope.setDataLimit(1, limit);
  return { ...scope, wasCached };
}

async function serve(context, handler) {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  context.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

// Responds with `statuses` in turn, and then stores what it gets. `fail` gets each request that exceeds `most` bytes.
async function target(context, { statuses = [], most = Infinity, fail = (request) => request.destroy(), keepsParts = true } = {}) {
  const link = { carried: 0, token: 'token', signal: new AbortController().signal, hashOf: async (it) => hashOf(Buffer.from(await it.arrayBuffer())) };
  let kept = Buffer.alloc(0);
  link.url = await serve(context, (request, response) => {
    const { 'upload-length': length, 'upload-offset': offset } = request.headers;
    const respond = (status, json) => response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json));
    if (length && Number(offset) !== kept.length) return respond(202, { offset: kept.length });
    const before = length ? kept : Buffer.alloc(0);
    let piece = Buffer.alloc(0);
    request.on('data', (chunk) => {
      if (piece.length > most) return;
      link.carried += chunk.length;
      piece = Buffer.concat([piece, chunk]);
      if (keepsParts) kept = Buffer.concat([before, piece]);
      if (piece.length > most) fail(request);
    });
    request.on('end', () => {
      if (piece.length > most) return;
      const status = statuses.shift();
      kept = status ? before : Buffer.concat([before, piece]);
      if (status) respond(status, { error: 'The quota is reached.' });
      else if (kept.length < Number(length)) respond(202, { offset: kept.length });
      else respond(200, { hash: hashOf(kept) });
    });
  });
  return link;
}

// Serves `content`, but only `most` bytes per response. Then it calls `fail`.
async function origin(context, content, { most = Infinity, fail = (response) => response.destroy() } = {}) {
  const link = { carried: 0 };
  link.url = await serve(context, ({ headers }, response) => {
    const rest = content.subarray(Number(/\d+/.exec(headers.range ?? '0')));
    if (rest.length > Number(headers['x-max-bytes'])) return response.writeHead(202, { 'x-bytes': rest.length }).end();
    link.carried += Math.min(rest.length, most);
    response.writeHead(headers.range ? 206 : 200, { 'content-length': rest.length });
    if (rest.length <= most) response.end(rest);
    else response.write(rest.subarray(0, most), () => setTimeout(fail, 50, response));
  });
  return link;
}

const large = new Uint8Array(randomBytes(3_000_000));
const uploadLarge = async (scope, link) => JSON.parse(await scope.uploadResult('{"$bytes":0}', [large.buffer], 1000, link));
const downloadHash = async (scope, link) => hashOf(Buffer.from(await (await scope.fetchFile(link.url, 'token', false)).arrayBuffer()));

test('large buffers are uploaded as files, with a retry after 503', async (context) => {
  const [small, large] = [Uint8Array.of(0, 255), new Uint8Array(70000)];
  const json = await tab().uploadResult('[{"$bytes":0},{"$bytes":1}]', [small.buffer, large.buffer], 1000, await target(context, { statuses: [503] }));
  assert.deepEqual(JSON.parse(json), [{ $bytes: 'AP8=' }, { $file: hashOf(large) }]);
});

test('JSON above the size limit is uploaded as a file', async (context) => {
  const text = new TextEncoder().encode(JSON.stringify('x'.repeat(2000)));
  const json = await tab().uploadResult(undefined, [text.buffer], 1000, await target(context));
  assert.deepEqual(JSON.parse(json), { $file: hashOf(text), json: true });
});

test('an exceeded quota fails the upload with the error message of the server', async (context) => {
  const upload = tab().uploadResult('{"$bytes":0}', [new ArrayBuffer(70000)], 1000, await target(context, { statuses: [507] }));
  await assert.rejects(upload, { message: 'The quota is reached.' });
});

for (const [fault, options] of [['breaks', {}], ['stalls', { fail() {} }]]) {
  test(`an upload whose connection ${fault} sends no byte twice`, async (context) => {
    const link = await target(context, { most: 1_200_000, ...options });
    assert.deepEqual(await uploadLarge(tab({ speed: 15 }), link), { $file: hashOf(large) });
    assert.equal(link.carried, large.length);
  });

  test(`a download whose connection ${fault} continues with a range`, async (context) => {
    const [scope, link] = [tab({ speed: 15 }), await origin(context, large, { most: 1_200_000, ...options })];
    assert.equal(await downloadHash(scope, link), hashOf(large));
    assert.ok(link.carried < 1.3 * large.length && scope.dataUsed() >= link.carried, `${link.carried}, ${scope.dataUsed()}`);
  });
}

test('behind a proxy that passes on only whole requests, pieces shrink and every repeat is charged', async (context) => {
  const [scope, link] = [tab(), await target(context, { most: 500_000, keepsParts: false })];
  assert.deepEqual(await uploadLarge(scope, link), { $file: hashOf(large) });
  assert.ok(scope.dataUsed() >= link.carried);
});

test('nothing moves of a transfer that exceeds the limit', async (context) => {
  const [scope, up, down] = [tab({ limit: 2_900_000 }), await target(context), await origin(context, large)];
  await assert.rejects(uploadLarge(scope, up), OVER_LIMIT);
  await assert.rejects(downloadHash(scope, down), OVER_LIMIT);
  assert.deepEqual([up.carried, down.carried, scope.dataLeft()], [0, 0, 2_900_000 - scope.dataUsed()]);
});

test('repeats of an upload end at the limit', async (context) => {
  const link = await target(context, { statuses: Array(100).fill(503) });
  await assert.rejects(uploadLarge(tab({ limit: 6_500_000 }), link), OVER_LIMIT);
  assert.ok(link.carried > large.length && link.carried <= 6_500_000, String(link.carried));
});

test('two tabs that start at the same moment share one limit', async (context) => {
  const [channels, link] = [[], await origin(context, large)];
  const tabs = [tab({ limit: 5e6, channels }), tab({ limit: 5e6, channels })];
  await Promise.allSettled(tabs.map((it) => downloadHash(it, link)));
  assert.equal(link.carried, large.length);
});

test('a download is cached only if its own entry proves that', () => {
  const entries = [];
  const performance = { getEntriesByName: () => [...entries] };
  const { wasCached } = tab({ performance });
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
