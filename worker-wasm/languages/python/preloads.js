// @ts-check
// Chooses the imports that a command's image holds. `preloads.py` makes them, and hides them until the script asks.
//
// The choice is a guess from earlier items, and no result depends on it: an item that has not asked for every preloaded
// import runs again without those.

/** @typedef {[key: string, ms: number]} MadeImport The key is JSON, and has all that `preloads.py` needs to repeat it. */

/** Imports that take less of an item's time are not worth the risk of running an item twice. */
const MIN_IMPORT_SHARE = 0.1;
/** Each wrong guess multiplies the number of items in a row that must make an import, so wrong guesses become rare. */
const PATIENCE_FACTOR = 4;

class PreloadChoice {
  /** @type {string[]} The imports for the next image, in their order. */
  keys = [];
  /** @type {Map<string, number>} How many items in a row have made each import themselves. */
  streaks = new Map();
  /** @type {Set<string>} Imports that do more than load code, so that each item has to make them. */
  rejected = new Set();
  patience = 1;

  /** @param {string} key */
  reject(key) {
    this.rejected.add(key);
    this.keys = this.keys.filter((it) => it !== key);
  }

  /**
   * Drops the preloads that an item has not asked for. Returns whether there were any.
   * @param {MadeImport[]} imports
   */
  dropUnused(imports) {
    const used = this.keys.filter((key) => imports.some((it) => it[0] === key));
    if (used.length === this.keys.length) return false;
    this.keys = used;
    this.patience *= PATIENCE_FACTOR;
    return true;
  }

  /**
   * Learns from an item that has used all preloads. Returns whether `keys` has grown.
   * @param {MadeImport[]} imports
   * @param {number} itemMs
   */
  learn(imports, itemMs) {
    const own = imports.filter(([key]) => !this.keys.includes(key) && !this.rejected.has(key));
    this.streaks = new Map(own.map(([key]) => [key, (this.streaks.get(key) ?? 0) + 1]));
    const due = own.filter(([key]) => (this.streaks.get(key) ?? 0) >= this.patience);
    if (due.length === 0 || due.reduce((sum, [, ms]) => sum + ms, 0) < MIN_IMPORT_SHARE * itemMs) return false;
    const chosen = new Set([...this.keys, ...due.map(([key]) => key)]);
    this.keys = [...new Set(imports.map(([key]) => key))].filter((key) => chosen.has(key));
    this.patience = Math.max(this.patience, PATIENCE_FACTOR);
    return true;
  }
}

/** Tells `module_state.py` which dictionaries have been written to. Its callback ends with the image that has it. */
class DictionaryWatcher {
  /** @type {number | undefined} */
  id;

  /**
   * @param {any} module
   * @param {Set<number>} written gets their addresses
   */
  constructor(module, written) {
    this.module = module;
    this.written = written;
  }

  /** @param {string} addresses */
  watch(addresses) {
    const { module, written } = this;
    /** @type {(event: number, address: number) => number} */
    const callback = (_, address) => (written.add(address >>> 0), 0);
    this.id ??= module._PyDict_AddWatcher(module.addFunction(callback, 'iiiii'));
    for (const address of addresses.match(/\d+/g) ?? []) module._PyDict_Watch(this.id, Number(address));
  }

  takeWritten() {
    const addresses = [...this.written].join(' ');
    this.written.clear();
    return addresses;
  }
}
