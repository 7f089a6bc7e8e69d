// The comparison of a group of `sweep.py` between a device and this machine.
import assert from 'node:assert/strict';
import { job, nativeResult, program, wheels } from './executor.mjs';

/** Math libraries round differently, and iterations amplify that. Another algorithm or an overflow is far beyond it. */
const [RELATIVE_TOLERANCE, ABSOLUTE_TOLERANCE] = [1e-6, 1e-11];
/** The calls with integers that may not fit a library's 32 bits. */
const MAY_FAIL = /large|many|_000_000_000|1e-11/;

function agrees(actual, expected) {
  if (Array.isArray(expected)) return actual?.length === expected.length && expected.every((it, at) => agrees(actual[at], it));
  // A library's own `int32` may arrive wider.
  if (typeof expected === 'string') return actual === expected || actual === expected.replace('int32', 'int64');
  if (typeof actual !== 'number') return false;
  return Math.abs(actual - expected) <= ABSOLUTE_TOLERANCE + RELATIVE_TOLERANCE * Math.abs(expected);
}

/** Asserts that the group has at least `minCalls`, of which none gives another value, and few fail. */
export async function assertSweep({ call }, group, minCalls) {
  const native = Object.entries(nativeResult('sweep.py', group));
  const sources = native.map(([source]) => source);
  const outcomes = await call(job(program('sweep.py'), { files: wheels('numpy', 'scipy'), args: { sources } }));
  assert.equal(outcomes.length, native.length, JSON.stringify(outcomes.error));
  const problems = native.flatMap(([source, expected], at) => {
    const { value, error } = outcomes[at];
    const isRight = error ? MAY_FAIL.test(source) : agrees(value, expected);
    return isRight ? [] : [`${source} gave ${error ?? JSON.stringify(value)}, and not ${JSON.stringify(expected)}`];
  });
  assert.deepEqual(problems, []);
  assert.ok(native.length >= minCalls, `${native.length} calls`);
  assert.ok(outcomes.filter((it) => it.error).length < native.length / 10);
}
