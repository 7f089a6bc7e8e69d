// @ts-check
// This file, which changes files of Pyodide, is under their licence: MPL 2.0, https://www.mozilla.org/MPL/2.0/
//
// `node guard.mjs FOLDER` writes FOLDER/guarded.wasm: Pyodide's module with stack guards, pauses and more exports.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportInternals } from './internals.mjs';
import { readPyodide } from './loader.mjs';
import { addPauses } from './pauses.mjs';
import { addStackGuards } from './stack-guards.mjs';
import { Editor } from './wasm-editor.mjs';

const [folder] = process.argv.slice(2);
const module = new Editor(readPyodide(folder, 'pyodide.asm.wasm'));
addStackGuards(module);
addPauses(module);
exportInternals(module);
writeFileSync(join(folder, 'guarded.wasm'), module.encode());
