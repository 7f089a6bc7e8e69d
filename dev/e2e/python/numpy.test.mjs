// Tests of the loops that the Python runtime puts into NumPy.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { job, program, startExecutor, wheels } from './executor.mjs';

const files = wheels('numpy');
const OVERFLOWS = 'import numpy as np\nint(np.arange(100_000).sum())';
// Later executors start from this bytecode.
const first = await startExecutor();
const cache = await first.runtime.preload(job('import numpy.random', { files }));

async function assertSameBits({ call, lines }) {
  const result = await call(job(program('same_bits.py'), { files }));
  assert.deepEqual(result.different, [], JSON.stringify(result));
  assert.equal(result.hooks, 2);
  assert.ok(result.cases > 5000);
  assert.equal(await call(job(OVERFLOWS, { files })), 704982704);
  assert.match(lines[0], /^warn: job\.py:2: RuntimeWarning: overflow encountered in add: .* 32 bits .*np\.int64$/);
}

test('the new loops give the bits of the old ones', () => assertSameBits(first));

test('an engine without SIMD gets the same bits', async (t) => {
  const validate = t.mock.method(WebAssembly, 'validate', () => false);
  await assertSameBits(await startExecutor(cache));
  assert.ok(validate.mock.callCount() > 0);
});

test('overflow is reported where the default integer would have 64 bits', async () => {
  const { call } = await startExecutor(cache);
  assert.deepEqual(await call(job(program('overflow.py'), { files })), []);
});

test('a build with an unknown structure is left alone, with a warning', async () => {
  const { call, lines } = await startExecutor(cache);
  const code = `import importlib, sys
hooks = sys.modules['_cluster.numpy_hooks']
def install(numpy, install=hooks.install):
    numpy._core._multiarray_umath._get_castingimpl = lambda *dtypes: object()
    install(numpy)
hooks.install = install
int(importlib.import_module('numpy').arange(100_000).sum())`;
  assert.equal(await call(job(code, { files })), 704982704);
  const warnings = lines.filter((line) => line.includes('RuntimeWarning'));
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /overflow of 32-bit integers goes unreported, because numpy 2\.\S+ is an unknown build/);
});
