// @ts-check
// Rolls Emscripten's dynamic linker back to an image, so that the libraries which came after it are linked again.
//
// The libraries of a snapshot are different. Their data is in the image, so they stay instantiated once they are.

/**
 * Lets a function table seem to shrink, by an assignment to its `length`. The linker puts each library at its end.
 * @param {WebAssembly.Table} table
 */
function makeShrinkable(table) {
  if (Object.hasOwn(table, 'length')) return;
  let capacity = table.length;
  const grow = (/** @type {number} */ slots) => {
    const { length } = table;
    if (length + slots > capacity) {
      WebAssembly.Table.prototype.grow.call(table, length + slots - capacity);
      capacity = length + slots;
    }
    Object.assign(table, { length: length + slots });
    return length;
  };
  Object.defineProperties(table, { length: { value: capacity, writable: true }, grow: { value: grow } });
}

class LinkerJournal {
  /** @type {Map<object, number>} The earlier slot, or 0, of each function that has got one beyond the image. */
  moved = new Map();

  /** @param {any} module */
  constructor(module) {
    const { GOT, LDSO, exportedFunctions, freeTableIndexes, unresolvedGOT, wasmTable } = module;
    this.module = module;
    makeShrinkable(wasmTable);
    const end = (this.end = wasmTable.length);

    const slots = module.functionSlots();
    const { set } = slots;
    const { push } = freeTableIndexes;
    this.close = () => {
      slots.set = set;
      freeTableIndexes.push = push;
    };
    const hooks = {
      set: (/** @type {object} */ target, /** @type {number} */ slot) => {
        if (slot >= end && !this.moved.has(target)) this.moved.set(target, slots.get(target) ?? 0);
        return set.call(slots, target, slot);
      },
      // A callback of `ctypes` that the image has must keep its slot.
      push: (/** @type {number} */ slot) => slot >= end && push.call(freeTableIndexes, slot),
    };
    this.hook = () => {
      slots.set = hooks.set;
      Object.assign(freeTableIndexes, { length: 0, push: hooks.push });
    };
    this.hook();

    const [addresses, exportCount, unresolved] = [new Set(Object.keys(GOT)), exportedFunctions.size, [...unresolvedGOT.values()]];
    const values = unresolved.map((it) => it.value);
    const libraries = Object.values(LDSO.loadedLibsByName).map((library) => ({ library, global: library.global }));
    this.libraryCount = this.countLibraries();
    this.undoLinking = [
      ...[LDSO.loadedLibsByName, LDSO.loadedLibsByHandle, mainSymbols(module)].map(keepProperties),
      keepEntries(unresolvedGOT),
      () => {
        for (const { library, global } of libraries) library.global = global;
        for (const [index, entry] of unresolved.entries()) entry.value = values[index];
        for (const name of Object.keys(GOT)) if (!addresses.has(name)) delete GOT[name];
        for (const name of [...exportedFunctions.keys()].slice(exportCount)) exportedFunctions.delete(name);
      },
    ];
  }

  countLibraries() {
    const { loadedLibsByName, loadedLibsByHandle } = this.module.LDSO;
    return Object.keys(loadedLibsByName).length + Object.keys(loadedLibsByHandle).length;
  }

  rollBack() {
    const { module, end } = this;
    const { wasmTable } = module;
    this.hook();
    // The tables of symbols have tens of thousands of entries, and most items link nothing.
    if (wasmTable.length === end && this.countLibraries() === this.libraryCount) return;
    for (const undo of this.undoLinking) undo();
    for (const [target, slot] of this.moved) module.mapFunction(target, slot);
    this.moved.clear();
    // This lets the browser free the instances.
    for (let slot = end; slot < wasmTable.length; slot += 1) wasmTable.set(slot, null);
    module.wasmTableMirror.length = wasmTable.length = end;
  }
}
