// @ts-check
// What a language runtime derives from a job's wheels, and the device keeps for all keys: bytecode and snapshots
// (`src/runtime/turns.rs`). Only an executor's first load gets here, before any job code has run.

import { freeze, keys, NativePromise, postReport } from '../boundary/api.js';
import { postBuffer, takeBuffers } from '../values/binary.js';
import { bytesIn, fileOf, filesOf } from '../values/values.js';

/** Set while the executor waits for its turn. @type {((message: any) => void) | null} */
export let beginTurn = null; // per executor
/** The device's bytecode, by the name of its wheel. @type {any} */
export let derivedFiles = null; // per executor

/** A file as language runtimes get it, which they can read in parts. */
export const storedFileOf = (/** @type {any} */ content, /** @type {string} */ hash) =>
  freeze({ ...fileOf(content, hash), read: (/** @type {number} */ from, /** @type {number} */ to) => bytesIn(content, from, to) });

/** @type {(bytes: Uint8Array, report: string) => void} */
function postDerived(bytes, report) {
  postBuffer(bytes);
  takeBuffers();
  postReport(report);
}

/**
 * Waits until no other executor derives data from the same wheels. The result is `Turn` in `languages/README.md`.
 * @param {string} recipe all that a snapshot depends on, besides the runtime and the wheels
 */
export async function takeTurn(recipe) {
  postReport('turn\t' + recipe);
  const { caches, snapshot, maxSnapshotBytes } = await new NativePromise((resolve) => (beginTurn = resolve));
  beginTurn = null;
  derivedFiles = filesOf(caches, undefined, storedFileOf);
  return {
    snapshot: snapshot === null ? undefined : storedFileOf(snapshot, ''),
    maxSnapshotBytes,
    useUpload: (/** @type {string} */ name) => postReport('upload\t' + name),
    /** @param {Record<string, Uint8Array>} entries */
    cache(entries) {
      for (const name of keys(entries)) postDerived(entries[name], 'cache\t' + name);
    },
    end: () => postReport('turn-end'),
  };
}

/**
 * Lets a runtime run the code of the wheels, and write its snapshot.
 * @param {{ snapshot?: (write: (part: Uint8Array) => void) => Promise<boolean> }} started
 */
export async function keepSnapshot(started) {
  if (derivedFiles === null) return;
  // A wheel's code must not write the bytecode of others.
  postReport('compiled');
  const isWhole = await started.snapshot?.((part) => postDerived(part, 'snapshot-part'));
  postReport('snapshot-end\t' + (isWhole ? 1 : 0));
}
