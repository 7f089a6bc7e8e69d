// @ts-check
// This file, which changes files of Pyodide, is under their licence: MPL 2.0, https://www.mozilla.org/MPL/2.0/
//
// Pyodide's loader as the build runs it in Node: patched, and with the same behaviour on every machine.
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { UNSIGNED_ADDRESSES } from './high-addresses.mjs';
import { FASTER_LINKING, PROCESS_HOOKS, SNAPSHOT_HOOKS } from './linking.mjs';

/** A text of `pyodide.asm.mjs` and its replacement, which leaves it to `stack.js` to install the call trampoline. */
const EXPOSED_TRAMPOLINE = ['addOnPreRun(function setEmscriptenTrampoline(){', 'void(Module.setTrampoline=function(){'];

/** @type {(folder: string, name: string) => Buffer<ArrayBuffer>} Reads a file of the npm package in `folder`. */
export const readPyodide = (folder, name) => readFileSync(join(resolve(folder), 'node_modules/pyodide', name));

/** The functions of `start.js`. */
export const { loadPython, startPython } = new Function(
  `${readFileSync(new URL('start.js', import.meta.url))}\nreturn { loadPython, startPython };`,
)();

/** @type {(text: string, replacement: string[]) => string} */
function replaceOnce(text, [from, to]) {
  if (text.split(from).length !== 2) throw new Error(`not exactly once: ${from}`);
  return text.replace(from, () => to);
}

/**
 * Returns the files from which `loadPython` starts.
 * @param {string} folder
 * @param {Buffer} interpreter a variant of `pyodide.asm.wasm`
 */
export function pyodideFiles(folder, interpreter) {
  const text = (/** @type {string} */ name) => readPyodide(folder, name).toString();
  // `new Function` takes no module.
  const factory = [['export default', 'return'], EXPOSED_TRAMPOLINE, ...FASTER_LINKING, ...SNAPSHOT_HOOKS, ...PROCESS_HOOKS, ...UNSIGNED_ADDRESSES]
    .reduce(replaceOnce, text('pyodide.asm.mjs').replaceAll('import.meta.url', '""'));
  const { info } = JSON.parse(text('pyodide-lock.json'));
  return {
    'pyodide.js': Buffer.from(`${text('pyodide.js')}\nreturn loadPyodide.loadPyodide;`),
    'pyodide.asm.js': Buffer.from(factory),
    'pyodide.asm.wasm': interpreter,
    'python_stdlib.zip': readPyodide(folder, 'python_stdlib.zip'),
    'lock.json': Buffer.from(JSON.stringify({ info, packages: {} })),
  };
}

/** Hides what Pyodide would adapt to. The caller must have imported `node:process` if it needs that. */
export function hideNode() {
  Reflect.deleteProperty(globalThis, 'process');
  // Python would take the builder's language from it, as `LANG`.
  Reflect.deleteProperty(globalThis, 'navigator');
  // Most devices lack stack switching (JSPI).
  for (const name of ['Suspending', 'Suspender', 'promising']) Reflect.deleteProperty(WebAssembly, name);
}

/** Restarts the clocks and the random numbers. The same sources then give the same pack, which browsers need not load again. */
export function makeReproducible() {
  let state = 1;
  Math.random = () => (state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32;
  // It goes on, as imports look for a folder's change in its time.
  let seconds = 0;
  performance.now = () => (seconds += 1) * 1000;
  Date.now = () => 1_700_000_000_000 + performance.now();
}
