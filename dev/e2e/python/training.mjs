// @ts-check
// The training run of `cargo xtask profile`. `node training.mjs FROM TO` takes the interpreter and the wheels with counters
// from SERVED_WHEELS, and writes the memory between these addresses to `counts.bin` there.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { job, program, scientificWheels, served, startExecutor } from './executor.mjs';

const [from, to] = process.argv.slice(2).map(Number);
const counting = await WebAssembly.compile(readFileSync(join(served, 'interpreter.wasm')));

const { compile, instantiate } = WebAssembly;
// The only large module that is compiled in this way is the interpreter. Counters change no data, so the snapshot still fits.
WebAssembly.compile = async (bytes) => (bytes.byteLength > 1 << 20 ? counting : compile(bytes));
/** @type {WebAssembly.Memory | undefined} */
let memory;
Object.assign(WebAssembly, {
  async instantiate(/** @type {WebAssembly.Module} */ module, /** @type {WebAssembly.Imports} */ imports) {
    const instance = await instantiate(module, imports);
    if (module === counting) memory = /** @type {WebAssembly.Memory} */ (instance.exports.memory);
    return instance;
  },
});
const counts = () => new Uint8Array(/** @type {WebAssembly.Memory} */ (memory).buffer, from, to - from);

const { call } = await startExecutor();
const source = program('../../../worker-wasm/languages/python/training/libraries.py');
// The first run imports the modules, which devices restore from a snapshot.
for (const scale of [0, 1]) {
  const loaded = job(source, { files: scientificWheels(), args: { scale } });
  if (scale > 0) counts().fill(0);
  assert.equal(await call(loaded), null);
}
writeFileSync(join(served, 'counts.bin'), counts());
process.exit(0);
