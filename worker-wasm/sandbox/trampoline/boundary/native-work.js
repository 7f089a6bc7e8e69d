// @ts-check
// Work that the browser does on threads of its own, where it outlasts the executor: making keys and decoding images. One
// piece of it runs at a time.

import { apply, defineProperty, G, NativePromise, then } from './primordials.js';

/**
 * @typedef {object} NativeWork
 * @property {() => Promise<unknown>} start
 * @property {(value: unknown) => void} resolve
 * @property {(reason: unknown) => void} reject
 * @property {NativeWork | null} next
 */

const nativeCreateImageBitmap = G.createImageBitmap?.bind(G);

/** @type {{ first: NativeWork | null, last: NativeWork | null, isBusy: boolean }} */
const nativeQueue = { first: null, last: null, isBusy: false };

/**
 * Calls back once a promise of the browser has settled. Job code may have had the promise: this then throws or works.
 * @type {(promise: Promise<unknown>, fulfilled: (value: any) => void, rejected?: (reason: unknown) => void) => void}
 */
export function whenSettled(promise, fulfilled, rejected) {
  // Without a constructor, `then` looks up nothing that job code could have replaced.
  defineProperty(promise, 'constructor', /** @type {{}} */ ({ __proto__: null, value: undefined }));
  then(promise, fulfilled, rejected);
}

function startNativeWork() {
  if (nativeQueue.isBusy || nativeQueue.first === null) return;
  const { start, resolve, reject, next } = nativeQueue.first;
  nativeQueue.first = next;
  nativeQueue.isBusy = true;
  const settleWith = (/** @type {(value: unknown) => void} */ settle) => (/** @type {unknown} */ value) => {
    nativeQueue.isBusy = false;
    settle(value);
    startNativeWork();
  };
  whenSettled(start(), settleWith(resolve), settleWith(reject));
}

/** @type {(start: NativeWork['start'], resolve: NativeWork['resolve'], reject: NativeWork['reject']) => void} */
export function queueNativeWork(start, resolve, reject) {
  const entry = { __proto__: null, start, resolve, reject, next: null };
  if (nativeQueue.first === null || nativeQueue.last === null) nativeQueue.first = entry;
  else nativeQueue.last.next = entry;
  nativeQueue.last = entry;
  startNativeWork();
}

/** `createImageBitmap` as programs get it. */
export function decodeImage() {
  const given = arguments;
  return new NativePromise((resolve, reject) => {
    const start = () => {
      try {
        return apply(nativeCreateImageBitmap, G, given);
      } catch (error) {
        return new NativePromise((_, fail) => fail(error));
      }
    };
    queueNativeWork(start, resolve, reject);
  });
}
