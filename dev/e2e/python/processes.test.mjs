// Each item of a command is a fresh process. `tests/e2e/python_packages.rs` runs these tests once the bundle is built.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { commandJob, loadCommand } from './commands.mjs';
import { job, nativePython, newDevice, startExecutor, startOn, wheel, wheels } from './executor.mjs';
import { leftoverScript, PYTHON } from './leftovers.mjs';

const executor = await startExecutor();
const UPLOAD = `:wheels/${'a'.repeat(64)}.whl`;

/** Runs a script in a new native process and directory. Returns what a device would report. */
function nativeItem(code, argv, files, input) {
  const directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'process-')));
  try {
    const given = { ...files, 'script.py': code };
    for (const [path, content] of Object.entries(given)) {
      fs.mkdirSync(dirname(join(directory, path)), { recursive: true });
      fs.writeFileSync(join(directory, path), content);
    }
    const options = { cwd: directory, input, encoding: 'latin1', env: { LC_ALL: 'C.UTF-8', PYTHONDONTWRITEBYTECODE: '1' } };
    const { status, stdout, stderr } = spawnSync(nativePython, ['script.py', ...argv], options);
    const paths = fs.readdirSync(directory, { recursive: true }).filter((it) => fs.statSync(join(directory, it)).isFile());
    const written = paths.map((it) => [it, fs.readFileSync(join(directory, it), 'latin1')]).filter(([path, content]) => given[path] !== content);
    return { exit: status, stdout, stderr: stderr.replaceAll(directory, '/work'), written: Object.fromEntries(written.map(([path, content]) => [`/work/${path}`, content])) };
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

const outcomeOf = ({ exit, stdout, stderr, written, error }) => (error ? { error } : { exit, stdout, stderr, written });

/** Runs a script once for each argument, and returns what each has printed. */
async function printed(on, code, values, options) {
  const run = await loadCommand(on, commandJob(code, options));
  return values.map((value) => run([value])).map((it) => it.error ?? it.stdout + it.stderr);
}

for (let seed = 0; seed < Number(process.env.PROCESS_SEEDS ?? 1); seed += 1) {
  test(`a script that leaves state behind does as a native process does, with seed ${seed}`, async () => {
    const { code, items } = leftoverScript(PYTHON, seed, 18);
    const [shared, modules] = [{ 'shared.txt': 'shared', 'tree/a': 'a' }, { 'helper.py': 'calls = []' }];
    const input = Buffer.from('a\r\nb\rc\xff\n', 'latin1');
    const run = await loadCommand(executor, commandJob(code, { shared, modules }));
    for (const argv of items) {
      assert.deepEqual(outcomeOf(run(argv, { input }, 'input')), nativeItem(code, argv, { ...shared, ...modules }, input), `item ${argv}`);
    }
  });
}

test('each item has its own entropy, and a seed repeats it whether or not imports are preloaded', async (t) => {
  const code = 'import os, random, tempfile, uuid\nprint(random.random(), os.urandom(8).hex(), uuid.uuid4(), tempfile.mktemp())';
  assert.equal(new Set((await printed(executor, code, ['a', 'a', 'a'])).flatMap((it) => it.split(' '))).size, 12);
  t.mock.method(Math, 'random', () => 0.25);
  assert.equal(new Set(await printed(executor, `import multiprocessing.process\n${code}`, ['a', 'a', 'a'])).size, 1);
});

test('`os._exit` ends a process from deep within its stack', async () => {
  const code = 'import functools, os\n@functools.cache\ndef down(n): return down(n - 1) if n else os._exit(7)\ndown(400)';
  const run = await loadCommand(executor, commandJob(code));
  assert.deepEqual([run().exit, run().exit], [7, 7]);
});

test('later jobs find nothing of a command', async () => {
  await printed(executor, 'import os\nos.mkdir("/tmp/left")', ['a'], { shared: { 'a/b': '' }, env: { LEFT: '1' } });
  const code = 'import os\nprint("line")\n[os.path.exists("/work"), os.path.exists("/tmp/left"), "LEFT" in os.environ]';
  assert.deepEqual(await executor.call(job(code)), [false, false, false]);
  assert.deepEqual(executor.lines, ['line']);
});

test('an item does not touch the shared files that it does not use', async () => {
  const shared = Object.fromEntries(Array.from({ length: 50 }, (_, number) => [`many/${number}`, `${number}`]));
  // The script counts the accesses to another file's node, which outlive a rollback.
  const code = `import js, pyodide_js
watch = '''const node = p.FS.lookupPath('/work/many').node.contents['7'];
  p.watched ??= Object.defineProperty(node, 'mode', { get: () => (p.accesses += 1, 0o100666) });
  return p.watched === node ? (p.accesses ??= 0) : "replaced"'''
print(open('many/3').read(), js.Function.new('p', watch)(pyodide_js))`;
  assert.deepEqual(await printed(executor, code, ['a', 'b', 'c'], { shared }), Array(3).fill('3 0\n'));
});

test('mappings of one file stay in step with it and with each other', async () => {
  const code = `import mmap
open('out', 'wb').write(b'......')
file = open('out', 'r+b', 0)
first, second = mmap.mmap(file.fileno(), 6), mmap.mmap(file.fileno(), 6)
private = mmap.mmap(file.fileno(), 6, access=mmap.ACCESS_COPY)
first[0], second[1], private[2] = b'abc'
file.seek(3); file.write(b'd'); file.close()
other = open('other', 'wb')
first.flush(); private.close()
print(first[:], second[:])
second[5] = ord('f')`;
  assert.deepEqual(outcomeOf((await loadCommand(executor, commandJob(code)))()), nativeItem(code, [], {}, ''));
});

test('an import in a function is made once, and never reaches an item that does not make it', async () => {
  // The counter is in JavaScript, and so survives rollbacks. `six.moves` has no file, and pandas needs it.
  const slow = 'import builtins, pyodide_js, six.moves\npyodide_js.loads = getattr(pyodide_js, "loads", 0) + 1\nbuiltins.patched = sum(range(10 ** 6))\n';
  const modules = { ...wheels('six'), [UPLOAD]: wheel({ 'slow.py': slow }) };
  const code = `import builtins, pyodide_js, sys
def work(): import slow
if sys.argv[1] == 'uses': work()
print(hasattr(builtins, 'patched'), 'slow' in sys.modules, pyodide_js.loads)`;
  const lines = await printed(executor, code, ['uses', 'uses', 'uses', 'uses', 'not', 'uses'], { modules });
  assert.deepEqual(lines, ['True True 1\n', 'True True 2\n', 'True True 2\n', 'True True 2\n', 'False False 2\n', 'True True 3\n']);
});

test("an import reads the settings in its item's files and working directory", async () => {
  const library = 'import os\nsum(range(10 ** 6))\nvalue = open("settings").read() if os.path.exists("settings") else "default"\n';
  const modules = { [UPLOAD.replace(/a{64}/, 'e'.repeat(64))]: wheel({ 'configured.py': library }) };
  const code = 'import os, sys\nos.chdir(sys.argv[1])\nimport configured\nprint(configured.value, end="")';
  for (const directory of ['.', 'inner']) {
    const run = await loadCommand(executor, commandJob(code, { modules }));
    const values = ['a', 'b', 'c'].map((text) => run([directory], { [`${directory}/settings`.replace('./', '')]: text }).stdout);
    assert.deepEqual(values, ['a', 'b', 'c']);
  }
});

test('an import that depends on its process is made by each item', async () => {
  const pause = 'sum(range(10 ** 5))\n';
  const members = {
    'draws.py': 'import random\nvalue = random.Random().random()\n',
    'prints.py': 'print("banner")\n',
    'arguments.py': 'import sys\nvalue = sys.argv[1:]\n',
    'variable.py': 'import os\nvalue = os.environ["MODE"] + os.environ["GIVEN"]\n',
    'writes.py': 'open("made", "w").close()\n',
  };
  const modules = { [UPLOAD.replace(/a{64}/, 'b'.repeat(64))]: wheel(Object.fromEntries(Object.entries(members).map(([name, text]) => [name, pause + text]))) };
  const code = `import os, sys
os.environ['MODE'] = sys.argv[1][0]
import draws, prints, arguments, variable, writes
print(arguments.value, variable.value, draws.value)`;
  const run = await loadCommand(executor, commandJob(code, { modules, env: { GIVEN: '!' } }));
  const values = ['a1', 'a2', 'a3', 'b4'];
  const results = values.map((it) => run([it]));
  assert.deepEqual(results.map((it) => it.stdout.replace(/ 0\..*/s, '')), values.map((it) => `banner\n['${it}'] ${it[0]}!`));
  assert.equal(new Set(results.map((it) => it.stdout.split(' ').at(-1))).size, values.length);
  assert.ok(results.every((it) => '/work/made' in it.written));
});

test("a preloaded library that uses NumPy's generator keeps the script's seed", async () => {
  const upload = { [UPLOAD.replace(/a{64}/, 'd'.repeat(64))]: wheel({ 'sampler.py': 'import numpy.random\nsum(range(10 ** 6))\n' }) };
  const code = `import sys
import numpy as np
if sys.argv[1] != 'none': np.random.seed(int(sys.argv[1]))
import sampler
print(np.random.randint(1000))`;
  const lines = await printed(await startExecutor(), code, ['none', 'none', '0', '1'], { modules: { ...wheels('numpy'), ...upload } });
  assert.deepEqual(lines.slice(2), ['684\n', '37\n']);
});

test('a preloaded library logs as it would after the set-up of logging', async () => {
  const library = 'import logging\nsum(range(10 ** 5))\nlog = logging.getLogger(__name__)\n';
  const modules = { [UPLOAD.replace(/a{64}/, 'c'.repeat(64))]: wheel({ 'quiet.py': library, 'chatty.py': `${library}log.info("loaded")` }) };
  const code = `import logging.config
logging.config.dictConfig({'version': 1, 'handlers': {'all': {'class': 'logging.StreamHandler'}}, 'root': {'handlers': ['all'], 'level': 'INFO'}})
import quiet, chatty
quiet.log.info('used')`;
  assert.deepEqual(await printed(executor, code, ['a', 'b', 'c'], { modules }), Array(3).fill('loaded\nused\n'));
});

test("a library that configures logging does not override the script's earlier call", async () => {
  const modules = { [UPLOAD.replace(/a{64}/, 'f'.repeat(64))]: wheel({ 'eager.py': 'import logging\nsum(range(10 ** 6))\nlogging.basicConfig()\n' }) };
  const code = 'import logging\nlogging.basicConfig(filename="log", level="INFO")\nimport eager\nlogging.info("done")';
  const run = await loadCommand(executor, commandJob(code, { modules }));
  assert.deepEqual([run(), run(), run()].map((it) => it.written), Array(3).fill({ '/work/log': 'INFO:root:done\n' }));
});

test('an import sees what the script has done before it, and the script sees nothing of it until then', async () => {
  const library = `import builtins, json, os, string, sys, warnings
sum(range(10 ** 6))
seen = [os.cpu_count(), type(sys.stdout).__name__, json.JSONEncoder.item_separator, json.dumps('é'), sys.modules.get('optional', 0)]
warnings.simplefilter('always', UserWarning)
builtins.marked = string.Template.marked = True
`;
  const modules = { [UPLOAD.replace(/a{64}/, '1'.repeat(64))]: wheel({ 'observer.py': library }) };
  const code = `import builtins, io, json, os, string, sys, warnings
marks = lambda: [hasattr(it, 'marked') for it in (builtins, string.Template)]
before = marks()
exec(sys.argv[1])
import observer
print(before, marks(), observer.seen, [it[0] for it in warnings.filters if it[2] is UserWarning], file=sys.__stdout__)`;
  const steps = [
    'os.cpu_count = lambda: 99', 'sys.stdout = io.StringIO()', 'json.JSONEncoder.item_separator = ";"', 'sys.modules["optional"] = None',
    'warnings.simplefilter("error", UserWarning)', 'json._default_encoder.ensure_ascii = False',
  ];
  for (const step of steps) {
    const [first, second] = await printed(executor, code, [step, step], { modules });
    const [plain, preloaded, changed] = await printed(executor, code, ['', '', step], { modules });
    assert.notEqual(first, plain, step);
    assert.deepEqual([second, preloaded, changed], [first, plain, first], step);
  }
});

test('an ordinary script keeps its preloads of pandas', async () => {
  const code = `import argparse, pathlib, re, sys
def main():
    parser = argparse.ArgumentParser()
    parser.add_argument('path', type=pathlib.Path)
    path = parser.parse_args().path
    assert re.match('a', path.read_text(), re.I | re.M)
    executed = []
    sys.addaudithook(lambda event, _: event == 'exec' and executed.append(event))
    import pandas as pd
    print(pd.read_csv(path).groupby('a').b.sum().to_csv(), len(executed) < 100)
main()`;
  const run = await loadCommand(await startExecutor(), commandJob(code, { modules: wheels('numpy', 'pandas', 'python_dateutil', 'pytz', 'six') }));
  const lines = [1, 2, 3].map((number) => run(['in'], { in: `a,b\nx,${number}\n` })).map((it) => it.error ?? it.stdout + it.stderr);
  assert.deepEqual(lines, ['a,b\nx,1\n False\n', 'a,b\nx,2\n True\n', 'a,b\nx,3\n True\n']);
});

test('references between Python and JavaScript end with their item', async () => {
  const code = `import ctypes, js, pyodide_js, sys
from pyodide.ffi import create_once_callable, create_proxy
for earlier in getattr(pyodide_js, 'kept', []):
    try: print(earlier())
    except Exception: print('revoked')
pyodide_js.kept = js.Array.of(create_proxy(lambda: 'stale'), create_once_callable(lambda: 'stale'))
held = [js.Array.of(number) for number in range(100)]
file = open('forces-finalization', 'w')
print(sum(it[0] for it in held), ctypes.CFUNCTYPE(ctypes.c_int)(lambda: len(sys.argv[1]))())`;
  const later = 'revoked\nrevoked\n4950';
  assert.deepEqual(await printed(executor, code, ['a', 'bb', 'ccc']), ['4950 1\n', `${later} 2\n`, `${later} 3\n`]);
});

test('libraries that some items link are linked anew for each, also beside those of a snapshot', async () => {
  const code = `import sys
import numpy as np
if sys.argv[1] == 'links':
    import numpy.fft, numpy.random
    print(hasattr(np.fft._pocketfft_umath, 'left'), np.fft.fft([1, 1]).real, np.random.default_rng(1).integers(9))
    np.fft._pocketfft_umath.left = True
heights = np.lib.format.open_memmap('out.npy', mode='w+', dtype='u1', shape=(2,))
heights[:] = np.linalg.det(np.eye(2) * 9).round()
print(np.get_printoptions()['precision'])
np.set_printoptions(precision=2)`;
  const [device, loaded] = [newDevice(), commandJob(code, { modules: wheels('numpy') })];
  for (const expected of [['bytecode', 'snapshot'], ['end']]) {
    const started = await startOn(device, loaded);
    assert.deepEqual(started.events, expected);
    const run = await loadCommand(started, loaded);
    for (const value of ['links', 'links', 'not', 'links', 'links', 'not']) {
      const { stdout, stderr, written } = run([value]);
      assert.equal(stdout + stderr, value === 'links' ? 'False [2. 0.] 4\n8\n' : '8\n');
      assert.ok(written['/work/out.npy'].endsWith('\nQQ'));
    }
  }
});

test('a device without the memory for an image runs one item, and asks for another executor', async (t) => {
  const started = await startExecutor();
  await started.call(job('0'));
  const { slice } = Object.getPrototypeOf(Uint8Array.prototype);
  Uint8Array.prototype.slice = function (...range) {
    if (this.length === 64 << 10) throw new RangeError('Array buffer allocation failed');
    return slice.apply(this, range);
  };
  t.after(() => delete Uint8Array.prototype.slice);
  const run = await loadCommand(started, commandJob('file = open("out", "w")\nfile.write("text")'));
  assert.equal(started.runtime.isSpent(), false);
  assert.deepEqual(run().written, { '/work/out': 'text' });
  assert.equal(started.runtime.isSpent(), true);

  // Pyodide's finalisers must not call into the interpreter, which has ended. The runner would report their exception.
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  await setTimeout(10);
});

test('an interpreter with a task limit starts again after that many shards, of whichever jobs', async () => {
  const { call, runtime } = await startExecutor();
  const code = `# tasks per interpreter: 2
import os, pyodide_js, sys
import js
FS = pyodide_js.FS
is_hooked, FS.hooked = hasattr(FS, 'hooked'), True
os.unlink('/data/once')
def run():
    import helper
    sys.calls = getattr(sys, 'calls', 0) + 1
    open('/tmp/log', 'a').write('x')
    return [sys.calls, open('/tmp/log').read(), is_hooked, helper.value]`;
  const loaded = job(code, { files: { once: '', [UPLOAD]: wheel({ 'helper.py': 'value = 7' }) } });
  const [first, second] = [[1, 'x', false, 7], [2, 'xx', false, 7]];
  for (const expected of [first, second, first]) assert.deepEqual(await call(loaded), expected);
  const run = await runtime.load(loaded);
  const replies = [0, 1, 2].map((index) => JSON.parse(run(null, index, 1, 0).split('\n')[1]));
  assert.deepEqual(replies, [second, first, second]);
  assert.equal(runtime.isSpent(), false);
});

test('a job that an earlier release has stored without `okExit` runs', async () => {
  const stored = commandJob('import sys\nsys.exit(10)', { settings: { okExit: undefined } });
  const run = await loadCommand(executor, stored);
  executor.misses.length = 0;
  assert.equal(run().exit, 10);
  assert.ok(!executor.misses.includes('failedCommands '));
});
