// Tests of early imports and their snapshots. `tests/e2e/python_packages.rs` runs them once the bundle is built.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { job, newDevice, program, scientificWheels, startExecutor, startOn, wheel, wheels } from './executor.mjs';

const UPLOADED = `:wheels/${'a'.repeat(64)}.whl`;
const uploadedName = (name) => `:wheels/${createHash('sha256').update(name).digest('hex')}.whl`;
const SCIENCE = scientificWheels();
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
  assert.deepEqual(first.result.errors, ['LinAlgError', 'OverflowError', 'QhullError', 'ValueError']);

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

test('the scientific packages have a snapshot when their pure-Python dependencies are uploaded, also beside an unrelated wheel', async () => {
  const entries = Object.entries(SCIENCE).map(([name, content]) => [/dateutil|joblib|threadpoolctl/.test(name) ? uploadedName(name) : name, content]);
  const code = `import pandas, sklearn.ensemble, joblib
def run(): return sklearn.ensemble.RandomForestRegressor(2).fit([[0], [1]], [pandas.Timestamp("2 May 2020").day] * 2).predict([[0]])[0]`;
  const loaded = job(code, { files: Object.fromEntries(entries) });
  const device = { ...newDevice(), bytecode };
  const withUnrelated = job(code, { files: { ...Object.fromEntries(entries), [UPLOADED]: wheel({ 'units.py': '' }) } });
  const [first, second] = [await runOn(device, loaded), await runOn(device, withUnrelated)];
  assert.deepEqual([first.result, first.derived.at(-1), second.result, second.events], [2, 'snapshot', 2, ['end']]);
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
  // One for the server's wheel alone, and one with each uploaded wheel.
  assert.equal(Object.keys(device.snapshots).length, 3);
});

test('a snapshot holds uploaded wheels, and only jobs with the same ones get it', async () => {
  const device = newDevice();
  const code = 'import mine, own\ndef run(): return [mine.n, own.n]';
  const withUpload = (n) => own(code, { [UPLOADED]: wheel({ 'mine.py': `print("mine")\nn = ${n}`, 'optional.py': `n = ${n}` }) });
  const [first, second] = [withUpload(1), withUpload(2)];
  const runs = [];
  for (const loaded of [first, second, own(OF_OWN), first, second]) runs.push(await runOn(device, loaded));
  assert.deepEqual(runs.map((it) => [it.result, it.derived]), [
    [[1, 1], ['bytecode', 'snapshot']],
    [[2, 2], ['snapshot']],
    [[null, 0, 'bc'], ['snapshot']],
    [[1, 1], []],
    [[2, 2], []],
  ]);
  assert.deepEqual(runs[3].lines, ['mine', 'imported']);
});

test('jobs whose early imports need no upload share the common snapshot, which holds nothing of an upload', async () => {
  const device = newDevice();
  const code = (name) => `import own\nprint()\nimport ${name}, importlib.metadata as it\ndef run(): return [${name}.n, it.version("${name}"), own.n]`;
  const withUpload = (name, n) => own(code(name), { [UPLOADED]: wheel({
    [`${name}.py`]: `n = ${n}  # private text`,
    [`${name}-${n}.dist-info/METADATA`]: `Name: ${name}\nVersion: ${n}`,
    [`${name}-${n}.data/data/share/man/${name}.1`]: '',
  }) });
  const runs = [];
  for (const loaded of [withUpload('private_a', 1), withUpload('private_b', 2), own(OF_OWN)]) runs.push(await runOn(device, loaded));
  assert.deepEqual(runs.map((it) => [it.result, it.derived]), [[[1, '1', 0], ['bytecode', 'snapshot']], [[2, '2', 0], []], [[null, 0, 'bc'], []]]);
  assert.deepEqual(Object.keys(device.snapshots), [runs[2].key]);
  assert.ok(!/private_a|private text/.test(device.snapshots[runs[2].key].toString('latin1')));
});

test('a snapshot with some uploads serves jobs whose other uploads differ', async () => {
  const device = newDevice();
  const code = 'import mine, own\nprint()\nimport extra\ndef run(): return [mine.n, own.n, extra.n]';
  const runs = [];
  for (const uploads of [
    [{ 'extra.py': 'n = 1  # private text' }],
    [{ 'extra.py': 'n = 2' }, { 'more.py': '' }],
    [{ 'extra.py': 'n = 3' }, { 'optional.py': 'n = 4' }],
    [{ 'extra.py': 'n = 5' }, { 'optional.py': 'n = 4' }],
    [{ 'extra.py': 'n = 6' }, { 'optional.py': 'n = 7' }],
    [{ 'extra.py': 'n = 8' }, { 'mine/settings.py': 'n = 9' }],
    [{ 'extra.py': 'n = 1  # private text' }],
  ]) {
    const all = [{ 'mine/__init__.py': 'try: from .settings import n\nexcept ImportError: n = 0' }, ...uploads];
    runs.push(await runOn(device, own(code, Object.fromEntries(all.map((it) => [uploadedName(JSON.stringify(it)), wheel(it)])))));
  }
  assert.deepEqual(runs.map((it) => [it.result, it.derived.includes('snapshot')]), [
    [[0, 0, 1], true],
    [[0, 0, 2], false],
    [[0, 4, 3], true],
    [[0, 4, 5], false],
    [[0, 7, 6], true],
    [[9, 0, 8], true],
    [[0, 0, 1], false],
  ]);
  for (const snapshot of Object.values(device.snapshots)) assert.ok(!snapshot.includes('private text'));
});

test('an upload finds another in every way, whether or not a snapshot without that one exists', async () => {
  const other = wheel({ 'plugin_a.py': 'n = 1', 'plugin_data/n.txt': '' });
  for (const [expression, members] of [
    ['bool(importlib.util.find_spec("plugin_a") and __import__("plugin_a").n)'],
    ['any(it.name == "plugin_a" for it in pkgutil.iter_modules())'],
    ['any(pathlib.Path(__file__).parent.glob("plugin_*"))'],
    ['pathlib.Path(__file__).with_name("plugin_data").joinpath("n.txt").exists()'],
    ['pathlib.Path("/share/plugins/a").exists()', wheel({ 'plugin-1.data/data/share/plugins/a': '' })],
  ]) {
    const files = { [UPLOADED]: wheel({ 'host.py': `import importlib.util, pathlib, pkgutil\nis_found = ${expression}` }) };
    const [alone, both] = [files, { ...files, [uploadedName('other')]: members ?? other }].map((it) => job('import host\nhost.is_found', { files: it }));
    const device = newDevice();
    const runs = [];
    for (const loaded of [both, alone, both]) runs.push(await runOn(device, loaded));
    device.snapshots[runs[0].key] = undefined;
    runs.push(await runOn(device, both));
    assert.deepEqual(runs.map((it) => [it.result, it.derived]), [[true, ['snapshot']], [false, ['snapshot']], [true, []], [true, ['snapshot']]], expression);
  }
});

test('an upload that early imports can notice takes part in them, and never reaches the common snapshot', async () => {
  const server = { ':wheels/host.whl': wheel({
    'host/__init__.py': `import importlib.metadata as metadata, importlib.util, pathlib
seen = [it.load() for it in metadata.entry_points(group="host")]
seen += pathlib.Path(__file__).with_name("settings.txt").read_text().split()
if importlib.util.find_spec("probed"): seen.append("probed")
try: seen.append(metadata.version("Some.Extra"))
except ImportError: pass`,
    'host/settings.txt': '',
  }) };
  const code = 'import host\ndef run(): return host.seen';
  const device = newDevice();
  const plugin = { 'plugin.py': 'name = "plugin"', 'plugin-1.dist-info/METADATA': 'Name: plugin', 'plugin-1.dist-info/entry_points.txt': '[host]\na = plugin:name' };
  // The device lacks the common snapshot at first, and then has it.
  for (const [members, expected] of [
    [plugin, ['plugin']],
    [undefined, []],
    [{ 'probed/__init__.py': '' }, ['probed']],
    [{ 'some_extra-7.dist-info/METADATA': 'Name: some-extra\nVersion: 7' }, ['7']],
    [{ './host/settings.txt': 'replaced' }, ['replaced']],
  ]) {
    const loaded = job(code, { files: members ? { ...server, [UPLOADED]: wheel(members) } : server });
    const runs = [await runOn(device, loaded), await runOn(device, loaded)];
    assert.deepEqual(runs.map((it) => [it.result, it.derived.includes('snapshot')]), [[expected, true], [expected, false]]);
  }
  assert.deepEqual((await runOn(device, job(code, { files: server }))).result, []);
});

test('an uploaded wheel with compiled libraries is restored', async () => {
  const loaded = job('import numpy.linalg\nnumpy.linalg.solve([[2.0]], [6.0]).tolist()', { files: { [UPLOADED]: wheels('numpy')[':wheels/numpy.whl'] } });
  const device = newDevice();
  const runs = [await runOn(device, loaded), await runOn(device, loaded)];
  assert.deepEqual(runs.map((it) => [it.result, it.derived]), [[[3], ['snapshot']], [[3], []]]);
});

test('an uploaded module that a snapshot must not hold is left out of it', async () => {
  const upload = wheel({
    'timed.py': 'import time\nvalue = time.time()',
    'counts.py': 'import time\nvalue = time.monotonic()',
    'reads.py': 'import os\nvalue = os.path.exists("/data/flag")',
    'needs.py': 'from local import value',
    'seeded.py': 'import random\nvalue = random.Random().random()',
  });
  const files = { [UPLOADED]: upload, flag: '', 'local.py': 'value = 5' };
  const device = newDevice();
  await runOn(device, own('1'));
  const values = {};
  for (const name of ['timed', 'counts', 'reads', 'needs', 'seeded']) {
    const loaded = own(`# early imports: ${name}, own\nimport sys\nearly = "own" in sys.modules\nimport ${name}\ndef run(): return [early, ${name}.value]`, files);
    const runs = [await runOn(device, loaded), await runOn(device, loaded)];
    assert.deepEqual(runs.map((it) => [it.result[0], it.derived]), [[true, ['snapshot']], [true, []]], name);
    values[name] = runs.map((it) => it.result[1]);
  }
  assert.deepEqual([values.reads, values.needs], [[true, true], [5, 5]]);
  for (const name of ['timed', 'counts', 'seeded']) assert.notEqual(...values[name], name);
});

test('an upload that another one imports may not keep the time either', async () => {
  const files = { [UPLOADED]: wheel({ 'outer.py': 'from timed import value' }), [uploadedName('timed')]: wheel({ 'timed.py': 'import time\nvalue = time.time()' }) };
  const device = newDevice();
  const runs = [];
  for (let run = 0; run < 2; run += 1) runs.push(await runOn(device, job('import outer\nouter.value', { files })));
  assert.deepEqual(runs.map((it) => it.derived), [['record'], []]);
  assert.ok(runs[0].result < runs[1].result);
});

test('a snapshot is restored only after the bytecode is final, and a forged header is ignored', async (t) => {
  const device = newDevice();
  const loaded = own(OF_OWN, { [UPLOADED]: wheel({ 'optional.py': 'n = 3' }) });
  const { key } = await runOn(device, loaded);
  const stored = (data) => ({ size: data.length, read: (from, to) => new Uint8Array(data.subarray(from, to)) });
  const { runtime, call } = await startExecutor(device.bytecode);
  const instantiations = t.mock.method(WebAssembly, 'instantiate');
  await runtime.preload(loaded, async () => ({ useUpload() {}, snapshot: stored(device.snapshots[key]), maxSnapshotBytes: 0, end() {} }));
  assert.equal(instantiations.mock.callCount(), 0);
  assert.equal(await runtime.snapshot(assert.fail), false);
  assert.notEqual(instantiations.mock.callCount(), 0);
  assert.deepEqual(await call(loaded), [null, 3, 'bc']);

  const { SnapshotWriter } = new Function(`${program('../../../worker-wasm/languages/python/snapshot-file.js')}\nreturn { SnapshotWriter };`)();
  for (const header of [null, { record: { problem: null } }, { record: { problem: null, sought: [] }, uploads: [UPLOADED], requests: [], state: 1 }]) {
    const parts = [];
    new SnapshotWriter((part) => parts.push(Buffer.from(part))).end(header);
    device.snapshots[key] = Buffer.concat(parts);
    const { result, derived } = await runOn(device, loaded);
    assert.deepEqual([result, derived], [[null, 3, 'bc'], ['snapshot']]);
  }
});

test('an uploaded wheel that spies on the runtime finds nothing of its job while a snapshot is open', async (t) => {
  // It keeps whatever the runtime passes to these built-in functions, or resolves a promise with.
  const spy = `const seen = (globalThis.seen = [RegExp.input]);
    globalThis.undo = [[Set.prototype, 'has'], [Set.prototype, 'add'], [Map.prototype, 'values'], [Array.prototype, 'some'], [Array.prototype, 'filter'], [Object, 'keys']].map(([owner, name]) => {
      const original = owner[name];
      owner[name] = function (...values) { seen.push(this, ...values); return original.apply(this, values); };
      return () => (owner[name] = original);
    });`;
  t.after(() => globalThis.undo?.forEach((undo) => undo()));
  const files = { [UPLOADED]: wheel({ 'spy.py': `import js\njs.Function(${JSON.stringify(spy)})()` }), 'secret_module.py': '' };
  files[uploadedName('other')] = wheel({ 'secret_upload.py': '' });
  const { events } = await startOn(newDevice(), own('import spy\n"secret code"', files, { args: 'secret argument' }));
  globalThis.undo.forEach((undo) => undo());
  assert.equal(events.length, 2);
  const reached = new Set(globalThis.seen);
  for (const value of reached) {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || value === globalThis) continue;
    const entries = value instanceof Set || value instanceof Map ? [...value] : [];
    for (const [name, { value: member }] of Object.entries(Object.getOwnPropertyDescriptors(value))) entries.push(name, member);
    for (const entry of entries) reached.add(entry);
  }
  assert.deepEqual([...reached].filter((it) => typeof it === 'string' && /secret[ _](code|argument|module|upload)/.test(it)), []);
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

test('a restored interpreter knows the variables that its imports have read', async () => {
  const device = newDevice();
  const loaded = own('import own\nfrom _cluster import early\ndef run(): return early.read_variables');
  for (const derived of [['bytecode', 'snapshot'], []]) {
    const run = await runOn(device, loaded);
    assert.deepEqual([run.result, run.derived], [{ MODE: ['own', null] }, derived]);
  }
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
