// Compiling a function body again: the policy, with simulated shards, and the memory that it takes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import v8 from 'node:v8';
import vm from 'node:vm';
import { sourceOf } from './module-source.mjs';

const SOURCE = sourceOf('shards/recompile');
const { createRecompilePolicy, DEFINES_CLASSES } = vm.runInNewContext(`${SOURCE};({ createRecompilePolicy, DEFINES_CLASSES })`);

/** `durationOf` gets the number of earlier runs of the shard's compilation, and the shard's index. */
function simulate(shards, durationOf, definesClasses = false) {
  const policy = createRecompilePolicy(definesClasses);
  const seen = { recompilations: 0, oldest: 0, totalMs: 0, notes: 0 };
  for (let index = 0, age = 0; index < shards; index += 1, age += 1) {
    if (policy.isDue()) {
      seen.recompilations += 1;
      age = 0;
    }
    const ms = durationOf(age, index);
    seen.oldest = Math.max(seen.oldest, age);
    seen.totalMs += ms;
    policy.record(ms);
    if (policy.takeAdvice() !== null) seen.notes += 1;
  }
  return seen;
}

/** A program with classes, whose inline caches give up at its fifth run. */
const degrading = (ms) => (age) => ms * [1, 2, 3, 4, 17][Math.min(age, 4)];

test('long shards never run on caches that have given up', () => {
  const { oldest, totalMs } = simulate(1000, degrading(500));
  assert.equal(oldest, 1);
  assert.ok(totalMs < 1.01 * 1000 * 500, totalMs);
});

test('long shards are compiled again even if they get shorter', () => {
  assert.equal(simulate(200, (age, index) => 5000 - 24 * index).oldest, 1);
});

test('short shards are compiled again if reuse slows them down', () => {
  const { totalMs } = simulate(1000, degrading(10));
  assert.ok(totalMs < 1.05 * 1000 * 10, totalMs);
});

test('trivial shards and items of 10 ms keep their compilation, despite outliers', () => {
  assert.equal(simulate(50_000, (age, index) => (index % 1000 === 999 ? 30 : 0.01)).recompilations, 0);
  assert.equal(simulate(5000, (age, index) => (age === 0 ? 15 : 10) + (index % 100 === 99 ? 300 : 0)).recompilations, 0);
});

test('a shard that is long only until it is optimised keeps its compilation after one series', () => {
  assert.equal(simulate(1000, (age) => (age === 0 ? 150 : 20)).recompilations, 16);
});

test('only short shards with classes get the advice, once', () => {
  assert.equal(simulate(1000, degrading(10), true).notes, 1);
  assert.equal(simulate(1000, degrading(10), false).notes, 0);
  assert.equal(simulate(1000, degrading(500), true).notes, 0);
  assert.equal(simulate(20, degrading(1), true).notes, 0);
});

test('classes are recognised in their usual spellings', () => {
  for (const code of ['class Vec {}', 'class A extends B {}', 'const A = class {}', 'A.prototype.move = f', 'A.prototype = {}']) {
    assert.match(code, DEFINES_CLASSES);
  }
  for (const code of ['item.class === 1', '// the class of a flower', 'Object.prototype.toString.call(x)', 'a.prototype === b']) {
    assert.doesNotMatch(code, DEFINES_CLASSES);
  }
});

test('the engine keeps no earlier compilation of a large body', async () => {
  v8.setFlagsFromString('--expose-gc');
  const collect = vm.runInNewContext('gc');
  const imports = { FunctionCompiler: Function, indexOf: (text, part) => text.indexOf(part), JOB_FILE: 'job.js' };
  const bodyCompiler = vm.runInNewContext(`${sourceOf('shards/compile')};bodyCompiler`, imports);
  const compileBody = bodyCompiler(`return '${'x'.repeat(1e6)}'.length`, '', '');
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let i = 0; i < 50; i += 1) assert.equal(await compileBody()(), 1e6);
  collect();
  const keptMb = (process.memoryUsage().heapUsed - before) / 1e6;
  assert.ok(keptMb < 10, `${keptMb} MB are kept`);
});
