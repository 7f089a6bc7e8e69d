// Tests of the changes to shared libraries. `tests/e2e/python_packages.rs` runs them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inflateRawSync } from 'node:zlib';
import { program, wheels } from './executor.mjs';

const scripts = ['source.js', 'zip.js', 'side-module.js', 'libraries.js'].map((it) => program(`../../../worker-wasm/languages/python/${it}`));
const { leb128, prepareLibrary, SideModule, Source, WASM_HEADER, WasmReader, zipMembers } = new Function(
  'inflateRaw',
  `${scripts.join('\n')}\ninflate = (_, packed) => inflateRaw(packed);\nreturn { leb128, prepareLibrary, SideModule, Source, WASM_HEADER, WasmReader, zipMembers };`,
)(inflateRawSync);

const sized = (bytes) => [...leb128(bytes.length), ...bytes];
const name = (text) => sized([...Buffer.from(text)]);

/** A library that exports a global, and a function `(limit) => sum` with the locals `limit`, `counter` and `sum`. */
function library(code, isMutable = false) {
  return Uint8Array.from([
    ...WASM_HEADER,
    1, ...sized([1, 0x60, 1, 0x7f, 1, 0x7f]),
    2, ...sized([2, ...name('env'), ...name('table'), 1, 0x70, 0, 0, ...name('env'), ...name('memory'), 2, 0, 0]),
    3, ...sized([1, 0]),
    6, ...sized([1, 0x7f, Number(isMutable), 0x41, 11, 0x0b]),
    7, ...sized([2, ...name('run'), 0, 0, ...name('address'), 3, 0]),
    9, ...sized([0]),
    10, ...sized([1, ...sized([1, 2, 0x7f, ...code, 0x20, 2, 0x0b])]),
  ]);
}

function results(binary) {
  const env = { table: new WebAssembly.Table({ element: 'anyfunc', initial: 0 }), memory: new WebAssembly.Memory({ initial: 0 }) };
  const { run } = new WebAssembly.Instance(new WebAssembly.Module(binary), { env }).exports;
  return [1, 4, 5, 6, 7, 20].map(run);
}

const add = (local, value) => [0x20, local, 0x41, ...leb128(value), 0x6a, 0x21, local];
const LONG = Array.from({ length: 2000 }, () => add(2, 11)).flat();
const STEP = [...add(2, 3), ...add(1, 1), 0x20, 1, 0x20, 0, 0x48, 0x0d, 0];
/** `block { loop { if (counter == 5) { branch } step } sum += 1000 }` */
const looping = (branch, step = STEP) => [0x02, 0x40, 0x03, 0x40, 0x20, 1, 0x41, 5, 0x46, 0x04, 0x40, ...branch, 0x0b, ...step, 0x0b, ...add(2, 1000), 0x0b];

test('a long loop computes the same after its step has got a loop of its own', () => {
  // The long branch leaves the loop, goes on to the step in two ways, or starts the next iteration.
  for (const end of [[0x0c, 2], [], [0x0c, 0], [...add(1, 1), 0x0c, 1]]) {
    const original = library(looping([...LONG, ...end]));
    const { binary } = prepareLibrary(original);
    assert.ok(binary.length > original.length);
    assert.deepEqual(results(binary), results(original));
  }
});

test('other loops, and code with unknown instructions, stay as they are', () => {
  const splat = [0x41, 0, 0xfd, 0x11, 0x1a];
  for (const code of [
    [...LONG, ...looping(add(2, 1))],
    looping([...LONG, 0x05, ...add(2, 1)]),
    looping(LONG, [0x20, 2, 0x0d, 1, ...STEP]),
    looping([...LONG, ...splat]),
  ]) {
    const original = library(code);
    assert.ok(WebAssembly.validate(original));
    assert.equal(prepareLibrary(original).binary, original);
  }
});

test('only a library without mutable exports spares the linker its probes', () => {
  assert.deepEqual([library([]), library([], true), Uint8Array.of(1, 2)].map((it) => prepareLibrary(it).exportsOnlyConstants), [true, false, false]);
});

test('the largest libraries of pandas have the long loop', () => {
  const members = zipMembers(new Source(wheels('pandas')[':wheels/pandas.whl']));
  const originals = members.filter(({ path }) => /\/(hashtable|index|offsets)\.[^/]*\.so$/.test(path)).map((it) => it.read());
  const prepared = originals.map(prepareLibrary);
  assert.deepEqual(prepared.map((it, at) => it.exportsOnlyConstants && it.binary !== originals[at] && WebAssembly.validate(it.binary)), [true, true, true]);
});

test('each hint of an edited library is at a branch, also after the device has edited it', () => {
  const members = Object.values(wheels('numpy', 'pandas', 'scipy', 'scikit_learn')).flatMap((it) => zipMembers(new Source(it)));
  const opcodes = members.filter(({ path }) => path.endsWith('.so')).flatMap((member) => {
    const { binary } = prepareLibrary(member.read());
    const [hints] = WebAssembly.Module.customSections(new WebAssembly.Module(binary), 'metadata.code.branch_hint');
    if (hints === undefined) return [];
    const { bodies, importedFunctions } = new SideModule(binary);
    return new WasmReader(new Uint8Array(hints)).list((reader) => {
      const body = bodies[reader.number() - importedFunctions];
      return reader.list(() => [body[reader.number()], reader.sized()][0]);
    }).flat();
  });
  assert.ok(opcodes.length > 10_000);
  assert.deepEqual(new Set(opcodes), new Set([0x04, 0x0d]));
});
