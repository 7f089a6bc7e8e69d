// What job code may reach: what is not on the list goes, and what is left is guarded.

import { DATA_CLASSES } from './data-classes.js';
import { countWakeups } from './idle.js';
import { queueNativeWork } from './native-work.js';
import { guardNavigator } from './navigator.js';
import {
  apply, bufferLength, byteLength, clearNativeTimeout, coarse, define, defineProperty, deleteProperty, G,
  getOwnPropertyDescriptor, getPrototypeOf, getter, hasFineClocks, NativePromise, NativeTypeError, now, ownKeys,
} from './primordials.js';

export const ALLOWED = (
  'Object Function Array Number parseFloat parseInt Infinity NaN undefined Boolean String Symbol Date Promise '
  + 'RegExp Error AggregateError EvalError RangeError ReferenceError SyntaxError TypeError URIError SuppressedError '
  + 'InternalError globalThis JSON Math Intl Temporal ArrayBuffer SharedArrayBuffer Atomics DataView Uint8Array '
  + 'Int8Array Uint16Array Int16Array Uint32Array Int32Array Float16Array Float32Array Float64Array '
  + 'Uint8ClampedArray BigUint64Array BigInt64Array BigInt Map Set WeakMap WeakSet WeakRef FinalizationRegistry '
  + 'Iterator Proxy Reflect DisposableStack AsyncDisposableStack decodeURI decodeURIComponent encodeURI '
  + 'encodeURIComponent escape unescape eval isFinite isNaN WebAssembly '
  + 'self constructor toString performance Performance crypto Crypto SubtleCrypto CryptoKey isSecureContext '
  + 'crossOriginIsolated origin setTimeout clearTimeout setInterval clearInterval queueMicrotask structuredClone '
  + 'TextEncoder TextDecoder atob btoa AbortController AbortSignal Event EventTarget CustomEvent DOMException '
  + 'URL URLSearchParams Blob MessageChannel MessagePort MessageEvent ReadableStream WritableStream '
  + 'TransformStream CompressionStream DecompressionStream TextEncoderStream TextDecoderStream '
  + 'ByteLengthQueuingStrategy CountQueuingStrategy OffscreenCanvas OffscreenCanvasRenderingContext2D '
  + 'ImageData ImageBitmap Path2D DOMMatrix DOMPoint DOMRect'
).split(' ');

// Deletes what is not allowed from the global object and everything it inherits from. Returns the
// names of what would not go; constants are no danger and are not counted.
function removeGlobals() {
  const allowed = new Set(ALLOWED);
  const left = [];
  for (let owner = G; owner !== null && owner !== Object.prototype; owner = getPrototypeOf(owner)) {
    if (owner === EventTarget.prototype) continue;
    for (const name of ownKeys(owner)) {
      if (typeof name === 'symbol' || allowed.has(name)) continue;
      deleteProperty(owner, name);
      const kept = getOwnPropertyDescriptor(owner, name);
      if (kept && typeof kept.value !== 'number') left.push(name);
    }
  }
  return left;
}

let firstTimer = 0; // per shard
let lastTimer = 0; // per shard

// Takes functions only: a text with `import()` hangs Firefox's tab. Remembers which timers a shard
// has set, so that they end with it.
function guardTimer(name) {
  const native = G[name];
  const { [name]: guarded } = {
    [name](handler) {
      if (typeof handler !== 'function') throw new NativeTypeError('string timer handlers are disabled');
      lastTimer = apply(native, G, arguments);
      if (firstTimer === 0) firstTimer = lastTimer;
      return lastTimer;
    },
  };
  for (let owner = G; owner !== null; owner = getPrototypeOf(owner)) deleteProperty(owner, name);
  define(G, name, guarded, true);
}

export function clearTimers() {
  if (firstTimer === 0) return;
  for (let id = firstTimer; id <= lastTimer; id += 1) clearNativeTimeout(id);
  firstTimer = 0;
}

// Graphics processors are out of bounds, whatever path leads to them.
function guardCanvas() {
  if (typeof OffscreenCanvas === 'undefined') return;
  const native = OffscreenCanvas.prototype.getContext;
  const { getContext } = {
    getContext(kind, options) {
      if (kind !== '2d') return null;
      // Such a canvas is drawn by the processor.
      const { alpha, colorSpace } = options ?? { __proto__: null };
      return apply(native, this, [kind, { __proto__: null, alpha, colorSpace, willReadFrequently: true }]);
    },
  };
  define(OffscreenCanvas.prototype, 'getContext', getContext, true);
}

function guardClocks() {
  if (!hasFineClocks) return;
  const timeStamp = getter(Event.prototype, 'timeStamp');
  define(Performance.prototype, 'now', now, true);
  defineProperty(Event.prototype, 'timeStamp', { get() { return coarse(timeStamp(this)); } });
  // A mark keeps the exact time, which measures against it would reveal.
  for (const name of ['mark', 'measure']) define(Performance.prototype, name, () => {}, true);
  deleteProperty(DATA_CLASSES, 'PerformanceMark');
}

// Keys that take long to make are made outside of the executor, and go on being made after its end:
// so none may take long, and one is made at a time.
const MAX_ITERATIONS = 1000000;
const MAX_MODULUS_BITS = 4096;
const KEY_PARAMETERS = [
  'name', 'hash', 'salt', 'info', 'iterations', 'public', 'modulusLength', 'publicExponent', 'namedCurve', 'length',
];
const KEY_LIMITS = { __proto__: null, iterations: MAX_ITERATIONS, modulusLength: MAX_MODULUS_BITS };

// A copy, which says the same each time that it is asked.
function bounded(algorithm) {
  if (algorithm === null || (typeof algorithm !== 'object' && typeof algorithm !== 'function')) return algorithm;
  const copy = { __proto__: null };
  for (let i = 0; i < KEY_PARAMETERS.length; i += 1) {
    const name = KEY_PARAMETERS[i];
    let value = algorithm[name];
    if (value === undefined) continue;
    const limit = KEY_LIMITS[name];
    if (limit !== undefined) {
      value = +value;
      if (value > limit) throw new NativeTypeError(name + ' is more than ' + limit);
    }
    copy[name] = value;
  }
  return copy;
}

// PBKDF2 takes all its rounds and its salt anew for each block that it gives, and HKDF its `info`.
const DERIVED_BITS = 512;
// A round hashes about so many bytes. Salts as people use them count for nothing.
const ROUND_BYTES = 64;
const SHORT_BYTES = 1024;
const LENGTHS = [byteLength, getter(DataView.prototype, 'byteLength'), bufferLength];

function roundsOver(bytes) {
  for (let i = 0; i < LENGTHS.length; i += 1) {
    try {
      const length = LENGTHS[i](bytes);
      return length > SHORT_BYTES ? length / ROUND_BYTES : 0;
    } catch {
      // It is of another kind, or of none that the browser takes.
    }
  }
  return 0;
}

// Has the length that is asked for say the same each time, too.
function boundLength(name, given) {
  const how = given[0];
  if (name === 'generateKey' || given.length < 3 || how === null || typeof how !== 'object') return;
  // What is no number the browser refuses.
  const iterations = (how.iterations > 0 ? how.iterations : 0) + roundsOver(how.salt) + roundsOver(how.info);
  if (iterations === 0) return;
  let bits = 0;
  if (name === 'deriveBits') bits = given[2] = given[2] >>> 0;
  else {
    const kind = (given[2] = bounded(given[2]));
    // Without a length, that of a block of the longest hash.
    bits = typeof kind === 'object' && kind?.length !== undefined ? (kind.length >>>= 0) : 1024;
  }
  if (iterations * bits > MAX_ITERATIONS * DERIVED_BITS) {
    throw new NativeTypeError('iterations times length is more than ' + MAX_ITERATIONS * DERIVED_BITS);
  }
}

function guardKeys() {
  if (typeof SubtleCrypto === 'undefined') return;
  for (const name of ['generateKey', 'deriveKey', 'deriveBits']) {
    const native = SubtleCrypto.prototype[name];
    const { [name]: guarded } = {
      [name](algorithm) {
        const given = arguments;
        const make = () => apply(native, this, given);
        return new NativePromise((resolve, reject) => {
          given[0] = bounded(algorithm);
          boundLength(name, given);
          queueNativeWork(make, resolve, reject);
        });
      },
    };
    define(SubtleCrypto.prototype, name, guarded, true);
  }
}

export function harden() {
  guardTimer('setTimeout');
  guardTimer('setInterval');
  guardClocks();
  countWakeups();
  const left = removeGlobals();
  guardCanvas();
  guardKeys();
  deleteProperty(URL, 'createObjectURL');
  deleteProperty(URL, 'revokeObjectURL');
  guardNavigator();
  return left;
}
