// The `Math` of checked jobs against the engine's own.
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import fs from 'node:fs';
import { test } from 'node:test';
import vm from 'node:vm';
import { sourceOf } from './module-source.mjs';

/** Returns the installed `Math`, and a copy of what it was before. */
function install() {
  const module = fs.readFileSync(new URL('../libm/libm.wasm', import.meta.url), 'base64');
  const source = sourceOf('environment/math');
  const primordials = { libmBase64: module, Bytes: Uint8Array, base64ToText: atob, charCodeAt: (text, at) => text.charCodeAt(at) };
  return vm.runInNewContext(`'use strict';${source};
    const before = Object.getOwnPropertyDescriptors(Math);
    installMath('zone UTC\\nmath libm\\n');
    ({ portable: Math, before })`, primordials);
}

const EXACT = 'abs ceil clz32 f16round floor fround imul max min random round sign sqrt sumPrecise trunc'.split(' ');
const ROUNDED = Object.getOwnPropertyNames(Math).filter((name) => typeof Math[name] === 'function' && !EXACT.includes(name));
const VALUES = [0, -0, 1, -1, 0.5, -0.3, 2, 3, -7, 10, 709, 1e22, 1e200, -1e-200, 5e-324, Infinity, -Infinity, NaN, undefined, null, '2', 'x', [3]];

test('each function that engines may round is replaced, and has the special values of the standard', () => {
  const { portable, before } = install();
  for (const name of ROUNDED) {
    assert.notEqual(portable[name], before[name].value, name);
    assert.deepEqual([portable[name].name, portable[name].length], [name, Math[name].length]);
    assert.throws(() => portable[name](1n), { name: 'TypeError' });
    for (const given of [[], ...VALUES.flatMap((x) => [[x], ...VALUES.flatMap((y) => [[x, y], [x, y, x]])])]) {
      const [found, expected] = [portable[name](...given), Math[name](...given)];
      const isClose = expected !== 0 && Math.abs(found / expected - 1) < 1e-15;
      assert.ok(Object.is(found, expected) || isClose, `${name}(${given}) is ${found}, not ${expected}`);
    }
  }
});

test('each function agrees with the engine at all magnitudes, inside its domain and outside', () => {
  const { portable } = install();
  const sizes = [6540, 49152, 1 - 2 ** -53, 1 + 2 ** -52];
  for (let exponent = -1074; exponent < 1024; exponent += Math.abs(exponent) < 70 ? 0.125 : 7) sizes.push(2 ** exponent, Math.ceil(2 ** exponent));
  for (const name of ROUNDED) {
    for (const x of sizes.flatMap((size) => [size, -size])) {
      for (const given of Math[name].length === 1 ? [[x]] : [[x, 0.5], [x, -3], [-2, x], [0.75, x]]) {
        const [found, expected] = [portable[name](...given), Math[name](...given)];
        const isClose = Math.abs(found - expected) <= 1e-13 * Math.abs(expected) + Number.MIN_VALUE && Number.isFinite(expected);
        if (!Object.is(found, expected) && !isClose) assert.fail(`${name}(${given}) is ${found}, not ${expected}`);
      }
    }
  }
});

test('results keep the bits of earlier releases, with whose stored results they are compared', () => {
  const { portable } = install();
  // Only exact operations make the arguments, so that they are the same in every engine.
  const sizes = [];
  for (let size = 1e-300; size < 1e300; size *= size > 1e-9 && size < 1e4 ? 1.003 : 7.1) sizes.push(size, -size);
  const results = ROUNDED.toSorted().flatMap((name) => sizes.map((x, index) => portable[name](x, 0.37 * (index % 23) - 4)));
  assert.equal(hash('sha256', results.join()), 'c0762e1aaef0de9217e6bbc281f683fec55bed4abb070025cabc2c9b7dd1e337');
});

test('results that have an exact value get it', () => {
  const { cbrt, hypot, log10, log2, pow } = install().portable;
  assert.deepEqual([cbrt(27), hypot(3, 4), hypot(2, 3, 6), log10(1000), log2(2 ** 29), pow(10, 22), pow(-2, 53)], [3, 5, 7, 3, 29, 1e22, -(2 ** 53)]);
});
