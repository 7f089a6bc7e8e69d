// @ts-check
// All that the other layers get from the boundary. They run after `harden` and can import no other file of this directory,
// so a mistake in them gives job code nothing beyond this list.

// Captured built-ins. Of the globals that `harden` removes, these keep only `reader`, which reads blobs, `userAgent`, and
// `tellFrame`, whose first message the broker holds and does not read.
export {
  addListener, apply, awaitable, base64ToText, bufferLength, byteLength, Bytes, charCodeAt, clearNativeTimeout, Codes,
  decode, define, defineProperty, deleteProperty, eachOfMap, eachOfSet, encode, errorColumn, errorLine, errorMessage,
  freeze, G, getOwnPropertyDescriptor, getPrototypeOf, getter, imul, indexOf, isArray, isSecure, keys, kindOf,
  listLength, match, MathObject, NativePromise, nativeRandom, NativeSyntaxError, NativeTypeError, now,
  ObjectPrototype, ownKeys, parse, preventDefault, readBytes, reader, readText, rejectionReason, removeListener, round,
  setNativeTimeout, sliceFile, sliceText, sortList, stopPropagation, stringify, tellFrame, textOf, textToBase64,
  TypedArray, uncurry, userAgent,
} from './primordials.js';

// Messages to the runtime, which distrusts them.
export { postBytes, postReport } from './port.js';

// The functions that compile text. Where the import guard is needed, these are its replacements.
export {
  AsyncFunctionCompiler, FunctionCompiler, globalEval, hasImportGuard, prepareGuardedText,
} from './import-guard.js';

// What programs get back of the removed globals.
export { DATA_CLASSES, NativeRequest } from './data-classes.js';
export { decodeImage } from './native-work.js';
export { extendNavigator } from './navigator.js';

// The state of the guards, and of the executor.
export { ALLOWED, clearTimers } from './guards.js';
export { isRunning, lastTimerDue, MIN_AWAITED_TIMER_MS, setRunning, wakeups } from './idle.js';
export { listenForWork } from './inbox.js';
export { libmBase64 } from './start.js';
