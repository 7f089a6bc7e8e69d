// @ts-check
// What a language runtime derives from the server's wheels, and the device keeps for all keys: bytecode and snapshots
// (`src/runtime/turns.rs`). Only an executor's first load gets here, before any job code has run.

/** Set while the executor waits for its turn. @type {((message: any) => void) | null} */
let beginTurn = null;
/** The device's bytecode, by the name of its wheel. @type {any} */
let derivedFiles = null;

/** A file as language runtimes get it, which they can read in parts. */
const storedFileOf = (/** @type {any} */ content, /** @type {string} */ hash) =>
  freeze({ ...fileOf(content, hash), read: (/** @type {number} */ from, /** @type {number} */ to) => bytesIn(content, from, to) });

/** @type {(bytes: Uint8Array, report: string) => void} */
function postDerived(bytes, report) {
  postBuffer(bytes);
  takeBuffers();
  post(port, report);
}

/**
 * Waits until no other executor derives data from the same wheels. The result is `Turn` in `languages/README.md`.
 * @param {string} recipe all that a snapshot depends on, besides the runtime and the wheels
 */
async function takeTurn(recipe) {
  post(port, 'turn\t' + recipe);
  const { caches, snapshot, maxSnapshotBytes } = await new NativePromise((resolve) => (beginTurn = resolve));
  beginTurn = null;
  derivedFiles = filesOf(caches, undefined, storedFileOf);
  return {
    snapshot: snapshot === null ? undefined : storedFileOf(snapshot, ''),
    maxSnapshotBytes,
    coversUploads: true,
    /** @param {Record<string, Uint8Array>} entries */
    cache(entries) {
      for (const name of keys(entries)) postDerived(entries[name], 'cache\t' + name);
    },
    end: () => post(port, 'turn-end'),
  };
}

/**
 * Lets a runtime run the code of the server's wheels, and write its snapshot.
 * @param {{ snapshot?: (write: (part: Uint8Array) => void) => Promise<boolean> }} started
 */
async function keepSnapshot(started) {
  if (derivedFiles === null) return;
  // A wheel's code must not write the bytecode of others.
  post(port, 'compiled');
  const isWhole = await started.snapshot?.((part) => postDerived(part, 'snapshot-part'));
  post(port, 'snapshot-end\t' + (isWhole ? 1 : 0));
}
