// Compiled programs with changes that nobody foresaw, put to `memory.js`, which takes a module apart: it must end without
// an error, and what it gives back must be a module just where it was given one. `node modules.mjs INPUTS`.

import { readFileSync } from 'node:fs';

const file = new URL('../../../worker-wasm/languages/wasm/memory.js', import.meta.url);
const { withMemoryOutside } = new Function(`${readFileSync(file, 'utf8')}; return { withMemoryOutside }`)();

const text = (value) => [value.length, ...Buffer.from(value)];
const section = (id, ...body) => [id, body.length, ...body];
// A program for WASI with one imported function, a memory, `_start` and some data.
const SAMPLE = [
  ...[0, 97, 115, 109, 1, 0, 0, 0],
  ...section(1, 2, 0x60, 1, 0x7f, 0, 0x60, 0, 0),
  ...section(2, 1, ...text('wasi_snapshot_preview1'), ...text('proc_exit'), 0, 0),
  ...section(3, 1, 1),
  ...section(5, 1, 1, 1, 16),
  ...section(7, 2, ...text('memory'), 2, 0, ...text('_start'), 0, 1),
  ...section(10, 1, 6, 0, 0x41, 7, 0x10, 0, 0x0b),
  ...section(11, 1, 0, 0x41, 0, 0x0b, 2, 104, 105),
];

// The same inputs in each run.
let state = 1;
const below = (end) => {
  state = Math.imul(state, 48271) >>> 0 || 1;
  return (state >>> 8) % end;
};

function changed() {
  const bytes = [...SAMPLE];
  for (let left = below(3); left >= 0; left -= 1) {
    const at = 8 + below(bytes.length - 8);
    const kind = below(5);
    if (kind === 0) bytes[at] = below(256);
    else if (kind === 1) bytes[at] ^= 1 << below(8);
    else if (kind === 2) bytes[at] = (bytes[at] + 1) & 255;
    else if (kind === 3) bytes.splice(at, below(4));
    else bytes.splice(at, 0, ...section(below(14), ...Array(below(4)).fill(128)));
  }
  return new Uint8Array(bytes);
}

const inputs = Number(process.argv[2]);
let modules = 0;
for (let done = 0; done < inputs; done += 1) {
  const given = done === 0 ? new Uint8Array(SAMPLE) : changed();
  const wasOne = WebAssembly.validate(given);
  const made = withMemoryOutside(given);
  if (wasOne) modules += 1;
  if (made !== null && WebAssembly.validate(made.module) !== wasOne) throw new Error(Buffer.from(given).toString('hex'));
  if (done === 0 && made === null) throw new Error('the sample is of the usual kind');
}
console.log(`${inputs} inputs, ${modules} of them modules`);
