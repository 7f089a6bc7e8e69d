// @ts-check
// Starts a variant of Pyodide's module in Node, with the runtime's stack guards but without its adapter.
import { readdirSync, readFileSync, writeSync } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import { hideNode, loadPython, makeReproducible, pyodideFiles } from '../../../../worker-wasm/languages/python/loader.mjs';

/** The heat of five calls, after which CPython has specialised most instructions. `records.rs` describes both. */
const [THRESHOLD, OBSERVATIONS] = [240, 150];
const FAILURE_RATE = 0.02;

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

/**
 * Copies a folder of this machine into Python's file system.
 * @param {Awaited<ReturnType<typeof start>>['python']} python
 * @param {string} folder
 * @param {string} target
 */
export function copyInto(python, folder, target) {
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile() || entry.name.endsWith('.pyc')) continue;
    const directory = join(target, entry.parentPath.slice(folder.length));
    python.FS.mkdirTree(directory);
    python.FS.writeFile(join(directory, entry.name), readFileSync(join(entry.parentPath, entry.name)));
  }
}

/**
 * Switches the compiler on, for all code that runs a few times. A translation that fails ends the process.
 * @param {Awaited<ReturnType<typeof start>>} interpreter
 * @param {string} folder has the translator
 * @param {string} mode `compiled`; `failing`, in which guards also fail at random; or `omit:FILE:LINE`, which leaves out a guard
 */
export function compileEarly({ python, exports }, folder, mode) {
  const Compiler = new Function(`${source('../../../../worker-wasm/languages/python/compiler.js')}\nreturn Compiler;`)();
  const compiler = new Compiler(python, exports, readFileSync(join(folder, 'translator.wasm')));
  /** @type {Map<string, number>} */
  const numbers = new Map([[mode.replace('omit:', ''), 0]]);
  const reached = new Set();
  let state = 1;
  compiler.probes = {
    identify(/** @type {string} */ file, /** @type {number} */ line) {
      const place = `${basename(file)}:${line}`;
      if (!numbers.has(place)) numbers.set(place, numbers.size);
      return numbers.get(place);
    },
    probe(/** @type {number} */ number) {
      if (number !== 0) return reached.add(number).size;
      state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
      return Number(mode === 'failing' && state < FAILURE_RATE * 2 ** 32);
    },
    failed(/** @type {unknown} */ error) {
      // Deep recursion can use up the engine's stack.
      if (error instanceof RangeError) return;
      writeSync(process.stderr.fd, `a translation has failed: ${error instanceof Error ? error.stack : error}\n`);
      process.exit(1);
    },
  };
  compiler.select('');
  const setPatience = (/** @type {number} */ patience) => exports.compiled_set_thresholds(THRESHOLD, OBSERVATIONS, patience);
  setPatience(OBSERVATIONS);
  return { setPatience, reached: () => [...numbers].filter(([, number]) => reached.has(number)).map(([place]) => place) };
}
