// These files together run first in every executor (a dedicated `data:` worker of the sandbox frame) and stay between
// job code and the port to the runtime. `crates/page-builder/src/sources.rs` puts them into one function, in its order.
//
// Lives there: what job code may see, how a shard is run, and how its outcome becomes text. Not there: deadlines, blame
// and retries (the runtime's), the choice of what runs.
//
// The rule that a newcomer would break: job code can replace everything that it can reach, so once it ran nothing may
// look up a property that is not its own. Primordials are captured here, loops count, replies are strings, descriptors
// and records have no prototype. No iterators, no spread, no `push`, no promise resolved with an object.

const G = globalThis;
const { apply, defineProperty, deleteProperty, getOwnPropertyDescriptor, getPrototypeOf, ownKeys } = Reflect;
const uncurry = (method) => apply(Function.prototype.bind, Function.prototype.call, [method]);
const getter = (owner, name) => uncurry(getOwnPropertyDescriptor(owner, name).get);

// The functions that compile text. `import-guard.js` may replace them before job code runs.
let AsyncFunctionCompiler = (async () => {}).constructor;
let FunctionCompiler = Function;
let globalEval = eval;
const { freeze, keys } = Object;
const { imul, random: nativeRandom, round } = Math;
const MathObject = Math;
const { parse, stringify } = JSON;
const NativePromise = Promise;
const PromisePrototype = Promise.prototype;
const NativeSyntaxError = SyntaxError;
const NativeTypeError = TypeError;
const textOf = String;
const { isArray } = Array;
const ObjectPrototype = Object.prototype;
const Codes = Uint16Array;
const isSecure = isSecureContext;
// Chromium's clocks had steps of 5 microseconds until version 91, which made them 100.
const hasFineClocks = /Chrome\/90\./.test(navigator.userAgent);
const coarse = (ms) => round(ms * 10) / 10;
const nativeNow = performance.now.bind(performance);
const now = hasFineClocks ? () => coarse(nativeNow()) : nativeNow;
const tellFrame = postMessage.bind(G);
const setNativeTimeout = setTimeout.bind(G);
const clearNativeTimeout = clearTimeout.bind(G);

const charCodeAt = uncurry(String.prototype.charCodeAt);
const indexOf = uncurry(String.prototype.indexOf);
const sliceText = uncurry(String.prototype.slice);
const decode = uncurry(TextDecoder.prototype.decode);
const encode = uncurry(TextEncoder.prototype.encode);
const TypedArray = getPrototypeOf(Uint8Array);
const byteLength = getter(TypedArray.prototype, 'byteLength');
const bufferLength = getter(ArrayBuffer.prototype, 'byteLength');
const sortList = uncurry(Array.prototype.sort);
const eachOfMap = uncurry(Map.prototype.forEach);
const eachOfSet = uncurry(Set.prototype.forEach);
const hasOwn = uncurry(Object.prototype.hasOwnProperty);
const kindOf = uncurry(Object.prototype.toString);
const match = uncurry(RegExp.prototype.exec);
const listLength = getter(TypedArray.prototype, 'length');
const Bytes = Uint8Array;
const base64ToText = atob;
const textToBase64 = btoa;
const reader = new FileReaderSync();
const readBytes = uncurry(FileReaderSync.prototype.readAsArrayBuffer);
const readText = uncurry(FileReaderSync.prototype.readAsText);
const sliceFile = uncurry(Blob.prototype.slice);
const addListener = uncurry(EventTarget.prototype.addEventListener);
const removeListener = uncurry(EventTarget.prototype.removeEventListener);
const preventDefault = uncurry(Event.prototype.preventDefault);
const stopPropagation = uncurry(Event.prototype.stopImmediatePropagation);
const eventData = getter(MessageEvent.prototype, 'data');
const eventPorts = getter(MessageEvent.prototype, 'ports');
const errorMessage = getter(ErrorEvent.prototype, 'message');
const errorLine = getter(ErrorEvent.prototype, 'lineno');
const errorColumn = getter(ErrorEvent.prototype, 'colno');
const rejectionReason = getter(PromiseRejectionEvent.prototype, 'reason');
const post = uncurry(MessagePort.prototype.postMessage);
const then = uncurry(NativePromise.prototype.then);
const startPort = uncurry(MessagePort.prototype.start);

const define = (owner, name, value, writable) =>
  defineProperty(owner, name, { __proto__: null, value, writable, configurable: writable, enumerable: true });
