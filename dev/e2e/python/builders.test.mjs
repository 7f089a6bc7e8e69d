// The Python bundle is the same, byte for byte, whichever Node builds it. Each comparison takes about half a minute.
//
// OTHER_NODES lists further `node` programs, separated like PATH.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, readFileSync, symlinkSync } from 'node:fs';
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

const builders = [
  ['Node in another language', process.execPath, { ...process.env, LC_ALL: 'de_DE.UTF-8' }],
  ...(process.env.OTHER_NODES?.split(delimiter) ?? []).map((node) => [node, node, process.env]),
];

for (const [name, node, env] of builders) {
  test(`${name} builds an identical bundle`, () => {
    using temporary = mkdtempDisposableSync(join(tmpdir(), 'python-bundle-'));
    const directory = temporary.path;
    for (const input of ['node_modules', 'counting.wasm', 'interpreter.wasm', 'numpy-loops.wasm', 'numpy-loops-simd.wasm', 'translator.wasm']) {
      symlinkSync(join(inputs, input), join(directory, input));
    }
    const counts = readFileSync(join(inputs, 'counts.bin'));
    const range = [COUNTS_ADDRESS, COUNTS_ADDRESS + counts.length].map(String);
    execFileSync(node, [join(root, 'worker-wasm/languages/python/train.mjs'), directory, ...range], { env });
    assert.ok(readFileSync(join(directory, 'counts.bin')).equals(counts), 'the training runs differ');
    execFileSync(node, [join(root, 'worker-wasm/languages/python/prepare.mjs'), directory, '0', ...clientModules], { env });
    assert.ok(brotliDecompressSync(readFileSync(join(directory, 'python.pack'))).equals(shipped), 'the bundles differ');
  });
}
