// @ts-check
// Starts a variant of Pyodide's module in Node, with the runtime's stack guards but without its adapter.
import { readFileSync } from 'node:fs';
import { hideNode, loadPython, makeReproducible, pyodideFiles } from '../../../../worker-wasm/languages/python/loader.mjs';

/** Reads a file by its path from this directory. */
export const source = (/** @type {string} */ path) => readFileSync(new URL(path, import.meta.url), 'utf8');

/**
 * @param {string} folder has Pyodide in its `node_modules`
 * @param {string} module the variant's file
 */
export async function start(folder, module) {
  /** @type {Record<string, any>} */
  let exports = {};
  const { instantiate } = WebAssembly;
  Object.assign(WebAssembly, {
    instantiate: async (/** @type {BufferSource} */ bytes, /** @type {WebAssembly.Imports} */ imports) => {
      const made = await instantiate(bytes, imports);
      if (made.instance?.exports.pause_interval) ({ exports } = made.instance);
      return made;
    },
  });
  hideNode();
  makeReproducible();
  const python = await loadPython(pyodideFiles(folder, readFileSync(module)), { stdout() {} });
  const guardStack = new Function(`${source('../../../../worker-wasm/languages/python/stack.js')}\nreturn guardStack;`)();
  guardStack(python, exports, false);
  // This selects CPython's own collector, which all variants have. See `generations.rs`.
  python.runPython('import gc; gc.set_threshold(2000, 10, -1); gc.collect()');
  return { python, exports };
}
