// @ts-check
// resvg over a directory of drawings, with `cluster map` and with wasmtime under `xargs -P`, on all cores:
// node dev/real-programs/resvg-benchmark.mjs [DRAWINGS]
import assert from 'node:assert/strict';
import os from 'node:os';

import { Harness } from './harness.mjs';
import { pipInstall, RESVG } from './wasi.mjs';

const count = Number(process.argv[2] ?? 1000);
if (!(Number.isInteger(count) && count > 0)) throw new Error(`The number of drawings must be a positive integer, not ${process.argv[2]}`);
const cores = os.availableParallelism();
const wasmtime = process.env.WASMTIME ?? 'wasmtime';
// Rendering a drawing with this many circles takes about 100 ms.
const CIRCLES = 320;

/** @param {number} number */
function drawing(number) {
  let state = number + 1;
  const below = (/** @type {number} */ end) => (state = (state * 48271) % 2147483647) % end;
  const circle = () =>
    `<circle cx="${below(400)}" cy="${below(400)}" r="${20 + below(80)}" fill="hsl(${below(360)},70%,50%)" fill-opacity=".4"/>`;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="400" height="400">${Array.from({ length: CIRCLES }, circle).join('')}</svg>`;
}

/** @param {() => Promise<unknown>} work */
async function seconds(work) {
  const start = performance.now();
  await work();
  return (performance.now() - start) / 1000;
}

const harness = new Harness();
try {
  await pipInstall(harness, RESVG.requirement);
  for (let i = 0; i < count; i += 1) harness.write(`in/${i}.svg`, drawing(i));
  // Compiled beforehand and not timed, whereas the cluster's time includes upload and compilation.
  await harness.exec(wasmtime, 'compile', RESVG.program, '-o', 'resvg.cwasm');
  const each = `xargs -P ${cores} -I N "$0" run --allow-precompiled --dir . resvg.cwasm in/N.svg native/N.png`;
  const native = await seconds(() => harness.exec('sh', '-c', `mkdir native && seq 0 ${count - 1} | ${each}`, wasmtime));
  await harness.connect(cores);
  const files = ['--input', 'in', '--output', 'out', '--output-name', '{stem}.png'];
  const cluster = await seconds(() => harness.cluster('map', RESVG.program, ...files, '--', '{in}', '{out}'));
  for (let i = 0; i < count; i += 1) assert.ok(harness.read(`out/${i}.png`).equals(harness.read(`native/${i}.png`)), `${i}.png differs`);
  console.log(`${count} drawings on ${cores} cores, with identical pictures`);
  console.log(`wasmtime under xargs  ${native.toFixed(1)} s (${Math.round((1000 * native * cores) / count)} ms a drawing)`);
  console.log(`cluster map           ${cluster.toFixed(1)} s`);
  console.log(`speed, of wasmtime    ${(native / cluster).toFixed(2)} (goal: 0.85)`);
} finally {
  await harness.close();
}
