// @ts-check
// Benchmark: CPU time of first calls with the just-in-time compiler, relative to the fast loop alone.
//
// `node dev/e2e/python/compiler-speed.mjs [NAME…]` runs the programs of `cargo xtask bench native`, and fails if one is slower.
// The time includes translating, and the engine's other threads.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { job, startExecutor } from './executor.mjs';

const ROUNDS = 3;
const MAX_RATIO = 1.05;

const source = readFileSync(new URL('../../../clients/python/benchmarks/plain_programs.py', import.meta.url), 'utf8');
const { call, runtime } = await startExecutor();
const all = await call(job(`${source}\ndef run(): return [it.__name__ for it in PROGRAMS]`));

/** @type {(name: string, lastLine: string) => Promise<{ value: unknown, ms: number }>} */
async function measure(name, lastLine) {
  const loaded = job(`${source}\ndef run(): return ${name}()\n${lastLine}`);
  await runtime.load(loaded);
  const before = process.cpuUsage();
  const value = await call(loaded);
  const { user, system } = process.cpuUsage(before);
  return { value, ms: (user + system) / 1000 };
}

const ratios = [];
for (const name of process.argv.length > 2 ? process.argv.slice(2) : all) {
  let [interpreted, compiled] = [Infinity, Infinity];
  for (let round = 0; round < ROUNDS; round += 1) {
    // Each text is a new program, whose code is cold.
    const [off, on] = [await measure(name, `# ${round}\n# compiler: off`), await measure(name, `# ${round}`)];
    assert.deepEqual(on.value, off.value);
    [interpreted, compiled] = [Math.min(interpreted, off.ms), Math.min(compiled, on.ms)];
  }
  ratios.push(compiled / interpreted);
  console.log(`${name.padEnd(26)} ${interpreted.toFixed(0).padStart(5)} ms interpreted, ${(compiled / interpreted).toFixed(2)} of that compiled`);
}
console.log(`geometric mean: ${(ratios.reduce((product, it) => product * it) ** (1 / ratios.length)).toFixed(2)}`);
process.exit(Math.max(...ratios) > MAX_RATIO ? 1 : 0);
