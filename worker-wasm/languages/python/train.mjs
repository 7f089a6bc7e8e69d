// @ts-check
// `node train.mjs FOLDER FROM TO` runs the training programs on FOLDER/counting.wasm, and writes the memory between these
// addresses, where that module has its counts, to FOLDER/counts.bin.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { hideNode, loadPython, makeReproducible, pyodideFiles } from './loader.mjs';

const [folder, ...range] = process.argv.slice(2);
const [from, to] = range.map(Number);
hideNode();
makeReproducible();
const python = await loadPython(pyodideFiles(folder, readFileSync(join(folder, 'counting.wasm'))), {});
// Devices start from a snapshot instead.
python._module.HEAPU8.fill(0, from, to);
python.runPython(readFileSync(new URL('training/programs.py', import.meta.url), 'utf8'));
writeFileSync(join(folder, 'counts.bin'), python._module.HEAPU8.subarray(from, to));
process.exit(0);
