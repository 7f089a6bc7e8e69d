// @ts-check
// Detection of WebAssembly traps in programs, even of those that a library catches.
//
// JavaScript gets each WebAssembly function in a wrapper that sees what it throws. The engine gets the original back
// wherever it needs one: in imports, tables and globals.

import {
  apply, defineProperty, freeze, getOwnPropertyDescriptor, getter, NativeTypeError, textOf,
} from '../../boundary/api.js';
import { noteTrap } from '../failures.js';

export const OUT_OF_MEMORY = /out of memory|\bOOM\b|bad_alloc|allocation (?:of \d+ bytes )?failed|(?:cannot|could not|failed to|unable to) (?:allocate|enlarge|grow)|invalid array buffer length/i;

/** @param {any} thrown */
function isTrap(thrown) {
  const message = textOf(thrown?.message);
  if (OUT_OF_MEMORY.test(message) || /call stack size|too much recursion/.test(message)) return true;
  // Emscripten's `abort` throws this class too, and ffmpeg.wasm ends every successful command that way.
  return thrown instanceof WebAssembly.RuntimeError && !/^abort/i.test(message);
}

export function watchTraps() {
  if (typeof WebAssembly === 'undefined') return;
  /** @type {WeakMap<Function, Function>} */
  const wrappers = new WeakMap();
  /** @type {WeakMap<Function, Function>} */
  const originals = new WeakMap();
  const unwrap = (/** @type {any} */ value) => originals.get(value) ?? value;

  /** @type {(value: any) => any} */
  function wrap(value) {
    if (typeof value !== 'function' || originals.has(value)) return value;
    const known = wrappers.get(value);
    // A WebAssembly function is named by its index. Tables also hold JavaScript's own functions.
    if (known || !/^\d+$/.test(value.name)) return known ?? value;
    /** @type {(...given: unknown[]) => unknown} */
    const wrapper = (...given) => {
      try {
        return value(...given);
      } catch (thrown) {
        // The engine has rejected a wrapper as a `funcref` argument, before the function ran.
        if (thrown instanceof NativeTypeError && given.some((it) => unwrap(it) !== it)) return wrapper(...given.map(unwrap));
        if (isTrap(thrown)) noteTrap(thrown);
        throw thrown;
      }
    };
    for (const name of ['name', 'length']) defineProperty(wrapper, name, { value: value[name] });
    wrappers.set(value, wrapper);
    originals.set(wrapper, value);
    return wrapper;
  }

  /** A view of an object, which may be frozen or a proxy itself. @type {(object: any, map: (value: any) => any) => any} */
  const mapped = (object, map) => (Object(object) === object ? new Proxy({}, { get: (_, name) => map(object[name]) }) : object);
  /** @type {(given: unknown[]) => unknown[]} */
  const withOriginalImports = (given) => given.map((it, i) => (i === 1 ? mapped(it, (namespace) => mapped(namespace, unwrap)) : it));
  /** @type {(given: unknown[]) => unknown[]} */
  const withOriginals = (given) => given.map(unwrap);

  /** @type {(owner: any, name: string, handler: ProxyHandler<any>) => void} */
  const intercept = (owner, name, handler) => {
    if (!owner[name]) return;
    owner[name] = new Proxy(owner[name], Object.setPrototypeOf(handler, null));
    if (owner[name].prototype) owner[name].prototype.constructor = owner[name];
  };
  /** @type {(owner: object, names: string, convert: (given: unknown[]) => unknown[]) => void} */
  const convertArguments = (owner, names, convert) => names.split(' ').forEach((name) => intercept(owner, name, {
    apply: (native, receiver, given) => apply(native, receiver, convert(given)),
    construct: (native, given, newTarget) => Reflect.construct(native, convert(given), newTarget),
  }));

  const { Instance, Memory, Table, Global } = WebAssembly;
  convertArguments(WebAssembly, 'Instance instantiate instantiateStreaming', withOriginalImports);
  convertArguments(WebAssembly, 'Table Global promising', withOriginals);
  convertArguments(Table.prototype, 'set grow', withOriginals);
  intercept(Table.prototype, 'get', { apply: (native, table, given) => wrap(apply(native, table, given)) });
  const { get: getGlobal, set: setGlobal } = /** @type {any} */ (getOwnPropertyDescriptor(Global.prototype, 'value'));
  defineProperty(Global.prototype, 'value', {
    get() { return wrap(apply(getGlobal, this, [])); },
    set(value) { apply(setGlobal, this, [unwrap(value)]); },
  });
  // Emscripten catches this error, and lets `malloc` fail.
  intercept(Memory.prototype, 'grow', {
    apply(native, memory, given) {
      try {
        return apply(native, memory, given);
      } catch (thrown) {
        if (thrown instanceof RangeError) noteTrap(thrown);
        throw thrown;
      }
    },
  });

  const nativeExports = getter(Instance.prototype, 'exports');
  /** @type {WeakMap<object, object>} */
  const wrappedExports = new WeakMap();
  defineProperty(Instance.prototype, 'exports', {
    get() {
      if (!wrappedExports.has(this)) {
        const entries = Object.entries(nativeExports(this)).map(([name, value]) => [name, wrap(value)]);
        wrappedExports.set(this, freeze(Object.setPrototypeOf(Object.fromEntries(entries), null)));
      }
      return wrappedExports.get(this);
    },
  });
}
