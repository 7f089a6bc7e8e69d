// Tests of the Python runtime bundle. `tests/e2e/python_packages.rs` runs them once the bundle is built.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { job, program, startExecutor, wheel, wheels } from './executor.mjs';

const { call, runtime, lines, buffers, misses } = await startExecutor();
const counter = 'print("top")\ncalls = []\ndef run(n=0):\n  calls.append(n)\n  return calls\n';

test('a module is reused by later jobs, with their arguments', async () => {
  assert.deepEqual(await call(job(counter, { args: { n: 1 } })), [1]);
  assert.deepEqual(lines, ['top']);
  assert.equal(await call(job('import sys\n"job" in sys.modules')), false);
  assert.deepEqual(await call(job(counter, { args: { n: 2 }, seed: 2 })), [1, 2]);
  assert.deepEqual(lines, []);
  for (let other = 0; other < 10; other += 1) assert.equal(await call(job(`${other}`)), other);
  assert.deepEqual(await call(job(counter)), [0]);
});

test('empty args load a program for later jobs, and run no shard', async () => {
  const code = `${counter}# prepared`;
  assert.equal(await call({ ...job(code), args: '' }), null);
  assert.deepEqual(lines, ['top']);
  assert.deepEqual(await call(job(code, { args: { n: 1 } })), [1]);
  assert.deepEqual(lines, []);
  assert.equal(await call({ ...job('print("script")'), args: '' }), null);
  assert.deepEqual(lines, []);
});

test('a top level that draws random numbers runs again for another seed', async () => {
  const draw = (seed) => call(job('import random\nx = random.random()\nprint("top")\ndef run(): return x', { seed }));
  assert.equal(await draw(1), 0.13436424411240122);
  assert.equal(await draw(1), 0.13436424411240122);
  assert.deepEqual(lines, []);
  assert.equal(await draw(2), 0.9560342718892494);
});

test('a float seeds the same numbers as on a 64-bit machine', async () => {
  const code = 'import random\nrandom.seed(0.1)\n[random.random(), random.Random(-1.0).random()]';
  assert.deepEqual(await call(job(code)), [0.8062579873336703, 0.13119521545503066]);
});

test('unseeded top-level generators follow the seed only in repeatable jobs', async (t) => {
  const random = t.mock.method(Math, 'random', () => 0.5);
  const code = 'import os\nx = os.urandom(8).hex()\ndef run(): return x';
  assert.equal(await call(job(code, { isRepeatable: true })), '80'.repeat(8));
  assert.notEqual(await call(job(`${code}\n`)), '80'.repeat(8));
  random.mock.mockImplementation(() => 0.25);
  assert.equal(await call(job(code, { isRepeatable: true, seed: 2 })), '40'.repeat(8));
});

test('a shard fails if other slots would draw its numbers too', async () => {
  const outcomes = async (top, body, options = {}) => {
    const files = { 'shared.py': 'import random\nrng = random.Random(1)' };
    const run = await runtime.load(job(`import functools, os, random, shared\n${top}\ndef run(item):\n  ${body}`, { hasItems: true, files, ...options }));
    return [0, 1].map((index) => /^=|GeneratorError/.exec(run(`${index}`, index, 1, index))?.[0]).join(' ');
  };
  const draw = 'return rng.random()';
  const [passes, fails] = ['= =', 'GeneratorError GeneratorError'];
  for (const [top, body, expected, options] of [
    ['rng = random.Random(42)', draw, fails],
    ['rng = random.Random(); rng.seed(42)', draw, fails],
    ['rng = random.Random()\ndef set_seed(seed): rng.seed(seed)\nset_seed(42)', draw, fails],
    ['rng = random.Random(42)\ndef set_seed(seed): rng.seed(seed)', `set_seed(item); ${draw}`, passes],
    ['rng = random.Random(random.random())', draw, fails],
    ['rng = random.Random(os.getpid())', draw, fails],
    ['', 'return shared.rng.random()', fails],
    ['class Model:\n  def __init__(self): self.rng = random.Random(1)\nmodel = Model()', 'return model.rng.random()', fails],
    ['rng = None', `global rng; rng = rng or random.Random(1); ${draw}`, fails],
    ['rng = None', `global rng\n  if rng is None: rng = random.Random(2)\n  ${draw}`, fails],
    ['@functools.cache\ndef generator(): return random.Random(1)', 'return generator().random()', fails],
    ['rng = None', 'global rng, table\n  if rng is None: rng = random.Random(1); table = rng.random()\n  return table', passes],
    ['rng = None\ndef start(seed): global rng; rng = random.Random(seed)', `start(item); ${draw}`, passes],
    ['rng = random.Random(42)\ndef reset(generator, seed): generator.seed(seed)', `reset(rng, item); ${draw}`, passes],
    ['rng = random.Random(42); spare = []', 'spare.extend([] if spare else [rng.random() for _ in range(9)]); return spare.pop()', fails],
    ['rng = random.Random() # repeatable', draw, fails, { isRepeatable: true }],
    ['rng = random.Random()', draw, passes],
    ['rng = random.Random(os.urandom(16))', draw, passes],
    ['rng = random.SystemRandom()', draw, passes],
    ['rng = None', `global rng; rng = rng or random.Random(); ${draw}`, passes],
    ['rng = random.Random(42)', `rng.seed(item); ${draw}`, passes],
    ['rng = random.Random(42)', `global rng; rng = random.Random(item); ${draw}`, passes],
    ['rng = random.Random(42); table = [rng.random(), rng.random()]', 'return table[item]', passes],
    ['random.seed(42)', 'return random.random()', passes],
  ]) {
    assert.equal(await outcomes(top, body, options), expected, `${top}: ${body}`);
  }
});

test('each single run draws from a seeded global generator as a new process would', async () => {
  const single = job('import random\nrng = random.Random(1)\ndef run(): return rng.random()', { isRepeatable: true });
  assert.deepEqual([await call(single), await call(single)], [0.13436424411240122, 0.13436424411240122]);
});

test('files and sibling modules belong to their job', async () => {
  const code = 'import os, values\nfrom lib.deep import name\nopen("/data/made", "a").write("x")\n'
    + 'def run(): return [values.n, name, sorted(os.listdir("/data")), open("/data/made").read()]';
  const first = job(code, { files: { 'values.py': 'n = 1', 'lib/deep.py': 'name = "a"', 'only.txt': '' } });
  const second = job(code, { files: { 'values.py': 'n = 2', 'lib/deep.py': 'name = "b"' } });
  for (let round = 0; round < 2; round += 1) {
    assert.deepEqual(await call(first), [1, 'a', ['lib', 'made', 'only.txt', 'values.py'], 'x']);
    assert.deepEqual(await call(second), [2, 'b', ['lib', 'made', 'values.py'], 'x']);
  }
  assert.match((await call(job('import values'))).error, /^ModuleNotFoundError/);
  const { stack } = await call(job('import broken', { files: { 'broken.py': 'x = 1\n1 / 0' } }));
  assert.match(stack, /"\/data\/broken.py", line 2/);
  assert.doesNotMatch(stack, /importlib|_cluster/);
});

test('the files of earlier jobs and items do not accumulate', async () => {
  const MIB = 1 << 20;
  const read = 'import os\ndef run(item): return [len(item.read_bytes()), len(open("/data/a", "rb").read()), os.listdir("/items")]';
  const sizes = [];
  for (let round = 0; round < 24; round += 1) {
    const loaded = job(read, { hasItems: true, files: { a: Buffer.alloc(MIB, round) } });
    assert.deepEqual(await call(loaded, { $file: `h${round}` }, { [`h${round}`]: Buffer.alloc(MIB) }), [MIB, MIB, [`h${round}`]]);
    sizes.push(runtime.memoryBytes());
  }
  assert.ok(sizes[6] > sizes[0] + 5 * MIB);
  assert.ok(sizes[23] < sizes[10] + MIB, `${sizes}`);
});

test('bytes travel as buffers in both directions', async () => {
  const code = 'import array\ndef run(item): return [item, bytearray(), memoryview(b"abcd")[::2], memoryview(array.array("H", [1])), {3}]';
  const item = [{ $bytes: { $file: 'h' } }, { $bytes: 'AQI=' }];
  const value = await call(job(code, { hasItems: true }), item, { h: 'xyz' });
  assert.deepEqual(value, [[{ $bytes: 0 }, { $bytes: 1 }], { $bytes: 2 }, { $bytes: 3 }, { $bytes: 4 }, [3]]);
  assert.deepEqual(buffers.map((bytes) => [...bytes]), [[120, 121, 122], [1, 2], [], [97, 99], [1, 0]]);
});

test('a generator function yields rows, and a returned iterable stays one value', async () => {
  assert.deepEqual(await call(job('def run():\n  row = {}\n  for row["n"] in 1, 2: yield row')), { $rows: [{ n: 1 }, { n: 2 }] });
  assert.deepEqual(await call(job('def run(): yield from ()')), { $rows: [] });
  assert.deepEqual(await call(job('def run(): return (n for n in (1, 2))')), [1, 2]);
  assert.match((await call(job('def run():\n  yield 1\n  yield object()'))).error, /^TypeError: result\.1 is of type object/);
});

test('infinities are kept, NaN is missing, and keys that would merge fail', async () => {
  const code = 'from math import inf, nan\n[inf, {"-Infinity": -inf, inf: nan}, "\\\\\\" Infinity"]';
  assert.deepEqual(await call(job(code)), [Infinity, { '-Infinity': -Infinity, inf: null }, '\\" Infinity']);
  assert.match((await call(job('{1: {2}, "1": 3}'))).error, /two keys that are the same as text/);
});

test('arguments and fields reach their parameters, and defaults stay', async () => {
  for (const [code, args, item, expected] of [
    ['def run(item, offset=273.15, units="K", seed=5): return [offset, units, seed]', {}, {}, [273.15, 'K', 5]],
    ['def run(item, rate=0.25, *, size=1): return [rate, size]', { size: 2 }, { rate: 0.5 }, [0.5, 2]],
    ['def run(item, seed, index): return [seed, index]', {}, { seed: 9 }, [9, 0]],
    ['def run(spin, angle, **rest): return [spin, angle, rest]', { seed: 4 }, { spin: 1, angle: 2, wind: 3 }, [1, 2, { wind: 3, seed: 4 }]],
    ['def run(sample): return sample["reads"]', {}, { sample: 'a', reads: 7 }, 7],
    ['def run(item, index=0): return item', {}, 3, 3],
    ['def run(item, args=None): return args', { any: 1 }, 0, { any: 1 }],
    ['[item["index"], index]', {}, { index: 7 }, [7, 0]],
    ['from random import seed\nseed(1)\n[index for index in (1, 2)]', {}, { seed: 7, index: 7 }, [1, 2]],
    ['def run(units="K"): return units', {}, undefined, 'K'],
    ['rate = float(rate)\nrate + args["more"]', { rate: '2', more: 1 }, undefined, 3],
  ]) {
    assert.deepEqual(await call(job(code, { args, hasItems: item !== undefined }), item), expected, code);
  }
});

test('a name with two sources or without a taker fails the whole job', async () => {
  for (const [code, args, item, message] of [
    ['def run(item, rate=0.25): return rate', { rat: 1 }, {}, /not take the argument `rat`: it takes rate$/],
    ['def run(item, args): return args.get("rate", 1)', { rat: 1 }, {}, /argument `rat`/],
    ['def run(item, **named): return named.get("rate", 1)', { rat: 1 }, {}, /argument `rat`/],
    ['def run(rate): return rate', { rate: 1 }, {}, /argument `rate`/],
    ['rate = 0.25\nrate', { rate: 1 }, {}, /argument `rate`/],
    ['def run(item, rate): return rate', { rate: 1 }, { rate: 2 }, /`rate` is both an argument and a field/],
    ['def run(item, index): return index', {}, { index: 2 }, /`index` is both a field of the item and its number/],
    ['def run(name, args): return args', {}, { name: 'a', args: '-v' }, /`args` is both a field of the item and a value/],
    ['def run(name, job): return job == "cook"', {}, { name: 'a', job: 'cook' }, /`job` is both a field of the item and a value/],
    ['seed + 1', {}, { seed: 2 }, /`seed` is both a field of the item and a value/],
    ['def run(item, index=0): return index', {}, {}, /`index` has a default/],
  ]) {
    const { error, stack } = await call(job(code, { args, hasItems: true }), item);
    assert.match(error, message, code);
    assert.equal(stack, 'job.py:');
  }
  const shard = await runtime.load(job('def run(offset=0): return offset'));
  assert.match(shard(null, 0, 100, 0), /`offset` has a default/);
});

test('standard output is a complete text stream', async () => {
  const code = `import io, sys
sys.stdout.reconfigure(line_buffering=True)
sys.stdout.buffer.write("ä\\n".encode())
sys.stdout = io.TextIOWrapper(sys.stdout.buffer, "utf-8")
print("wrapped", end="")
print(sys.stderr.encoding, file=sys.stderr)`;
  assert.equal(await call(job(code)), null);
  assert.deepEqual(lines, ['ä', 'warn: utf-8', 'wrapped']);
  await call(job('print("next")'));
  assert.deepEqual(lines, ['next']);
});

test('a missing module is blamed on `packages` only if another package could have it', async () => {
  const files = { 'whole/__init__.py': '', 'namespace/part.py': '' };
  const errorOf = async (name) => (await call(job(`import ${name}`, { files }))).error;
  assert.equal(await errorOf('whole.typo'), "ModuleNotFoundError: No module named 'whole.typo'");
  assert.match(await errorOf('namespace.other'), /name the package that has it/);
});

test('errors of the top level are reported by shards', async () => {
  assert.deepEqual(await call(job('def run(:')), { error: 'SyntaxError: invalid syntax', stack: 'job.py:1:9' });
  assert.equal((await call(job('import gone\ndef run(): pass'))).stack, 'job.py:1:1');
  assert.match((await call(job('1 / 0\ndef run(): pass'))).stack, /^Traceback.*\njob.py:1:1$/s);
});

test('a top level that ends the interpreter does not fail the next job', async (t) => {
  t.mock.method(console, 'error', () => {});
  await assert.rejects(call(job('import os\nos.abort()\ndef run(): pass')));
  assert.equal(await call(job('6 * 7')), 42);
});

test('recursion through C ends in RecursionError when the one stack of the engine is full', async () => {
  assert.equal(await call(job(program('recursion.py'), { args: { depth: 100 } })), 'no problems');
});

test('a finaliser runs at once at every depth of the C stack', async () => {
  const code = `class Item:
    freed = 0
    def __del__(self): Item.freed += 1
def is_prompt(depth):
    items = map(bool, iter(Item, None))
    for _ in range(depth): items = map(bool, items)
    before = Item.freed
    next(items)
    return Item.freed == before + 1
[depth for depth in range(2000) if not is_prompt(depth)]`;
  assert.deepEqual(await call(job(code)), []);
});

test('results do not depend on where the interpreter pauses', async (t) => {
  const instantiate = t.mock.method(WebAssembly, 'instantiate');
  async function runWithInterval(interval) {
    instantiate.mock.resetCalls();
    const executor = await startExecutor();
    const loaded = job(program('pauses.py'));
    await executor.runtime.load(loaded);
    const instances = await Promise.all(instantiate.mock.calls.map((it) => it.result));
    const { exports } = instances.find((it) => it.exports?.pause_interval);
    exports.pause_interval.value = exports.pause_countdown.value = interval;
    const result = await executor.call(loaded);
    return { result, steps: interval - exports.pause_countdown.value };
  }
  const { result, steps } = await runWithInterval(2 ** 30);
  assert.equal(result.through_c, 102_334_155, JSON.stringify(result));
  assert.ok(steps > 20_000, `only ${steps} places for a pause were passed`);
  for (const interval of [2, 3, 7]) assert.deepEqual((await runWithInterval(interval)).result, result);
});

test('wheels are installed by their scheme, and uploaded ones are never compiled for the cache', async () => {
  const uploaded = `:wheels/${'a'.repeat(64)}.whl`;
  const files = {
    ':wheels/own.whl': wheel({
      'own/__init__.py': 'print("own")\nfrom . import (\n  used as alias,  # comment\n)',
      'own/used.py': 'n = 1',
      'own/named.py': '',
      ...Object.fromEntries(Array.from({ length: 30 }, (_, number) => [`own/unused${number}.py`, ''])),
    }),
    [uploaded]: wheel({ 'x-1.data/purelib/pure.py': 'print("pure")', 'x.pth': 'extra', 'extra/more.py': '', 'own/used.py': 'n = 2' }),
  };
  const loaded = job('def run():\n  import own, pure, more\n  from own import named  # unused1\n  return own.alias.n', { files });
  const cold = await startExecutor();
  const cache = await cold.compile(loaded);
  assert.deepEqual(Object.keys(cache), [':wheels/own.whl']);
  const index = JSON.parse(Buffer.from(cache[':wheels/own.whl']).toString('latin1').split('\n')[1]);
  assert.deepEqual(index.map(([path]) => path), ['own/__init__.py', 'own/named.py', 'own/used.py']);
  assert.deepEqual(cold.lines, []);
  await cold.runtime.load(loaded);
  assert.deepEqual(cold.lines, ['own', 'pure']);
  assert.equal(await cold.call(loaded), 2);
});

test("the Python client's modules have bytecode, unless their source differs", async () => {
  const source = readFileSync(new URL('../../../clients/python/src/cluster_client/_device/_random.py', import.meta.url), 'utf8');
  const code = `import sys
from _cluster.bytecode import client_code
compiled, name = [], "cluster_client._device._random"
sys.addaudithook(lambda event, args: event == "compile" and compiled.append(args[1]))
shipped = client_code(source, name)
[len(compiled), shipped == compile(source, "", "exec"), shipped.co_filename, client_code("n = 1", name).co_names]`;
  const { call: callFresh } = await startExecutor();
  assert.deepEqual(await callFresh(job(code, { args: { source } })), [0, true, '<cluster_client._device._random>', ['n']]);
});

test('NumPy draws the same numbers from source, from cached bytecode and when warm', async () => {
  const code = 'import numpy as np\nx = np.random.rand()\ndef run(): return x';
  const files = wheels('numpy');
  const first = await startExecutor({ ':wheels/numpy.whl': Buffer.from('another version\n[]\n') });
  const cache = await first.compile(job(code, { files }));
  assert.equal(await first.call(job(code, { files, seed: 2 })), 0.43599490214200376);
  assert.equal(await first.call(job(code, { files, seed: 1 })), 0.417022004702574);

  const second = await startExecutor(cache);
  assert.deepEqual(await second.compile(job(code, { files })), {});
  const compiled = 'import sys\nseen = []\nsys.addaudithook(lambda event, args: event == "compile" and seen.append(str(args[1])))\n'
    + 'import numpy.random\n[name for name in seen if name.endswith("__init__.py")]';
  assert.deepEqual(await second.call(job(`# environ\n${compiled}`, { files })), []);
  assert.equal(await second.call(job(code, { files, seed: 1 })), 0.417022004702574);
});

test('the call trampoline with WebAssembly GC is never compiled where it would crash', async (t) => {
  const { Module, promising, Suspending } = WebAssembly;
  t.after(() => Object.assign(WebAssembly, { Module, promising, Suspending }));
  delete WebAssembly.promising;
  delete WebAssembly.Suspending;
  let compiled = 0;
  WebAssembly.Module = new Proxy(Module, {
    construct(_, [source]) {
      if (source.length < 1000 && Buffer.from(source).includes('trampoline_call')) compiled += 1;
      return new Module(source);
    },
  });
  for (const [hasUnsafeWasmGc, expected] of [[true, 0], [false, 1]]) {
    const executor = await startExecutor({}, hasUnsafeWasmGc);
    assert.equal(await executor.call(job('len(sorted("abc"))')), 3);
    assert.equal(compiled, expected);
  }
});

// The Python client's runner recognises this text, and has the call tried on another browser.
test('an extension module that the engine rejects is an ImportError that names the CompileError', async () => {
  const unknownSection = '\x7f\0';
  const module = `\0asm\x01\0\0\0\0\x0f\x08dylink.0\x01\x04\0\0\0\0${unknownSection}`;
  const files = { ':wheels/newer.whl': wheel({ 'newer.so': module }) };
  const code = 'def run():\n  try: import newer\n  except ImportError as error: return str(error)';
  assert.match(await call(job(code, { files })), /CompileError: /);
});

/** Returns a function that runs `body` for an item, and returns the reason for its failure, or an empty string. */
async function doubtsOf(body, { top = '', files = {} } = {}) {
  const run = await runtime.load(job(`import base64, glob, os, pathlib, tempfile\n${top}\ndef run(item):\n  ${body}`, { hasItems: true, files }));
  return (item = 1) => {
    misses.length = 0;
    const reply = run(JSON.stringify(item), 0, 1, 0);
    return reply[0] === '=' ? '' : JSON.parse(reply.slice(1))[0];
  };
}

test('a shard records the paths, directories and variables that it lacks', async () => {
  for (const [body, expected] of [
    ['return os.path.exists("calibration.txt")', ['paths ./calibration.txt']],
    ['open("tables/a.csv")', ['paths ./tables/a.csv']],
    ['open("a.csv")', ['paths ./a.csv']],
    ['return pathlib.Path("../../a").is_file(), (pathlib.Path.home() / "b").exists()', ['paths ./../../a', 'paths /~/b']],
    ['return os.path.exists(os.path.abspath("../a"))', ['paths ../a', 'paths /home/a']],
    ['return glob.glob("*.csv")', ['directories .']],
    ['return list(pathlib.Path().iterdir()) and 0', ['directories .']],
    ['return os.getenv("SCALE", "1"), len(dict(os.environ))', ['variables SCALE', 'variables *']],
    ['assert os.listdir("/data") == []', []],
    ['os.path.exists("a"); open("a", "w").close(); os.remove("a")', ['paths ./a']],
    ['pathlib.Path("a").exists(); open("b", "w").close(); os.rename("b", "a"); os.remove("a")', ['paths ./a']],
    ['open("a", "a+").close(); os.remove("a")', ['paths ./a']],
    ['open("a", "w").close(); os.remove("a"); os.path.exists("a")', []],
    ['import shutil; open("a", "w").close(); shutil.copy("a", "b"); os.remove("a"); os.remove("b")', []],
    ['os.path.isdir("c/d") or os.makedirs("c/d"); os.removedirs("c/d")', []],
    ['with tempfile.TemporaryDirectory(dir="/tmp") as it: return os.path.exists(it + "/a")', []],
  ]) {
    (await doubtsOf(body))();
    assert.deepEqual(misses, expected, body);
  }
  const cache = 'import os\ndef fill(path):\n  if not os.path.exists(path): open(path, "w").close()';
  const files = { ':wheels/libraries.whl': wheel({ 'caching.py': cache, 'PIL.py': cache }) };
  (await doubtsOf('caching.fill("a"); PIL.fill("b"); os.remove("a"); os.remove("b")', { top: 'import caching, PIL', files }))();
  assert.deepEqual(misses, ['paths ./a']);
  const cached = await doubtsOf('return FACTOR', { top: 'FACTOR = os.getenv("SCALE", "1")' });
  for (const item of [1, 2]) assert.deepEqual([cached(item), misses], ['', ['variables SCALE']]);
});

test("a job's files are in the working directory and at their typed paths, until the next job", async () => {
  const files = { 'rates.json': '19', '.cluster/paths.json': JSON.stringify({ '/home/pyodide/ref/rates.json': 'rates.json' }) };
  const code = 'import os\n[os.path.exists(it) for it in ("rates.json", "ref/rates.json", "/data/rates.json", "ref")]';
  assert.deepEqual(await call(job(code, { files })), [true, true, true, true]);
  assert.deepEqual(await call(job(code)), [false, false, false, false]);
});

test('a shard fails if it writes a file, unless that was only a step on the way', async () => {
  const doubtOf = async (body) => (await doubtsOf(body))();
  assert.match(await doubtOf('open("a.txt", "w").close()'), /^DeviceDiffers: the program wrote "a.txt".*several files/);
  assert.match(await doubtOf('open("b", "w").close(); os.rename("b", "c"); return {1}'), /wrote "c"/);
  assert.match(await doubtOf('path = pathlib.Path("g"); path.write_text("text"); return len(path.read_text())'), /wrote "g"/);
  for (const body of [
    'path = pathlib.Path("h"); path.write_text("é\\n"); return {"text": path.read_text()}',
    'path = pathlib.Path("i"); path.write_bytes(b"\\xff"); return base64.b64encode(path.read_bytes()).decode()',
    'path = pathlib.Path("d.png"); path.write_bytes(b"x"); return path.read_bytes()',
    'open("e", "w").close(); os.remove("e")',
    'open("/tmp/f", "w").close(); open(".cache", "w").close(); open("/dev/null", "w").close()',
  ]) assert.equal(await doubtOf(body), '', body);
});
