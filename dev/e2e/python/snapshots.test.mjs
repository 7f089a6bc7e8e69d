// Tests of early imports and their snapshots. `tests/e2e/python_packages.rs` runs them once the bundle is built.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { job, newDevice, program, startOn, wheel, wheels } from './executor.mjs';

const UPLOADED = `:wheels/${'a'.repeat(64)}.whl`;
const SCIENCE = wheels('scikit_learn', 'scipy', 'numpy', 'joblib', 'threadpoolctl', 'pandas', 'python_dateutil', 'six', 'pytz', 'tzdata');
const OWN = {
  ':wheels/own.whl': wheel({
    'own.py': `import os, time
print("imported")
mode, clock = os.environ.get("MODE"), [time.time(), time.monotonic()]
os.makedirs("/tmp/own"); open("/tmp/own/written", "w").write("abc")
kept = open("/tmp/own/written", "rb", buffering=0); kept.read(1)
try: from optional import n
except ImportError: n = 0`,
    'other.py': '',
    'keeps.py': 'import random\ngenerator = random.Random()',
    'draws.py': 'import random\nnumber = random.random()',
    'holds.py': 'import js\nvalue = js.Array.new(3)',
    'broken.py': 'print("once")\n1 / 0',
    'remembers.py': 'try: import missing\nexcept ImportError as caught: error = caught',
    'invalid.py': 'def',
  }),
};
const own = (code, files = {}, options = {}) => job(code, { files: { ...OWN, ...files }, ...options });
const OF_OWN = 'import own\ndef run(): return [own.mode, own.n, own.kept.read().decode()]';

/** Runs a job in a new executor, and returns its result and what the executor has derived. */
async function runOn(device, loaded, host) {
  const { call, events, lines, key } = await startOn(device, loaded, host);
  return { result: await call(loaded), derived: events.filter((it) => it !== 'end'), lines, key, events };
}

// The devices of the tests with real packages share their bytecode.
const { bytecode } = newDevice();

test('restored and cold interpreters give the same results with the scientific packages', async (t) => {
  const loaded = job(program('restored.py'), { files: SCIENCE });
  const device = { ...newDevice(), bytecode };
  const first = await runOn(device, loaded);
  assert.deepEqual(first.derived, ['bytecode', 'snapshot']);
  assert.equal(first.result.callback, 4, JSON.stringify(first.result));
  assert.deepEqual(first.result.errors, ['LinAlgError', 'RuntimeWarning', 'QhullError', 'ValueError']);

  const instances = t.mock.method(WebAssembly, 'Instance');
  const restored = await startOn(device, loaded);
  await restored.runtime.load(loaded);
  const libraries = instances.mock.calls.filter((it) => 'GOT.mem' in it.arguments[1]).length;
  assert.ok(libraries < 10, `${libraries} libraries are instantiated before their use`);
  instances.mock.restore();
  assert.deepEqual(restored.events, ['end']);
  assert.deepEqual(await restored.call(loaded), first.result);
  assert.deepEqual((await runOn({ ...newDevice(0), bytecode }, loaded)).result, first.result);
});

test('the bytecode search finds the modules that the scientific packages import', async () => {
  const code = `import sys
compiled = []
sys.addaudithook(lambda event, args: event == "compile" and str(args[1]).endswith(".py") and compiled.append(args[1]))
import pandas, sklearn.ensemble, sklearn.linear_model
def run(): return compiled`;
  assert.deepEqual((await runOn({ ...newDevice(0), bytecode }, job(code, { files: SCIENCE }))).result, []);
});

test('restored interpreters have their own random numbers, and those of the seed in repeatable jobs', async (t) => {
  const code = `import os, random, numpy.random
def draw(): return [os.urandom(8).hex(), numpy.random.default_rng().random(), random.Random().random()]
top = draw(), [random.random(), numpy.random.random()]
def run(): return [*top, draw() + [random.random(), numpy.random.random()]]`;
  const files = wheels('numpy');
  const device = { ...newDevice(), bytecode };
  const runs = [];
  for (let slot = 0; slot < 3; slot += 1) runs.push(await runOn(device, job(code, { files })));
  assert.deepEqual(runs.map((it) => it.derived.includes('snapshot')), [true, false, false]);
  const unseeded = runs.flatMap(({ result }) => [...result[0], ...result[2]]);
  assert.equal(new Set(unseeded).size, 24);
  for (const { result } of runs) assert.deepEqual(result[1], [0.13436424411240122, 0.417022004702574]);

  let state;
  t.mock.method(Math, 'random', () => (state = (state * 48271) % 2147483647) / 2147483647);
  const results = [];
  for (const [on, seed] of [[device, 1], [{ ...newDevice(0), bytecode }, 1], [device, 2]]) {
    const loaded = job(code, { files, seed, isRepeatable: true });
    const { call } = await startOn(on, loaded);
    state = seed;
    results.push(await call(loaded));
  }
  assert.deepEqual(results[0], results[1]);
  assert.notEqual(results[0][0][0], results[2][0][0]);
});

test('a snapshot has the output and the files of its imports, and nothing of a job', async () => {
  const device = newDevice();
  const first = await runOn(device, own('import own\nown.n = "own secret"\ndef run(): return own.n', { 'data.txt': 'secret file' }));
  assert.deepEqual([first.result, first.derived, first.lines], ['own secret', ['bytecode', 'snapshot'], ['imported']]);
  assert.ok(!/own secret|secret file|data\.txt/.test(device.snapshots[first.key].toString('latin1')));
  const second = await runOn(device, own(OF_OWN));
  assert.deepEqual([second.result, second.events, second.lines], [[null, 0, 'bc'], ['end'], ['imported']]);
});

test('imports see the same hidden clock on every device, and its snapshots are their own', async (t) => {
  const loaded = own('import own\ndef run(): return own.clock');
  const device = newDevice();
  await runOn(device, loaded);
  let reads = 0;
  t.mock.method(Date, 'now', () => 1e12 + (reads += 1));
  t.mock.method(performance, 'now', () => (reads += 1));
  const host = { hidesTime: true, restartClock: () => (reads = 0) };
  const runs = [];
  for (const on of [device, device, newDevice(0)]) runs.push(await runOn(on, loaded, host));
  assert.deepEqual(runs.map((it) => it.derived), [['snapshot'], [], ['bytecode', 'record']]);
  for (const { result } of runs) assert.deepEqual(result, [1e9, runs[0].result[1]]);
});

test('only what a program imports before it could affect the imports is imported early', async () => {
  const device = newDevice(0);
  const files = { 'lib/__init__.py': 'from . import inner', 'lib/inner.py': 'import other', 'acts.py': 'print()\nimport other', 'built.pyc': '' };
  for (const [code, expected] of [
    ['"""import keeps"""\n# import draws\nimport os, own as it\nfrom other import (a,\n  b)\nprint()\nimport holds', ['own', 'other']],
    ['N = {"a": 1}\ndef run(n=N):\n  import other\nimport own', ['own', 'other']],
    ['def run():\n  import other\nprint()', []],
    ['import os\nos.environ["MODE"] = "x"\nimport own', []],
    ['A = B = 1\nimport own', ['own']],
    ['import os\nA = os.environ["MODE"] = "x"\nimport own', []],
    ['import sys\nA = sys.path[0] = "x"\nimport own', []],
    ['import sys\nA = B, sys.argv = 1, []\nimport own', []],
    ['import os\nA = [0 for os.environ["MODE"] in "x"]\nimport own', []],
    ['import os\nA = f"{os.environ.setdefault("MODE", "x")}"\nimport own', []],
    ['import os\nf"{os.chdir(\'/tmp\')}"\nimport own', []],
    ['\uFEFFprint()\nimport own', []],
    ['import os\ndef run():\n  os.environ["MODE"] = "x"\n  import own', []],
    ['from lib import *\nimport own', ['other']],
    ['import built, own', []],
    ['import lib, own', ['other', 'own']],
    ['import own, acts, keeps', ['own']],
    ['# early imports: other.part, missing\nprint()\nimport own', ['other']],
  ]) {
    const { key } = await startOn(device, own(code, files));
    assert.deepEqual(JSON.parse(key.slice(0, key.lastIndexOf(']') + 1)).at(-1), expected, code);
  }
});

test('a job that affects an import gets its own result, whether or not a snapshot exists', async () => {
  const device = newDevice();
  for (const [loaded, expected] of [
    [own(OF_OWN, { 'optional.py': 'n = 1' }), [null, 1, 'bc']],
    [own(OF_OWN), [null, 0, 'bc']],
    [own(OF_OWN, { 'optional/__init__.py': 'n = 2' }), [null, 2, 'bc']],
    [own(OF_OWN, { [UPLOADED]: wheel({ 'optional.py': 'n = 3' }) }), [null, 3, 'bc']],
    [own(OF_OWN, { [UPLOADED]: wheel({ 'a.pth': 'import os; os.environ["MODE"] = "a"' }) }), ['a', 0, 'bc']],
    [own(`import os\nos.environ["MODE"] = "b"\n${OF_OWN}`), ['b', 0, 'bc']],
    [own(`import os\nMODE = os.environ["MODE"] = "c"\n${OF_OWN}`), ['c', 0, 'bc']],
    [own('import os\ndef run():\n  os.environ["MODE"] = "d"\n  import own\n  return own.mode'), 'd'],
    [own('import settings, own\nown.mode', { 'settings.py': 'import os\nos.environ.update(MODE="e")' }), 'e'],
  ]) {
    const { result, lines } = await runOn(device, loaded);
    assert.deepEqual([result, lines], [expected, ['imported']]);
  }
  assert.equal(Object.keys(device.snapshots).length, 1);
});

test('imports that draw random numbers, fail or hold JavaScript objects have no snapshot, and are tried once', async () => {
  const device = newDevice();
  await runOn(device, own('1'));
  async function twice(code, seeds = [1, 1]) {
    const runs = [];
    for (const seed of seeds) runs.push(await runOn(device, own(code, {}, { seed })));
    assert.deepEqual(runs.map((it) => it.derived), [['record'], []]);
    return runs.map((it) => it.result);
  }
  assert.equal(new Set(await twice('import keeps\nkeeps.generator.random()')).size, 2);
  assert.deepEqual(await twice('import draws\ndef run(): return draws.number', [1, 2]), [0.13436424411240122, 0.9560342718892494]);
  assert.deepEqual(await twice('import holds\nholds.value.length'), [3, 3]);
  for (const { error } of await twice('import broken\ndef run(): pass')) assert.match(error, /^ZeroDivisionError/);
});

test('an import that keeps an exception has a snapshot', async () => {
  const device = newDevice();
  const loaded = own('import remembers\nremembers.error.name');
  const runs = [await runOn(device, loaded), await runOn(device, loaded)];
  assert.deepEqual(runs.map((it) => [it.result, it.derived]), [['missing', ['bytecode', 'snapshot']], ['missing', []]]);
});

test('a damaged or missing snapshot means an ordinary start, which replaces it', async () => {
  const device = newDevice();
  const { key } = await runOn(device, own(OF_OWN));
  const flipped = (bytes, at) => Buffer.from(bytes).fill(bytes.at(at) ^ 1, at, at + 1);
  for (const damage of [
    (bytes) => flipped(bytes, bytes.length >> 1),
    (bytes) => flipped(bytes, bytes.length - 20),
    (bytes) => bytes.subarray(0, -1),
    (bytes) => bytes.subarray(0, 3),
    () => undefined,
  ]) {
    device.snapshots[key] = damage(device.snapshots[key]);
    const { result, derived } = await runOn(device, own(OF_OWN));
    assert.deepEqual([result, derived], [[null, 0, 'bc'], ['snapshot']]);
  }
});

test('a device without spare memory takes no snapshot, and lets other slots start once it has the bytecode', async () => {
  const device = newDevice(0);
  const first = await runOn(device, own(OF_OWN));
  assert.deepEqual([first.result, first.events], [[null, 0, 'bc'], ['bytecode', 'end', 'record']]);
  assert.ok(device.snapshots[first.key].length < 1000);
  assert.deepEqual((await runOn(device, own(OF_OWN))).events, ['end']);
  device.maxSnapshotBytes = 100 << 20;
  assert.deepEqual((await runOn(device, own(OF_OWN))).events, ['snapshot']);
});
