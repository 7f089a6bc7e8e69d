import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { IDBFactory, IDBObjectStore } from 'fake-indexeddb';

const source = readFileSync(new URL('file-cache.js', import.meta.url), 'utf8');
const DAY = 24 * 3600 * 1000;
let now = 0;

/** Runs the script as a new tab would, and returns its globals. */
function tab(indexedDB, globals = {}, runtimes = '') {
  const scope = { indexedDB, Blob, navigator: {}, Date: { now: () => ++now }, setTimeout, clearTimeout, ...globals };
  runInNewContext(source.replace('{{runtimes}}', runtimes), scope);
  return scope;
}

const withQuota = (quota) => ({ navigator: { storage: { estimate: async () => ({ quota }) } } });
const bytes = (size) => new Blob([new Uint8Array(size)]);

async function cached({ cacheGet }, keys) {
  let found = '';
  for (const key of keys) if (await cacheGet(key)) found += key;
  return found;
}

test('a cached Blob keeps its bytes and type in another tab', async () => {
  const storage = new IDBFactory();
  await tab(storage).cachePut('a', new Blob(['text'], { type: 'application/wasm' }));
  const blob = await tab(storage).cacheGet('a');
  assert.deepEqual([await blob.text(), blob.type], ['text', 'application/wasm']);
  assert.equal(await tab(storage).cacheGet('b'), undefined);
});

test('least recently used files are evicted above half of the quota', async () => {
  const cache = tab(new IDBFactory(), withQuota(60));
  for (const key of 'abcc') await cache.cachePut(key, bytes(10));
  await cache.cacheGet('a');
  await cache.cachePut('d', bytes(10));
  await cache.cachePut('e', bytes(31));
  assert.equal(await cached(cache, 'abcde'), 'acd');
});

test('snapshots displace each other beyond their share, and leave files alone', async () => {
  const storage = new IDBFactory();
  const cache = tab(storage, withQuota(200));
  await cache.cachePut('f', bytes(60));
  for (const key of 'abb') await cache.snapshotPut(key, [bytes(10), bytes(5)]);
  await cache.snapshotGet('a');
  await cache.snapshotPut('c', [bytes(15)]);
  await cache.snapshotPut('d', [bytes(41)]);
  const later = tab(storage);
  assert.equal(await cached({ cacheGet: later.snapshotGet }, 'abcd'), 'ac');
  assert.equal(await cached(later, 'f'), 'f');
});

test('snapshots with uploads are evicted before the common ones', async () => {
  const storage = new IDBFactory();
  const cache = tab(storage, withQuota(200));
  const keys = ['a', 'uploads:b', 'uploads:c', 'uploads:d', 'uploads:e'];
  for (const key of keys) await cache.snapshotPut(key, [bytes(13)]);
  assert.equal(await cached({ cacheGet: tab(storage).snapshotGet }, keys), 'auploads:duploads:e');
  await cache.cachePut('file', bytes(1));
  assert.deepEqual([...(await tab(storage).snapshotKeys())], ['a', 'uploads:d', 'uploads:e']);
});

test('waiting executors get a snapshot at once, also if the storage fails', async () => {
  const cache = tab(undefined);
  const storing = cache.snapshotPut('a', [bytes(3)]);
  assert.equal((await cache.snapshotGet('a')).size, 3);
  await storing;
  assert.equal((await cache.snapshotGet('a')).size, 3);
  assert.equal(await cache.snapshotGet('b'), undefined);
  assert.deepEqual([...(await cache.snapshotKeys())], ['a']);
});

test('without a known quota the limit is 1 GiB', async () => {
  const cache = tab(new IDBFactory());
  const half = new Blob(Array(512).fill(bytes(2 ** 20)));
  for (const key of 'abc') await cache.cachePut(key, half);
  assert.equal(await cached(cache, 'abc'), 'bc');
});

test('concurrent writes from several tabs stay within the size limit', async () => {
  const storage = new IDBFactory();
  await Promise.all([...'abcdef'].map((key) => tab(storage, withQuota(60)).cachePut(key, bytes(10))));
  assert.equal((await cached(tab(storage), 'abcdef')).length, 3);
});

test('files unused for seven days are evicted', async () => {
  const storage = new IDBFactory();
  for (const key of 'ab') await tab(storage).cachePut(key, bytes(1));
  now += 6 * DAY;
  await tab(storage).cacheGet('a');
  now += 2 * DAY;
  assert.equal(await cached(tab(storage), 'ba'), 'a');
});

test('missing, forbidden or unresponsive storage acts as an empty cache', async () => {
  const forbidden = { open: () => assert.fail('SecurityError') };
  const silent = { open: () => ({}) };
  for (const storage of [undefined, forbidden, silent]) {
    const cache = tab(storage, { setTimeout: (callback) => setTimeout(callback, 1) });
    assert.equal(await cache.cachePut('a', bytes(1)), undefined);
    assert.equal(await cache.cacheGet('a'), undefined);
  }
});

test('an aborted write keeps the existing entries', async (t) => {
  const cache = tab(new IDBFactory(), withQuota(20));
  await cache.cachePut('a', bytes(10));
  const put = t.mock.method(IDBObjectStore.prototype, 'put', function () {
    this.transaction.abort();
  });
  await cache.cachePut('b', bytes(10));
  put.mock.restore();
  assert.equal(await cached(cache, 'ab'), 'a');
});

test('a Blob whose file is lost is a cache miss', async (t) => {
  const cache = tab(new IDBFactory());
  await cache.cachePut('a', bytes(1));
  t.mock.method(Blob.prototype, 'arrayBuffer', () => Promise.reject(new Error('NotFoundError')));
  assert.equal(await cache.cacheGet('a'), undefined);
});

test('an unsupported language is remembered until the browser or the runtimes change', async () => {
  const storage = new IDBFactory();
  await tab(storage).storeUnsupported('Python');
  now += 100 * DAY;
  await tab(storage).cachePut('a', bytes(1));
  assert.equal(await tab(storage).wasUnsupported('Python'), true);
  assert.equal(await tab(storage).wasUnsupported('WASI'), false);
  assert.equal(await tab(storage, { navigator: { userAgent: 'newer' } }).wasUnsupported('Python'), false);
  assert.equal(await tab(storage, {}, 'rebuilt').wasUnsupported('Python'), false);
});
