// The Python bundle is the same, byte for byte, whichever Node builds it. Each comparison takes about half a minute.
//
// OTHER_NODES lists further `node` programs, separated like PATH. The stand-in for a newer engine always runs.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import { test } from 'node:test';
import { brotliDecompressSync } from 'node:zlib';

const root = join(import.meta.dirname, '../../..');
const inputs = join(process.env.CARGO_TARGET_DIR ?? join(root, 'target'), 'wasm/python');
/** `SPARE_MEMORY` of the page builder. */
const COUNTS_ADDRESS = 512 << 20;
const shipped = brotliDecompressSync(readFileSync(join(root, 'dist/python.pack')));
const parts = JSON.parse(/const PARTS = (.*);/.exec(shipped.toString('utf8', 0, 10_000))[1]);
/** The bundle has the bytecode of each module that the builder was given. */
const clientModules = parts.flatMap(([name]) => /^(cluster_client\..*)\.pyc$/.exec(name)?.[1] ?? []).map((name) => {
  const stem = join(root, 'clients/python/src', ...name.split('.'));
  return existsSync(`${stem}.py`) ? `${stem}.py` : join(stem, '__init__.py');
});

/** Adds a `navigator`, and the call trampoline that needs WebAssembly GC, as a module that re-exports JavaScript. */
function pretendNewer() {
  Object.defineProperty(globalThis, 'navigator', { value: { language: 'de-DE' }, configurable: true });
  const { Module, Instance } = WebAssembly;
  const bytes = '0061736d01000000010a0160057f7f7f7f7f017f020701016501660000071301' + '0f7472616d706f6c696e655f63616c6c0000';
  const standIn = new Module(Buffer.from(bytes, 'hex'));
  const isTrampoline = (source) => source.length < 1000 && Buffer.from(source).includes('trampoline_call');
  WebAssembly.Module = new Proxy(Module, { construct: (_, [source]) => (isTrampoline(source) ? standIn : new Module(source)) });
  WebAssembly.Instance = new Proxy(Instance, {
    construct(_, [module, imports]) {
      const f = (success, index, ...values) => {
        new Int32Array(imports.env.memory.buffer)[success / 4] = 1;
        return imports.env.__indirect_function_table.get(index)(...values);
      };
      return new Instance(module, module === standIn ? { e: { f } } : imports);
    },
  });
}

const builders = [
  ['a stand-in for a newer Node', process.execPath, '--import', `data:text/javascript,${encodeURIComponent(`(${pretendNewer})()`)}`],
  ...(process.env.OTHER_NODES?.split(delimiter) ?? []).map((node) => [node, node]),
];

for (const [name, node, ...flags] of builders) {
  test(`${name} builds an identical bundle`, (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'python-bundle-'));
    t.after(() => rmSync(directory, { recursive: true }));
    for (const input of ['node_modules', 'counting.wasm', 'interpreter.wasm', 'numpy-loops.wasm', 'numpy-loops-simd.wasm']) {
      symlinkSync(join(inputs, input), join(directory, input));
    }
    const counts = readFileSync(join(inputs, 'counts.bin'));
    const range = [COUNTS_ADDRESS, COUNTS_ADDRESS + counts.length].map(String);
    execFileSync(node, [...flags, join(root, 'worker-wasm/languages/python/train.mjs'), directory, ...range]);
    assert.ok(readFileSync(join(directory, 'counts.bin')).equals(counts), 'the training runs differ');
    execFileSync(node, [...flags, join(root, 'worker-wasm/languages/python/prepare.mjs'), directory, '0', ...clientModules]);
    assert.ok(brotliDecompressSync(readFileSync(join(directory, 'python.pack'))).equals(shipped), 'the bundles differ');
  });
}
