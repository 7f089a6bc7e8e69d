// @ts-check
// The device's cache of job files, shared by all tabs of the origin. The page builder puts it in front of
// `worker-runtime.js`. It uses IndexedDB because the Cache API and OPFS need https.
//
// Every failure is a cache miss: storage may be forbidden, full, or unable to hold Blobs (WebKit in private mode).

/** @typedef {{ key: string, size: number, usedAt: number }} CacheEntry */

const CACHE_DATABASE = 'file-cache';
// The key in `blobs` of their total size. It is a number, and the keys of files are strings.
const CACHE_TOTAL_KEY = 0;
const CACHE_MAX_BYTES = 2 ** 30;
const CACHE_MAX_AGE_MS = 7 * 24 * 3600 * 1000;
// Browsers can leave a request pending for ever, for example while a frozen tab holds a transaction.
const CACHE_READ_TIMEOUT_MS = 3000;
const CACHE_WRITE_TIMEOUT_MS = 30000;

/**
 * @template T
 * @param {IDBRequest<T>} request
 * @returns {Promise<T>}
 */
function requestResult(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/**
 * Runs `action` in one transaction, and returns its result after the commit. The connection is closed afterwards, so
 * that it never blocks another tab, and storage that the user cleared is created again.
 *
 * @template T
 * @param {(blobs: IDBObjectStore, entries: IDBObjectStore) => Promise<T>} action
 */
async function cacheTransaction(action) {
  const opening = indexedDB.open(CACHE_DATABASE, 1);
  opening.onupgradeneeded = () => {
    // Two stores, so that recording a use does not write the Blob again.
    opening.result.createObjectStore('blobs');
    opening.result.createObjectStore('entries', { keyPath: 'key' }).createIndex('usedAt', 'usedAt');
  };
  const database = await requestResult(opening);
  try {
    const transaction = database.transaction(['blobs', 'entries'], 'readwrite', { durability: 'relaxed' });
    const ended = new Promise((resolve) => (transaction.oncomplete = transaction.onabort = resolve));
    const result = await action(transaction.objectStore('blobs'), transaction.objectStore('entries'));
    await ended;
    return result;
  } finally {
    database.close();
  }
}

/**
 * Resolves with the promise's value, or `undefined` if it is rejected or takes too long.
 *
 * @template T
 * @param {number} timeoutMs
 * @param {Promise<T>} promise
 * @returns {Promise<T | undefined>}
 */
function orUndefined(timeoutMs, promise) {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(undefined), timeoutMs);
    promise.then(resolve, () => resolve(undefined)).finally(() => clearTimeout(timer));
  });
}

async function cacheCapacity() {
  // `navigator.storage` is missing on plain http.
  const estimate = await orUndefined(CACHE_READ_TIMEOUT_MS, (async () => navigator.storage.estimate())());
  return Math.min(CACHE_MAX_BYTES, (estimate?.quota ?? Infinity) / 2);
}

/**
 * Adds `addedBytes` to the total, then deletes expired entries, and the least recently used ones beyond `maxBytes`.
 *
 * @param {IDBObjectStore} blobs
 * @param {IDBObjectStore} entries
 * @param {number} addedBytes
 * @param {number} maxBytes
 */
async function evictFiles(blobs, entries, addedBytes, maxBytes) {
  let total = ((await requestResult(blobs.get(CACHE_TOTAL_KEY))) ?? 0) + addedBytes;
  for (;;) {
    /** @type {CacheEntry[]} */
    const [oldest] = await requestResult(entries.index('usedAt').getAll(null, 1));
    if (!oldest || (total <= maxBytes && Date.now() - oldest.usedAt <= CACHE_MAX_AGE_MS)) break;
    blobs.delete(oldest.key);
    entries.delete(oldest.key);
    total -= oldest.size;
  }
  blobs.put(total, CACHE_TOTAL_KEY);
}

let areExpiredFilesDeleted = false;

/**
 * @param {string} key
 * @returns {Promise<Blob | undefined>}
 */
async function cacheGet(key) {
  const reading = cacheTransaction(async (blobs, entries) => {
    // Expired files are deleted once per visit, since some devices only read.
    if (!areExpiredFilesDeleted) await evictFiles(blobs, entries, 0, Infinity);
    areExpiredFilesDeleted = true;
    /** @type {Blob | undefined} */
    const blob = await requestResult(blobs.get(key));
    if (blob) entries.put({ key, size: blob.size, usedAt: Date.now() });
    return blob;
  });
  // Browsers keep Blobs in separate files, which can be lost while the record remains.
  const readable = reading.then((blob) => blob?.slice(-1).arrayBuffer().then(() => blob));
  return orUndefined(CACHE_READ_TIMEOUT_MS, readable);
}

/**
 * @param {string} key
 * @param {Blob} blob
 * @returns {Promise<void>}
 */
async function cachePut(key, blob) {
  const capacity = await cacheCapacity();
  if (blob.size > capacity) return;
  const writing = cacheTransaction(async (blobs, entries) => {
    /** @type {CacheEntry | undefined} */
    const replaced = await requestResult(entries.get(key));
    entries.delete(key);
    await evictFiles(blobs, entries, blob.size - (replaced?.size ?? 0), capacity);
    blobs.put(blob, key);
    entries.put({ key, size: blob.size, usedAt: Date.now() });
  });
  await orUndefined(CACHE_WRITE_TIMEOUT_MS, writing);
}

const SNAPSHOT_PREFIX = 'snapshot:';
// The start of the key of a snapshot that holds uploaded wheels, and so serves few jobs (`src/runtime/turns.rs`).
const UPLOADS_PREFIX = `${SNAPSHOT_PREFIX}uploads:`;
// Snapshots are large and can be taken again, so they get this share of the cache, and displace each other beyond it.
const SNAPSHOT_SHARE = 0.4;

/** The latest snapshot, until the storage has it. Executors wait for it. @type {{ key: string, blob: Blob } | undefined} */
let unstoredSnapshot;

/** @returns {Promise<string[]>} */
async function snapshotKeys() {
  const unstored = unstoredSnapshot ? [unstoredSnapshot.key] : [];
  const reading = cacheTransaction((_, entries) => requestResult(entries.getAllKeys()));
  const keys = (await orUndefined(CACHE_READ_TIMEOUT_MS, reading))?.map(String) ?? [];
  return [...unstored, ...keys.filter((it) => it.startsWith(SNAPSHOT_PREFIX)).map((it) => it.slice(SNAPSHOT_PREFIX.length))];
}

/** @param {string} key */
async function snapshotGet(key) {
  return unstoredSnapshot?.key === key ? unstoredSnapshot.blob : cacheGet(SNAPSHOT_PREFIX + key);
}

/**
 * @param {string} key
 * @param {Blob[]} parts
 */
async function snapshotPut(key, parts) {
  const blob = new Blob(parts);
  const snapshot = (unstoredSnapshot = { key, blob });
  let room = (await cacheCapacity()) * SNAPSHOT_SHARE - blob.size;
  if (room < 0) return;
  const evicting = cacheTransaction(async (blobs, entries) => {
    /** @type {CacheEntry[]} */
    const all = await requestResult(entries.index('usedAt').getAll());
    const hasUploads = (/** @type {CacheEntry} */ entry) => entry.key.startsWith(UPLOADS_PREFIX);
    const newestFirst = all.reverse().filter((it) => it.key.startsWith(SNAPSHOT_PREFIX));
    let freed = 0;
    for (const entry of [...newestFirst.filter((it) => !hasUploads(it)), ...newestFirst.filter(hasUploads)]) {
      if (entry.key !== SNAPSHOT_PREFIX + key && (room -= entry.size) >= 0) continue;
      blobs.delete(entry.key);
      entries.delete(entry.key);
      freed += entry.size;
    }
    await evictFiles(blobs, entries, -freed, Infinity);
  });
  await orUndefined(CACHE_WRITE_TIMEOUT_MS, evicting);
  await cachePut(SNAPSHOT_PREFIX + key, blob);
  if ((await cacheGet(SNAPSHOT_PREFIX + key)) && unstoredSnapshot === snapshot) unstoredSnapshot = undefined;
}

// A runtime that cannot start leaves a mark, so that it is not downloaded again once its file has been evicted. A mark has
// no entry, and never expires. It holds for one browser version and one build of the runtimes, which the page builder names.
const unsupportedMark = () => `{{runtimes}} ${navigator.userAgent}`;

/** @param {string} language */
async function wasUnsupported(language) {
  const reading = cacheTransaction((blobs) => requestResult(blobs.get(`unsupported:${language}`)));
  return (await orUndefined(CACHE_READ_TIMEOUT_MS, reading)) === unsupportedMark();
}

/** @param {string} language */
async function storeUnsupported(language) {
  const writing = cacheTransaction(async (blobs) => blobs.put(unsupportedMark(), `unsupported:${language}`));
  await orUndefined(CACHE_WRITE_TIMEOUT_MS, writing);
}

Object.assign(globalThis, { cacheGet, cachePut, snapshotKeys, snapshotGet, snapshotPut, wasUnsupported, storeUnsupported });
