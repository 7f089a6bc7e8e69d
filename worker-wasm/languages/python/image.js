// @ts-check
// An image of an interpreter, to which it can be rolled back any number of times: its memory, and all that Emscripten
// and Pyodide keep for it in JavaScript. A rollback isolates well-meaning code. It is no security boundary.

/** An image shares the equal pages of the image before it. */
const IMAGE_PAGE_BYTES = 64 << 10;
/** The globals that a call leaves changed if `exit()` ends it. `stack.js` describes them. */
const STACK_GLOBALS = ['__stack_pointer', 'stack_boundary', 'stack_evalBoundary', 'stack_status'];
/** Where, among its permanent references, Pyodide has the map from objects to their references. */
const REFERENCE_INDEX = 1;

/**
 * Returns a function that gives an object its present own properties again.
 * @param {Record<string, any>} object
 */
function keepProperties(object) {
  const kept = { ...object };
  return () => {
    for (const name of Object.keys(object)) if (!Object.hasOwn(kept, name)) delete object[name];
    Object.assign(object, kept);
  };
}

/**
 * Returns a function that gives a map its present entries again.
 * @param {Map<unknown, unknown>} map
 */
function keepEntries(map) {
  const kept = [...map];
  return () => {
    map.clear();
    for (const [key, value] of kept) map.set(key, value);
  };
}

/** @type {(one: Uint8Array, other: Uint8Array) => boolean} Both begin and end at multiples of four bytes. */
function arePagesEqual(one, other) {
  const [left, right] = [one, other].map((it) => new Int32Array(it.buffer, it.byteOffset, it.length / 4));
  let at = 0;
  while (at < left.length && left[at] === right[at]) at += 1;
  return at === left.length && at === right.length;
}

/** The memory that is in use between two calls. The stack, of 10 MB, is empty then. */
class MemoryCopy {
  /** @type {Map<number, Uint8Array>} By address. */
  pages = new Map();
  /** The size of the pages that no earlier copy has. */
  bytes = 0;

  /**
   * @param {any} module
   * @param {MemoryCopy} [earlier]
   */
  constructor(module, earlier) {
    this.module = module;
    this.end = module._sbrk(0) >>> 0;
    for (const [start, end] of [[0, module._emscripten_stack_get_end()], [module._emscripten_stack_get_base(), this.end]]) {
      for (let address = start; address < end; address += IMAGE_PAGE_BYTES) {
        const page = module.HEAPU8.subarray(address, Math.min(end, address + IMAGE_PAGE_BYTES));
        const shared = earlier?.pages.get(address);
        const isShared = shared !== undefined && arePagesEqual(page, shared);
        this.pages.set(address, isShared ? shared : page.slice());
        if (!isShared) this.bytes += page.length;
      }
    }
  }

  restore() {
    const { HEAPU8: memory, _sbrk: sbrk } = this.module;
    // Memory cannot shrink, and `numpy.empty` would show what it held.
    memory.fill(0, this.end, sbrk(0) >>> 0);
    for (const [address, page] of this.pages) memory.set(page, address);
  }
}

/**
 * Returns a function that restores the JavaScript objects that Python holds. Their reference counts are in the memory.
 * @param {any} module
 */
function keepReferences(module) {
  /** @type {unknown[]} */
  const table = [];
  try {
    for (;;) table.push(module.__hiwire_get(table.length));
  } catch {
    // Only a trap shows where the table ends.
  }
  const restoreIndex = keepEntries(module.__hiwire_immortal_get(REFERENCE_INDEX));
  return () => {
    for (const [index, value] of table.entries()) module.__hiwire_set(index, value);
    restoreIndex();
  };
}

/** The Python objects that JavaScript has got since an image. After a rollback, their addresses mean something else. */
class LentObjects {
  /** @type {Map<{ destroy: () => void }, number>} Functions that can be called once, with their addresses. Pyodide does not trace them. */
  callbacks = new Map();

  /** @param {any} module */
  constructor(module) {
    this.module = module;
    module.enable_pyproxy_allocation_tracing();
    this.earlier = new Set(module.pyproxy_alloc_map.keys());
    const registry = (this.registry = module.finalizationRegistry);
    module.finalizationRegistry = this.watcher = {
      register: (/** @type {any} */ target, /** @type {{ ptr: number }} */ held, /** @type {object} */ token) => {
        if (typeof target === 'function') this.callbacks.set(target, held.ptr);
        registry.register(target, held, token);
      },
      unregister: (/** @type {any} */ target) => {
        this.callbacks.delete(target);
        registry.unregister(target);
      },
    };
  }

  /** Makes each of them throw when it is used. */
  revoke() {
    const { module } = this;
    for (const [callback, address] of this.callbacks) {
      // The interpreter may have ended, and so must not free the object.
      module._Py_IncRef(address);
      callback.destroy();
    }
    for (const proxy of module.pyproxy_alloc_map.keys()) {
      if (this.earlier.has(proxy)) continue;
      const { shared } = module.PyProxy_getAttrsQuiet(proxy);
      Object.assign(shared, { ptr: 0, destroyed_msg: 'The Python process that owned this object has ended' });
      module.finalizationRegistry.unregister(shared);
      module.pyproxy_alloc_map.delete(proxy);
    }
    module.finalizationRegistry = this.watcher;
  }

  close() {
    const { module } = this;
    module.finalizationRegistry = this.registry;
    module.disable_pyproxy_allocation_tracing();
    module.pyproxy_alloc_map.clear();
  }
}

class InterpreterImage {
  /**
   * Returns `undefined` if the device lacks the memory. No Python code may be running.
   * @param {Pyodide} python
   * @param {InterpreterImage} [earlier] the latest image of this interpreter. Restoring that one ends the new one.
   */
  static take(python, earlier) {
    let memory;
    try {
      memory = new MemoryCopy(python._module, earlier?.memory);
    } catch (error) {
      // Firefox throws a string or an `InternalError`.
      if (error instanceof RangeError || /out of memory/i.test(String(error))) return undefined;
      throw error;
    }
    return new InterpreterImage(python, memory);
  }

  /**
   * @param {Pyodide} python
   * @param {MemoryCopy} memory
   */
  constructor(python, memory) {
    const module = python._module;
    this.memory = memory;
    this.globals = STACK_GLOBALS.map((name) => mainSymbols(module)[name]).map((global) => ({ global, value: global.value }));
    this.restoreReferences = keepReferences(module);
    this.restoreCompiledCode = python.compiler.keep();
    this.lent = new LentObjects(module);
    this.linker = new LinkerJournal(module);
    this.files = new FileJournal(python);
  }

  restore() {
    for (const { global, value } of this.globals) global.value = value;
    this.lent.revoke();
    this.memory.restore();
    this.restoreReferences();
    this.restoreCompiledCode();
    this.linker.rollBack();
    this.files.rollBack();
  }

  /** Restores an interpreter's first image for the last time, and stops watching it. */
  release() {
    this.restore();
    this.lent.close();
    this.linker.close();
    this.files.close();
  }
}
