// Tests of the Python runtime's garbage collection, and of a memory that is large or full. `tests/e2e/python_packages.rs` runs them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { commandJob, loadCommand } from './commands.mjs';
import { job, program, startExecutor } from './executor.mjs';

/** What `garbage.py` prints under Python 3.13 and 3.14.8. */
const AGENTS_AT_HOME = [158, 3306, 3305, 14102];

test('cyclic garbage is collected as early as with three generations, and alike in each fresh process', async () => {
  const executor = await startExecutor();
  const counts = await executor.call(job(program('garbage.py')));
  assert.ok(counts.every((count, at) => count < 1.2 * AGENTS_AT_HOME[at]), String(counts));
  const run = await loadCommand(executor, commandJob(program('garbage.py').replace('dump(run()', 'dump(most_agents(200, 0)')));
  const [first, second] = [run().stdout, run().stdout];
  assert.ok(Number(first) > 200 && Number(first) < 1.2 * AGENTS_AT_HOME[1], first);
  assert.equal(second, first);
});

test('a collection of the middle generation spares the oldest, and loses no object', async () => {
  const { call } = await startExecutor();
  const code = `import gc, weakref
class Node:
    def __init__(self): self.itself = self
gc.disable()
old = Node()
gc.collect(1)
middle = Node()
gc.collect(0)
references = [*map(weakref.ref, (old, middle, Node()))]
del old, middle
alive = []
for generation in 0, 1, 2:
    gc.collect(generation)
    alive.append([[it() is not None for it in references], sum(type(it) is Node for it in gc.get_objects())])
alive`;
  assert.deepEqual(await call(job(code)), [[[true, true, false], 2], [[true, false, false], 1], [[false, false, false], 0]]);
});

test('a program that fills the memory to the last byte is told so', async (t) => {
  const executor = await startExecutor();
  t.mock.method(WebAssembly.Memory.prototype, 'grow', () => assert.fail('the device is full'));
  const fill = 'kept = None\ndef run():\n    global kept\n    while True: kept = [kept]\n';
  const message = /^MemoryError: the device has no more memory for this/;
  const run = await loadCommand(executor, commandJob(`${fill}import sys\nif sys.argv[1:]: run()\nprint(1)`));
  assert.match(run(['fill']).error, message);
  assert.equal(run().stdout, '1\n');
  for (const code of [fill, `${fill}run()`]) {
    assert.match(await executor.call(job(code)).then((it) => it.error, String), message);
    assert.equal(await executor.call(job('1 + 1')), 2);
  }
});

test('texts and bytes above 2 GiB pass between Python and JavaScript', async () => {
  let saved;
  const { call, lines } = await startExecutor({}, false, { checkpoint: (encode) => (saved = encode()), restored: () => saved });
  // These blocks are never written to, and so take no memory of this machine.
  await call(job(`import ctypes
malloc = ctypes.pythonapi.malloc
malloc.restype = ctypes.c_void_p
for size in 100 << 20, 1 << 20, 1 << 14, 1 << 10:
    while malloc(size) < 2 ** 31: pass`));
  const text = 'abc'.repeat(1000);
  assert.deepEqual(await call(job("text = 'abc' * 1000\nprint(text)\n[text, id(text) > 2 ** 31]")), [text, true]);
  assert.deepEqual(lines, [text]);
  assert.equal((await call(job("raise ValueError('abc' * 1000)"))).error, `ValueError: ${text}`);
  await call(job("def run(job): job.checkpoint('abc' * 1000)"));
  assert.equal(await call(job('def run(job): return job.restored')), text);
});
