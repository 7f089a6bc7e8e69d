// @ts-check
// Snapshots of an interpreter that has loaded shared libraries, which Pyodide's own snapshots cannot hold. This file
// and the hooks in `linking.mjs` have all that depends on the internals of Emscripten's dynamic linker.
//
// A restored interpreter has the libraries' data in its memory, and stubs in their table slots. The first call of a stub
// instantiates its library at the recorded addresses, without relocations and constructors. Most are never called.

/**
 * @typedef {object} SavedLibrary
 * @property {string} path
 * @property {SnapshotPart} [edited] the binary, if it differs from the wheel's
 * @property {[base: number, size: number]} memory
 * @property {[base: number, size: number]} table
 * @property {[slot: number, name: string][]} addedSlots exports that the linker has put into the table
 * @property {Record<string, number>} providers the library behind each imported function that is another's
 * @property {string[]} offered the exports whose addresses later libraries would import from this one
 * @property {string[]} handles the results of `dlopen`
 */
/**
 * @typedef {object} InterpreterState
 * @property {number} memoryBytes
 * @property {[address: number, part: SnapshotPart][]} memory
 * @property {number} tableLength
 * @property {SnapshotPart} stubs
 * @property {SavedLibrary[]} libraries
 * @property {[slot: number, name: string][]} mainSlots the same as `addedSlots`, for the interpreter's own functions
 * @property {number[][]} closures the arguments that create each callback of `ctypes`
 * @property {Record<string, number>} addresses the global offset table
 * @property {unknown} references Pyodide's record of the JavaScript objects that Python holds
 * @property {[path: string, content: SnapshotPart | null][]} files those that the imports wrote; `null` for a directory
 * @property {{ fd: number, path: string, flags: number, position: number }[]} openFiles
 */

/** Memory is copied in parts of this size, so that neither taking nor restoring holds a second copy of it. */
const MEMORY_PART_BYTES = 4 << 20;
/** The index that stands for the interpreter itself among the libraries. */
const MAIN_MODULE = -1;

/** @type {(module: any) => Record<string, any>} The symbols of the interpreter, and of Emscripten's JavaScript. */
const mainSymbols = (module) => module.LDSO.loadedLibsByName.__main__.exports;

/** Watches an interpreter from before its first library on. It throws `UnknownModule` for a state that it cannot save. */
class SnapshotRecorder {
  /** @type {any[]} What the linker has told about each library. */
  libraries = [];
  /** @type {Map<number, number[]>} By table slot. */
  closures = new Map();
  /** @type {Map<string, number>} The modification times before the imports. */
  times = new Map();

  /** @param {Pyodide} python */
  constructor(python) {
    const module = python._module;
    this.python = python;
    this.firstSlot = module.wasmTable.length;
    this.references = module._hiwire_num_refs();
    module.onClosure = (/** @type {number[]} */ call) => this.closures.set(call[4], call);
    module.onLibrary = (/** @type {any} */ { binary, ...library }) => {
      // The binary is read at once, since keeping all of them would take 40 MB.
      try {
        this.libraries.push({ ...library, ...functionsOf(binary, library.tableBase) });
      } catch {
        this.libraries.push(undefined);
      }
    };
  }

  noteFiles() {
    for (const [path, node] of nodesBelow(this.python.FS.root)) this.times.set(path, node.mtime);
  }

  /**
   * Leaves the files that `add` creates out of the snapshot, like those from before the imports.
   * @param {() => void} add
   */
  noteFilesOf(add) {
    const before = nodesBelow(this.python.FS.root);
    add();
    for (const [path, node] of nodesBelow(this.python.FS.root)) if (!before.has(path)) this.times.set(path, node.mtime);
  }

  stop() {
    this.python._module.onClosure = this.python._module.onLibrary = undefined;
  }

  /** The bytes of memory in use, which are nearly all of the snapshot. */
  size() {
    return this.python._module._sbrk(0) >>> 0;
  }

  /**
   * @param {SnapshotWriter} file
   * @param {Wheels} wheels
   * @returns {InterpreterState}
   */
  save(file, wheels) {
    const { FS, _module: module } = this.python;
    const references = this.saveReferences();
    const openFiles = FS.streams.filter((/** @type {any} */ it) => it?.fd > 2);
    expectKnown(openFiles.every((/** @type {any} */ it) => FS.isFile(it.node.mode) && FS.analyzePath(it.path).object === it.node));
    const linked = this.saveLinking(file, wheels);
    const files = this.saveFiles(file);
    /** @type {InterpreterState['memory']} */
    const memory = [];
    // The stack, of 10 MB, is empty between two calls.
    for (const [start, end] of [[0, module._emscripten_stack_get_end()], [module._emscripten_stack_get_base(), this.size()]]) {
      for (let from = start; from < end; from += MEMORY_PART_BYTES) {
        memory.push([from, file.add(module.HEAPU8.subarray(from, Math.min(end, from + MEMORY_PART_BYTES)))]);
      }
    }
    return {
      ...linked, references, files, memory,
      memoryBytes: module.HEAPU8.length,
      openFiles: openFiles.map((/** @type {any} */ { fd, path, flags, position }) => ({ fd, path, flags, position })),
    };
  }

  saveReferences() {
    const module = this.python._module;
    try {
      expectKnown(module._hiwire_num_refs() === this.references);
      return module.API.serializeHiwireState();
    } catch {
      throw new UnknownModule();
    }
  }

  /**
   * @param {SnapshotWriter} file
   * @returns {InterpreterState['files']}
   */
  saveFiles(file) {
    const { FS } = this.python;
    const nodes = nodesBelow(FS.root);
    expectKnown([...this.times.keys()].every((path) => nodes.has(path)));
    return [...nodes].filter(([path, node]) => this.times.get(path) !== node.mtime && !path.startsWith('/dev/')).map(([path, node]) => {
      expectKnown(FS.isDir(node.mode) || FS.isFile(node.mode));
      return [path, FS.isDir(node.mode) ? null : file.add(FS.readFile(path))];
    });
  }

  /**
   * @param {SnapshotWriter} file
   * @param {Wheels} wheels
   */
  saveLinking(file, wheels) {
    const { FS, _module: module } = this.python;
    const { GOT, LDSO, exportedFunctions, wasmTable } = module;
    expectKnown(this.libraries.every((it) => it && LDSO.loadedLibsByName[it.name]?.global === false));
    expectKnown(this.libraries.length === Object.keys(LDSO.loadedLibsByName).length - 1);

    /** @type {Map<number, Stub>} */
    const stubs = new Map();
    for (const [library, { slots, types }] of this.libraries.entries()) {
      for (const [slot, index] of slots) stubs.set(slot, { slot, type: types[index], library });
    }
    /** @type {Map<unknown, number>} The library that defines each exported function. */
    const owners = new Map();
    /** @type {(exports: Record<string, unknown>, library: number) => [number, string][]} */
    const addedSlotsOf = (exports, library) => Object.entries(exports).flatMap(([name, value]) => {
      if (typeof value !== 'function' || owners.has(value)) return [];
      owners.set(value, library);
      const slot = module.getFunctionAddress(value);
      if (slot < this.firstSlot || stubs.has(slot)) return [];
      // The name of an exported function is its index.
      if (library !== MAIN_MODULE) stubs.set(slot, { slot, type: this.libraries[library].types[+value.name], library });
      return [[slot, name]];
    });
    const mainSlots = addedSlotsOf(mainSymbols(module), MAIN_MODULE);
    const addedSlots = this.libraries.map((it, library) => addedSlotsOf(it.instance.exports, library));
    const free = new Set(module.freeTableIndexes);
    const closures = [...this.closures].filter(([slot]) => !free.has(slot) && !stubs.has(slot) && !mainSlots.some((it) => it[0] === slot));
    const known = new Set([...free, ...mainSlots.map(([slot]) => slot), ...closures.map(([slot]) => slot)]);
    for (let slot = this.firstSlot; slot < wasmTable.length; slot += 1) {
      expectKnown(stubs.get(slot)?.type !== undefined || (!stubs.has(slot) && (known.has(slot) || wasmTable.get(slot) === null)));
    }

    const libraries = this.libraries.map(({ name: path, module: compiled, instance, metadata, memoryBase, tableBase, resolveSymbol }, library) => {
      const exported = Object.keys(instance.exports);
      // These make the linker evaluate JavaScript.
      expectKnown(!exported.some((name) => /^__(em_js__|start_em_asm)/.test(name)));
      const imports = WebAssembly.Module.imports(compiled).filter(({ kind, name }) => kind === 'function' && !(name in mainSymbols(module)));
      const providers = imports.map(({ name }) => [name, owners.get(resolveSymbol(name)) ?? library]).filter(([, it]) => it !== library);
      return /** @type {SavedLibrary} */ ({
        path,
        edited: wheels.originalLibrary(path) ? undefined : file.add(FS.readFile(path)),
        memory: [memoryBase, metadata.memorySize],
        table: [tableBase, metadata.tableSize],
        addedSlots: addedSlots[library],
        providers: Object.fromEntries(providers),
        offered: exported.filter((name) => exportedFunctions.get(name) === instance.exports[name]),
        handles: Object.keys(LDSO.loadedLibsByHandle).filter((handle) => LDSO.loadedLibsByHandle[handle].name === path),
      });
    });
    return {
      libraries, mainSlots,
      tableLength: wasmTable.length,
      stubs: file.add(stubModule([...stubs.values()])),
      closures: closures.map(([, call]) => call),
      addresses: Object.fromEntries(Object.keys(GOT).map((name) => [name, GOT[name].value]).filter(([, value]) => value !== -1)),
    };
  }
}

/** The start of an interpreter from a snapshot. All of the file is read and checked at once, so a later loss does no harm. */
class Restoration {
  /** @type {Pyodide} */
  python;
  /** @type {WebAssembly.Exports[]} Of the libraries that are instantiated. */
  instances = [];

  /**
   * @param {SnapshotReader} file
   * @param {Wheels} wheels
   */
  constructor(file, wheels) {
    this.file = file;
    this.wheels = wheels;
    this.state = /** @type {InterpreterState} */ (file.header.state);
    this.edited = this.state.libraries.map((it) => it.edited && file.read(it.edited));
  }

  /**
   * Takes the place of Pyodide's `restoreSnapshot`, which runs before any Python code.
   * @param {any} module
   */
  fill(module) {
    const { file, state } = this;
    this.python = { _module: module, FS: module.FS, ERRNO_CODES: module.ERRNO_CODES };
    if (state.memoryBytes > module.HEAPU8.length && !module.growMemory(state.memoryBytes)) throw new RangeError('out of memory');
    for (const [address, part] of state.memory) module.HEAPU8.set(file.read(part), address);
    // The address of the call trampoline, which `stack.js` sets for this engine.
    module.HEAP32[(module.__PyRuntime + module.HEAP32[module.__PyEM_EMSCRIPTEN_TRAMPOLINE_OFFSET / 4]) / 4] = 0;
    this.fillTable(module);
    this.registerLibraries(module);
    return state.references;
  }

  /** @param {any} module */
  fillTable(module) {
    const { file, state } = this;
    const { wasmTable: table } = module;
    const main = mainSymbols(module);
    // This builds the linker's map from functions to slots, which is faster without the stubs.
    module.getFunctionAddress(main.malloc);
    table.grow(state.tableLength - table.length);
    const load = (/** @type {number} */ library) => void this.instantiate(library);
    new WebAssembly.Instance(new WebAssembly.Module(/** @type {BufferSource} */ (file.read(state.stubs))), { env: { load, table } });
    for (const [slot, name] of state.mainSlots) {
      module.freeTableIndexes.push(slot);
      expectKnown(module.addFunction(main[name], main[name].sig) === slot);
    }
    for (const call of state.closures) main.ffi_prep_closure_loc_js(...call);
  }

  /**
   * Lets later calls of `dlopen` and `dlsym` find the libraries and their symbols.
   * @param {any} module
   */
  registerLibraries(module) {
    const { GOT, LDSO, exportedFunctions } = module;
    const { addresses, libraries } = this.state;
    /** @type {Map<string, () => Record<string, unknown>>} */
    const offers = new Map();
    for (const [library, { path, memory, table, handles, offered }] of libraries.entries()) {
      /** @type {Record<string, unknown> | undefined} */
      let relocated;
      const get = () => {
        if (relocated !== undefined) return relocated;
        const exports = this.instantiate(library);
        module.wasmTableMirror.fill(undefined, table[0], table[0] + table[1]);
        module.updateTableMap(...table);
        return (relocated = module.relocateExports(exports, memory[0]));
      };
      const record = Object.defineProperties(module.newDSO(path), { global: { value: false }, exports: { get } });
      for (const handle of handles) LDSO.loadedLibsByHandle[handle] = record;
      for (const name of offered) offers.set(name, get);
    }
    const { get, has } = Map.prototype;
    exportedFunctions.has = (/** @type {string} */ name) => offers.has(name) || has.call(exportedFunctions, name);
    exportedFunctions.get = (/** @type {string} */ name) => offers.get(name)?.()[name] ?? get.call(exportedFunctions, name);
    // Few of the many thousand entries are ever needed, so each is created when the table itself lacks it.
    Object.setPrototypeOf(GOT, new Proxy({}, {
      get(_, name) {
        if (typeof name !== 'string' || !Object.hasOwn(addresses, name)) return undefined;
        return (GOT[name] = new WebAssembly.Global({ value: 'i32', mutable: true }, addresses[name]));
      },
    }));
  }

  /**
   * @param {number} library
   * @returns {WebAssembly.Exports}
   */
  instantiate(library) {
    if (library in this.instances) return this.instances[library];
    const module = this.python._module;
    const { path, memory: [memoryBase, memorySize], table: [tableBase], addedSlots, providers } = this.state.libraries[library];
    const binary = this.edited[library] ?? this.wheels.originalLibrary(path)?.read(this.python);
    /** @param {string} name */
    const linked = (name) => {
      /** @type {any} */
      let target;
      return (/** @type {unknown[]} */ ...values) => {
        target ??= this.instantiate(Object.hasOwn(providers, name) ? providers[name] : library)[name];
        if (target === undefined) throw new Error(`Dynamic linking error: cannot resolve symbol ${name}`);
        return target(...values);
      };
    };
    /** @type {Record<string, number>} */
    const bases = { __memory_base: memoryBase, __table_base: tableBase };
    const env = new Proxy({}, { get: (_, /** @type {string} */ name) => bases[name] ?? mainSymbols(module)[name] ?? linked(name) });
    const compiled = new WebAssembly.Module(/** @type {BufferSource} */ (binary));
    // Instantiation writes the library's initial data over what it holds by now.
    const data = module.HEAPU8.slice(memoryBase, memoryBase + memorySize);
    const { exports } = new WebAssembly.Instance(compiled, { env, wasi_snapshot_preview1: env, 'GOT.mem': module.GOT, 'GOT.func': module.GOT });
    module.HEAPU8.set(data, memoryBase);
    for (const [slot, name] of addedSlots) {
      module.setWasmTableEntry(slot, exports[name]);
      module.mapFunction(exports[name], slot);
    }
    return (this.instances[library] = exports);
  }

  /**
   * Restores the file system, once Pyodide has started.
   * @param {Pyodide} python
   */
  finish(python) {
    const { FS } = python;
    const { file, state } = this;
    this.wheels.mount(python);
    for (const [library, binary] of this.edited.entries()) {
      // Opening the wheel's file would edit it again, with other addresses.
      if (binary) addLazyFile(python, FS.root, state.libraries[library].path, binary.length, () => binary.slice());
    }
    for (const [path, content] of state.files) {
      if (content === null) FS.mkdirTree(path);
      else FS.writeFile(path, file.read(content));
    }
    for (const { fd, path, flags, position } of state.openFiles) {
      const stream = Object.assign(FS.open(path, flags), { position });
      if (stream.fd === fd) continue;
      FS.dupStream(stream, fd);
      FS.close(stream);
    }
    // Each start of Pyodide puts the working directory in front.
    python.runPython("__import__('sys').path.remove('')");
  }
}
