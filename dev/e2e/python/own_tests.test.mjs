// NumPy's own tests of ufuncs and indexing, for the full tier. Only its wheel from PyPI contains them.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { job, nativePython, numpyFromPypi, program, startExecutor } from './executor.mjs';

/** Returns a wheel with a pure Python package of the client's test environment. */
function installedWheel(name) {
  const script = `import importlib.metadata, io, sys, zipfile
data = io.BytesIO()
with zipfile.ZipFile(data, 'w') as archive:
    for file in importlib.metadata.files(sys.argv[1]):
        if file.suffix == '.py': archive.writestr(str(file), file.read_binary())
sys.stdout.buffer.write(data.getvalue())`;
  return execFileSync(nativePython, ['-c', script, name], { maxBuffer: Infinity });
}

const runner = ['pytest', 'pluggy', 'iniconfig', 'packaging', 'pygments'].map((name) => [`:wheels/${name}.whl`, installedWheel(name)]);

async function runTests(isTuned) {
  const files = { ...numpyFromPypi(isTuned), ...Object.fromEntries(runner) };
  const { call } = await startExecutor();
  const result = await call(job(program('own_tests.py'), { files, args: { has_fronts: isTuned } }));
  assert.equal(result.error, undefined, result.stack);
  return result;
}

test("NumPy's own tests have the same outcomes without the fronts and the profile", async (t) => {
  const [fronted, plain] = [await runTests(true), await runTests(false)];
  assert.deepEqual(fronted.outcomes, plain.outcomes);
  const { passed = [], failed = [] } = Object.groupBy(Object.entries(plain.outcomes), ([, outcome]) => outcome);
  t.diagnostic(`${passed.length} passed and ${failed.length} failed, with ${fronted.handled} calls through a front`);
  assert.ok(passed.length > 4000 && fronted.handled > 10_000 && plain.handled === 0);
});
