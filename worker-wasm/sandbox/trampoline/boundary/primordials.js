// The built-ins as they were before any job code ran.
//
// The rule that a newcomer would break: job code can replace everything that it can reach, so once it ran nothing may
// look up a property that is not its own. Primordials are captured here, loops count, replies are strings, descriptors
// and records have no prototype. No iterators, no spread, no `push`, no promise resolved with an object.

export const G = globalThis;
export const { apply, defineProperty, deleteProperty, getOwnPropertyDescriptor, getPrototypeOf, ownKeys } = Reflect;
export const uncurry = (method) => apply(Function.prototype.bind, Function.prototype.call, [method]);
export const getter = (owner, name) => uncurry(getOwnPropertyDescriptor(owner, name).get);

export const { freeze, keys } = Object;
export const { imul, random: nativeRandom, round } = Math;
export const MathObject = Math;
export const { parse, stringify } = JSON;
export const NativePromise = Promise;
const PromisePrototype = Promise.prototype;
export const NativeSyntaxError = SyntaxError;
export const NativeTypeError = TypeError;
export const textOf = String;
export const { isArray } = Array;
export const ObjectPrototype = Object.prototype;
export const Codes = Uint16Array;
export const isSecure = isSecureContext;
export const { userAgent } = navigator;
// Chromium's clocks had steps of 5 microseconds until version 91, which made them 100.
export const hasFineClocks = /Chrome\/90\./.test(userAgent);
export const coarse = (ms) => round(ms * 10) / 10;
const nativeNow = performance.now.bind(performance);
export const now = hasFineClocks ? () => coarse(nativeNow()) : nativeNow;
export const tellFrame = postMessage.bind(G);
const startTimer = setTimeout.bind(G);
// Its timers do not end with a shard. The browser never gets a text from it, which it would compile.
export const setNativeTimeout = (handler, ms) => startTimer(() => handler(), ms);
export const clearNativeTimeout = clearTimeout.bind(G);

export const charCodeAt = uncurry(String.prototype.charCodeAt);
export const indexOf = uncurry(String.prototype.indexOf);
export const sliceText = uncurry(String.prototype.slice);
export const decode = uncurry(TextDecoder.prototype.decode);
export const encode = uncurry(TextEncoder.prototype.encode);
export const TypedArray = getPrototypeOf(Uint8Array);
export const byteLength = getter(TypedArray.prototype, 'byteLength');
export const bufferLength = getter(ArrayBuffer.prototype, 'byteLength');
export const sortList = uncurry(Array.prototype.sort);
export const eachOfMap = uncurry(Map.prototype.forEach);
export const eachOfSet = uncurry(Set.prototype.forEach);
const hasOwn = uncurry(Object.prototype.hasOwnProperty);
export const kindOf = uncurry(Object.prototype.toString);
export const match = uncurry(RegExp.prototype.exec);
export const listLength = getter(TypedArray.prototype, 'length');
export const Bytes = Uint8Array;
export const base64ToText = atob;
export const textToBase64 = btoa;
export const reader = new FileReaderSync();
export const readBytes = uncurry(FileReaderSync.prototype.readAsArrayBuffer);
export const readText = uncurry(FileReaderSync.prototype.readAsText);
export const sliceFile = uncurry(Blob.prototype.slice);
export const addListener = uncurry(EventTarget.prototype.addEventListener);
export const removeListener = uncurry(EventTarget.prototype.removeEventListener);
export const preventDefault = uncurry(Event.prototype.preventDefault);
export const stopPropagation = uncurry(Event.prototype.stopImmediatePropagation);
export const eventData = getter(MessageEvent.prototype, 'data');
export const eventPorts = getter(MessageEvent.prototype, 'ports');
export const errorMessage = getter(ErrorEvent.prototype, 'message');
export const errorLine = getter(ErrorEvent.prototype, 'lineno');
export const errorColumn = getter(ErrorEvent.prototype, 'colno');
export const rejectionReason = getter(PromiseRejectionEvent.prototype, 'reason');
export const post = uncurry(MessagePort.prototype.postMessage);
export const then = uncurry(NativePromise.prototype.then);
export const startPort = uncurry(MessagePort.prototype.start);

export const define = (owner, name, value, writable) =>
  defineProperty(owner, name, { __proto__: null, value, writable, configurable: writable, enumerable: true });

// `await` calls nothing of job code's if the promise's constructor is the native one. The promise must be awaited at once.
// It gets a constructor of its own only if job code has replaced the inherited one, because V8 then leaves its fast path
// for all promises, and every `await` of the job takes twice as long.
export function awaitable(promise) {
  const inherited = getOwnPropertyDescriptor(PromisePrototype, 'constructor');
  const isIntact = inherited !== undefined && hasOwn(inherited, 'value') && inherited.value === NativePromise;
  if (!isIntact) defineProperty(promise, 'constructor', { __proto__: null, value: NativePromise });
  return promise;
}
