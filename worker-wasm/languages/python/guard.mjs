// @ts-check
// This file, which changes files of Pyodide, is under their licence: MPL 2.0, https://www.mozilla.org/MPL/2.0/
//
// `node guard.mjs FOLDER` writes FOLDER/guarded.wasm: Pyodide's module with stack guards, pauses, more exports and the compiler's table.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportInternals } from './internals.mjs';
import { readPyodide } from './loader.mjs';
import { addPauses } from './pauses.mjs';
import { addStackGuards } from './stack-guards.mjs';
import { Editor } from './wasm-editor.mjs';

/** `SLOTS` in the fast loop's `records.rs`. */
const COMPILED_SLOTS = 2048;

const [folder] = process.argv.slice(2);
const module = new Editor(readPyodide(folder, 'pyodide.asm.wasm'));
addStackGuards(module);
addPauses(module);
exportInternals(module);
module.addTable('compiled_functions', COMPILED_SLOTS);
writeFileSync(join(folder, 'guarded.wasm'), module.encode());
