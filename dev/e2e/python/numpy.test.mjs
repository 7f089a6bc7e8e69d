// Tests of the loops that the Python runtime puts into NumPy.
import assert from 'node:assert/strict';
import { env } from 'node:process';
import { test } from 'node:test';
import { job, nativeResult, numpyFromPypi, program, startExecutor, wheels } from './executor.mjs';
import { assertSweep } from './sweep.mjs';

const files = wheels('numpy');
// Later executors start from this bytecode.
const first = await startExecutor();
const cache = await first.compile(job('import numpy.random', { files }));

async function assertSameBits({ call }, installed = files) {
  const result = await call(job(program('same_bits.py'), { files: installed }));
  assert.deepEqual(result.different, [], JSON.stringify(result));
  assert.equal(result.hooks, 6);
  assert.ok(result.cases > 15000);
}

/** `PYTHON_SEEDS` asks for more calls. */
async function assertSameWithoutFronts({ call }, installed = files) {
  const seeds = Number(env.PYTHON_SEEDS ?? 6000);
  const result = await call(job(program('dispatch.py'), { files: installed, args: { seeds } }));
  assert.deepEqual(result.different, [], JSON.stringify(result));
  assert.equal(Object.keys(result.handled).length, 9);
  for (const [form, count] of Object.entries(result.handled)) assert.ok(count > seeds / 200, `${form}: ${count}`);
}

/** Compares a group of `integers.py` with this machine. Only an expression with a library's integers may fail instead. */
async function assertNativeIntegers({ call }, group, installed = files) {
  const results = await call(job(program('integers.py'), { files: installed, args: { group } }));
  const native = nativeResult('integers.py', group);
  const failed = Object.keys(native).filter((line) => /\blibrary\(/.test(line) && results[line] === 'overflow of 32 bits');
  assert.deepEqual(results, { ...native, ...Object.fromEntries(failed.map((line) => [line, results[line]])) });
  assert.ok(failed.length < Object.keys(native).length / 10);
  if (group !== 'random') assert.deepEqual(Object.values(native).filter((it) => /^\w+Error$/.test(it)), []);
}

test('the replaced NumPy loops give bit-identical results', () => assertSameBits(first));

test('random calls of ufuncs and operators have the same outcomes without their fronts', () => assertSameWithoutFronts(first));

test('the loops give bit-identical results without SIMD', async (t) => {
  const validate = t.mock.method(WebAssembly, 'validate', () => false);
  await assertSameBits(await startExecutor(cache));
  assert.ok(validate.mock.callCount() > 0);
});

test("the user's code has the integers of a 64-bit machine", async () => {
  const executor = await startExecutor(cache);
  await assertNativeIntegers(executor, 'numpy');
  await assertNativeIntegers(executor, 'random');
  await assertNativeIntegers(executor, 'libraries', wheels('numpy', 'scipy', 'pandas', 'python_dateutil', 'six', 'pytz'));
});

test('a sample of all ufuncs and random draws gives the results of a 64-bit machine', async () => {
  await assertSweep(await startExecutor(cache), 'sample', 1500);
});

test("an overflow of a library's integers is an error", async () => {
  const { call } = await startExecutor(cache);
  assert.deepEqual(await call(job(program('overflow.py'), { files })), []);
});

test('only a seeded generator of NumPy in a global fails the shards that draw from it', async () => {
  const { call } = await startExecutor(cache);
  const seeded = ['default_rng(42)', `default_rng(${2n ** 127n + 1n})`, 'RandomState(1)', 'default_rng(1).spawn(2)[1]'];
  const unseeded = ['default_rng()', 'RandomState()', 'default_rng().spawn(2)[1]', 'default_rng(secrets.randbits(64))'];
  for (const make of [...seeded, ...unseeded]) {
    const code = `import numpy, secrets\nrng = numpy.random.${make}\ndef run(item): return rng.random()`;
    const { error = '' } = await call(job(code, { files, hasItems: true }), 1);
    assert.match(error, seeded.includes(make) ? /^GeneratorError: .* in `rng`/ : /^$/, make);
  }
  for (const [top, body, expected] of [
    ['rng = None', 'global rng; rng = rng or numpy.random.default_rng(1)', /^GeneratorError/],
    ['rng = numpy.random.RandomState(1)', 'other = rng; other.seed(item)', /^$/],
  ]) {
    const code = `import numpy\n${top}\ndef run(item): ${body}; return rng.random()`;
    assert.match((await call(job(code, { files, hasItems: true }), 1)).error ?? '', expected, body);
  }
});

test('an overflow fails its own shard, even if the code catches it', async () => {
  const { call } = await startExecutor(cache);
  const code = `import numpy as np
def run(item):
    try:
        return np.apply_along_axis(np.prod, 0, [item, item])
    except Exception:
        return 0`;
  const squares = job(code, { files, hasItems: true });
  const { error, stack } = await call(squares, 100_000);
  assert.match(error, /^OverflowError: integer overflow in multiply at job\.py:4\. .* 32 bits\. /);
  assert.match(stack, /job\.py:4:\d+$/);
  assert.equal(await call(squares, 100), 10_000);
});

test("NumPy's own browser wheel gets all hooks", async () => {
  const installed = numpyFromPypi();
  await assertSameBits(await startExecutor(), installed);
  const executor = await startExecutor();
  assert.deepEqual(await executor.call(job(program('overflow.py'), { files: installed })), []);
  await assertNativeIntegers(executor, 'numpy', installed);
  await assertSameWithoutFronts(executor, installed);
  // This build raises by itself for the Cholesky factor of a matrix with NaN, where native wheels return NaN.
  const unlikeNative = await executor.call(job(program('linalg_errors.py'), { files: installed }));
  assert.deepEqual(unlikeNative.filter((name) => !name.includes('cholesky, NaN:')), []);
});

test('numpy.linalg raises LinAlgError where native NumPy does', async () => {
  const { call } = await startExecutor(cache);
  assert.deepEqual(await call(job(program('linalg_errors.py'), { files })), []);
});

for (const [problem, cast] of [
  ['another layout', 'object()'],
  ['an unexpected error', "exec('raise SystemError')"],
]) {
  test(`an unknown NumPy build with ${problem} is not hooked, and fails the shard unless the Python client judges it`, async () => {
    const { call, lines } = await startExecutor(cache);
    const code = `import importlib, sys
hooks = sys.modules['_cluster.numpy_hooks']
def install(numpy, install=hooks.install):
    numpy._core._multiarray_umath._get_castingimpl = lambda *dtypes: ${cast}
    install(numpy)
hooks.install = install
[int(importlib.import_module('numpy').arange(100_000).sum()), len(hooks.applied)]`;
    assert.deepEqual(await call(job(code, { files: { ...files, '.cluster-client.json': Buffer.from('{}') } })), [704982704, 0]);
    const warnings = lines.filter((line) => line.includes('RuntimeWarning'));
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /overflow of 32-bit integers goes unreported, because numpy 2\.\S+ is an unknown build/);
    assert.match((await call(job('import numpy\n1', { files }))).error, /^DeviceDiffers: .* unknown build\. Use the server's numpy$/);
  });
}

test('without SIMD, BLAS gives the results that browsers give with it', async (t) => {
  t.mock.method(WebAssembly, 'validate', () => false);
  const { call } = await startExecutor(cache);
  assert.deepEqual(await call(job(program('blas.py'), { files: wheels('numpy', 'scipy') })), JSON.parse(program('blas.json')));
});

/** Solves a system in a new executor, and counts the calls that were taken over and the probes that failed. */
async function solveWith(installed) {
  const code = `import sys
import numpy as np
count = sys.modules['_cluster.numpy_hooks'].library().blas_count
a = np.sin(np.arange(10_000.0) ** 2).reshape(100, 100)
{'isRight': np.allclose(np.linalg.solve(a, a), np.eye(100)), 'isTakenOver': count(0) > 0, 'failedProbes': count(2)}`;
  return (await startExecutor(cache)).call(job(code, { files: installed }));
}

/**
 * Returns NumPy, and a wheel that replaces its LAPACK with one whose error texts are changed by a Python expression of
 * `text`.
 */
async function withErrorTexts(change) {
  const code = `import io, re, zipfile
original, changed = zipfile.ZipFile('/data/numpy.zip'), io.BytesIO()
[name] = [it for it in original.namelist() if re.search(r'_umath_linalg.*so$', it)]
with zipfile.ZipFile(changed, 'w') as wheel:
    wheel.writestr(name, re.sub(rb'[DZ][A-Z0-9 ]{5}(?=\\0)', lambda match: (lambda text: ${change})(match[0]), original.read(name)))
changed.getvalue()`;
  await first.call(job(code, { files: { 'numpy.zip': files[':wheels/numpy.whl'] } }));
  return { ...files, ':wheels/other-lapack.whl': first.buffers[0] };
}

test('a BLAS routine that fails its probe is not redirected', async () => {
  const swapped = await withErrorTexts("{b'DTRSM ': b'DTRMM ', b'DTRMM ': b'DTRSM '}.get(text, text)");
  assert.deepEqual(await solveWith(swapped), { isRight: true, isTakenOver: true, failedProbes: 2 });
});

test('an unknown or uploaded BLAS is not redirected', async () => {
  const unchanged = { isRight: true, isTakenOver: false, failedProbes: 0 };
  assert.deepEqual(await solveWith(await withErrorTexts('text.lower()')), unchanged);
  assert.deepEqual(await solveWith({ [`:wheels/${'0'.repeat(64)}.whl`]: files[':wheels/numpy.whl'] }), unchanged);
});
