// A worker that unpacks one file, and ends with it: so does the memory that this took.
//
// Of a large one it keeps what came out for the next visit: unpacking takes a third of the time in which Python starts.
import init, { Unpacker } from '{{sibling:unpacker.js}}';

const PIECE_BYTES = 65536;
const WORTH_KEEPING_BYTES = 1 << 20;
// Browsers can leave a request unanswered, for example while a frozen tab holds a transaction.
const STORAGE_TIMEOUT_MS = 3000;
const STORE = 'files';

const answer = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
    setTimeout(reject, STORAGE_TIMEOUT_MS);
  });

// Throws where the browser keeps nothing.
async function opened() {
  const request = indexedDB.open('unpacked', 1);
  request.onupgradeneeded = () => request.result.createObjectStore(STORE);
  return answer(request);
}

const storeOf = (database, mode) => database.transaction(STORE, mode).objectStore(STORE);

async function unpacked(packed, hash) {
  await init();
  const unpacker = new Unpacker();
  const parts = [];
  for (let at = 0; at < packed.size; at += PIECE_BYTES) {
    const piece = await packed.slice(at, at + PIECE_BYTES).arrayBuffer();
    // Blobs, as the browser may keep them elsewhere than in memory.
    parts.push(new Blob([unpacker.unpack(new Uint8Array(piece))]));
  }
  if (hash && unpacker.hash() !== hash) throw new Error('other bytes came');
  return new Blob(parts);
}

// Done once it is written, which is after the request has succeeded.
const keep = (database, file, hash) =>
  new Promise((done) => {
    const { transaction } = storeOf(database, 'readwrite');
    const store = transaction.objectStore(STORE);
    transaction.oncomplete = transaction.onabort = done;
    // One at a time: the one before is of an older version.
    store.clear();
    store.put(file, hash);
  });

addEventListener('message', async ({ data: { packed, hash } }) => {
  // Without a hash nobody would find it again.
  const database = hash ? await opened().catch(() => null) : null;
  const known = database && (await answer(storeOf(database, 'readonly').get(hash)).catch(() => null));
  // What is no file tells that it cannot be unpacked.
  const file = known ?? (await unpacked(packed, hash).catch(() => null));
  postMessage(file);
  if (database && !known && file?.size > WORTH_KEEPING_BYTES) await keep(database, file, hash);
  close();
});
