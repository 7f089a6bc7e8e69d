import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { test } from 'node:test';

const read = (name) => readFileSync(new URL(name, import.meta.url), 'utf8').replace(/^import .*|^export /gm, '');
const source = ['traffic-store.js', 'retry.js', 'uploads.js', 'data-account.js', 'downloads.js', 'result-uploads.js'].map(read).join('\n');
const hashOf = (bytes) => createHash('sha256').update(bytes).digest('hex');
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const OVER_LIMIT = { name: 'OverDataLimit' };

// A clock by which every piece is quick, so that their sizes do not depend on the load.
function countingClock() {
  let ms = 0;
  return { now: () => ms++ };
}

// The scripts in a page of their own, where long timers run at `speed`. Pages with the same `storage` share a device.
function tab({ limit = Infinity, storage = new Map(), speed = 1, performance = countingClock() } = {}) {
  const localStorage = { getItem: (key) => storage.get(key), setItem: (key, value) => storage.set(key, value) };
  const scope = {};
  const faster = (callback, ms) => setTimeout(callback, ms > 500 ? ms / speed : ms);
  const run = new Function('globalThis', 'performance', 'setTimeout', 'localStorage', `${source}\nreturn { addTraffic, uplink };`);
  const inner = run(scope, performance, faster, localStorage);
  scope.storeTraffic = (day, bytes) => sleep(0).then(() => inner.addTraffic(day, bytes));
  scope.setDataLimit(1, limit);
  return { ...scope, ...inner };
}

async function serve(context, handler) {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  context.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

// Responds with `statuses` in turn, and then stores what it gets. `fail` gets each request that exceeds `most` bytes.
// `onRequest` sees each piece first. Requests go to `nodes` in turn. The pieces that have a number in `lossesAt` find no draft.
async function target(context, { statuses = [], most = Infinity, fail = (request) => request.destroy(), keepsParts = true, nodes = 1, lossesAt = [], onRequest } = {}) {
  const control = new AbortController();
  const link = { carried: 0, failures: 0, token: 'token', control, signal: control.signal, hashOf: async (it) => hashOf(Buffer.from(await it.arrayBuffer())) };
  const drafts = new Map();
  let [requests, pieces] = [0, 0];
  link.url = await serve(context, (request, response) => {
    const { 'upload-id': id = Math.random(), 'upload-length': length, 'upload-offset': offset } = request.headers;
    const respond = (status, json) => response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json));
    const name = `${requests++ % nodes} ${id}`;
    if (offset && lossesAt.includes(++pieces)) drafts.clear();
    const before = drafts.get(name) ?? Buffer.alloc(0);
    if (length && Number(offset) !== before.length) return respond(202, { offset: before.length });
    onRequest?.(Number(request.headers['content-length']));
    let piece = Buffer.alloc(0);
    request.on('data', (chunk) => {
      if (piece.length > most) return;
      link.carried += chunk.length;
      piece = Buffer.concat([piece, chunk]);
      if (piece.length <= most) return;
      if (keepsParts) drafts.set(name, Buffer.concat([before, piece]));
      link.failures++;
      fail(request, response);
    });
    request.on('end', () => {
      if (piece.length > most) return;
      const status = statuses.shift();
      const kept = status ? before : Buffer.concat([before, piece]);
      drafts.set(name, kept);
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
    const link = await target(context, { most: 400_000, ...options });
    assert.deepEqual(await uploadLarge(tab({ speed: 30 }), link), { $file: hashOf(large) });
    assert.equal(link.carried, large.length);
    assert.ok(link.failures > 0);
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
  await assert.rejects(uploadLarge(tab({ limit: 3_300_000, speed: 10 }), link), OVER_LIMIT);
  assert.ok(link.carried > 250_000 && link.carried <= 3_300_000, String(link.carried));
});

for (const [proxy, headers, body] of [['an HTML page', {}, '<html>'], ['JSON', { 'content-type': 'application/json' }, '{"error":"Too large"}']]) {
  test(`after a proxy's 413 with ${proxy}, this upload and the next go in smaller pieces`, async (context) => {
    const fail = (_, response) => response.writeHead(413, headers).end(body);
    const [scope, link] = [tab(), await target(context, { most: 100_000, keepsParts: false, fail })];
    for (let uploads = 0; uploads < 2; uploads++) assert.deepEqual(await uploadLarge(scope, link), { $file: hashOf(large) });
    assert.equal(link.failures, 1);
  });
}

test('a 413 for the smallest piece fails the upload with its message', async (context) => {
  await assert.rejects(uploadLarge(tab(), await target(context, { statuses: [413, 413] })), { message: 'The quota is reached.' });
});

test('pieces take two seconds at most on a slow link, so a proxy that buffers them is no stall', () => {
  let now = 0;
  const { uplink } = tab({ performance: { now: () => now } });
  uplink.enter();
  const secondsAt = (rate) => {
    const [bytes, noteArrival] = [uplink.nextPieceBytes(), uplink.startSample()];
    now += 1000 * bytes / rate;
    noteArrival(bytes, false);
    return bytes / rate;
  };
  assert.deepEqual([20_000, 20_000].map(secondsAt).map(Math.round), [7, 2]);
  assert.deepEqual(Array(6).fill(40e6).map(secondsAt).pop().toFixed(2), '0.25');
});

for (const [fault, options] of [['reach different nodes', { nodes: 2 }], ['are lost twice', { lossesAt: [3, 6] }]]) {
  test(`an upload whose pieces ${fault} stays in pieces, which a lowered limit can stop`, async (context) => {
    const sizes = [];
    const link = await target(context, { ...options, onRequest: (bytes) => sizes.push(bytes) });
    assert.deepEqual(await uploadLarge(tab({ limit: 1e9, speed: 10 }), link), { $file: hashOf(large) });
    assert.equal(Math.max(...sizes), 512 * 1024);
  });
}

test('each piece is stored as charged before it arrives, and an abort charges no further one', async (context) => {
  const scope = tab({ limit: 1e9 });
  const uncharged = [];
  let announced = 0;
  const onRequest = (bytes) => {
    announced += bytes;
    uncharged.push(announced > scope.addTraffic(1, 0));
    if (announced > 1e6) link.control.abort();
  };
  const link = await target(context, { onRequest });
  await assert.rejects(uploadLarge(scope, link), { name: 'AbortError' });
  assert.deepEqual(new Set(uncharged), new Set([false]));
  assert.ok(scope.dataUsed() < announced + 50_000 && scope.dataLeft() === 1e9 - scope.dataUsed(), `${scope.dataUsed()}, ${announced}`);
});

test('a lowered limit ends the latest transfers, and lets one finish that fits', async (context) => {
  const scope = tab({ limit: 1e9 });
  const [first, second] = [await target(context), await target(context, { most: 0, fail() {} })];
  const stalled = await origin(context, large, { most: 1000, fail() {} });
  const transfers = [uploadLarge(scope, first), uploadLarge(scope, second), downloadHash(scope, stalled)];
  while (stalled.carried === 0 || second.failures === 0) await sleep(5);
  scope.setDataLimit(1, 3_700_000);
  const outcomes = await Promise.allSettled(transfers);
  assert.deepEqual(outcomes.map((it) => it.reason?.name), [undefined, 'OverDataLimit', 'OverDataLimit']);
});

test('a later page goes on with the count of the day, and the next day starts at 0', async (context) => {
  const storage = new Map();
  await uploadLarge(tab({ storage }), await target(context));
  const later = tab({ storage, limit: 5e6 });
  await sleep(0);
  await assert.rejects(uploadLarge(later, await target(context)), OVER_LIMIT);
  later.setDataLimit(2, 5e6);
  await sleep(0);
  assert.equal(later.dataUsed(), 0);
});

test('a dormant worker closes its download, and continues it when it wakes', async (context) => {
  let isClosed = false;
  const fail = (response) => {
    // If little had been read before the pause, the rest is too long for one response too.
    if (isClosed) return response.destroy();
    response.on('close', () => (isClosed = true));
    scope.setDormant(true);
  };
  const [scope, link] = [tab(), await origin(context, large, { most: 2_000_000, fail })];
  const download = downloadHash(scope, link);
  while (!isClosed) await sleep(5);
  await sleep(50);
  assert.equal(link.carried, 2_000_000);
  scope.setDormant(false);
  assert.equal(await download, hashOf(large));
});

test('no download uses the HTTP cache, and only those of items skip the queue of the server', async (context) => {
  const seen = [];
  const url = await serve(context, ({ headers }, response) => {
    seen.push([headers.pragma, headers['x-item-file']]);
    response.end('content');
  });
  for (const scope of [tab(), tab({ limit: 1e9 })]) {
    for (const isPersistent of [true, false]) await scope.fetchFile(url, 'token', isPersistent);
    await scope.fetchText(url, 'token');
    assert.deepEqual(seen.splice(0), [['no-cache', undefined], ['no-cache', '1'], ['no-cache', undefined]]);
  }
});
