// Tests of the just-in-time compiler within the runtime bundle. Those of its translations are in `interpreter/`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { job, startExecutor } from './executor.mjs';

const HOT = 'def hot(n):\n  total = 0\n  for i in range(n): total += i * i % 7\n  return total\n';
const [ITERATIONS, TOTAL] = [700_000, 1_400_000];
const OFF = '# compiler: off\r\n';
const hot = (head = '') => job(`${head}${HOT}def run(): return hot(${ITERATIONS})`);

/** Starts an executor. Its `compiled` counts the functions in the table, apart from the host's own. */
async function start(t, first) {
  const instantiate = t.mock.method(WebAssembly, 'instantiate');
  const executor = await startExecutor();
  await executor.runtime.load(first);
  const instances = await Promise.all(instantiate.mock.calls.map((it) => it.result));
  const table = instances.find((it) => it.exports?.compiled_functions).exports.compiled_functions;
  const functions = () => Array.from({ length: table.length - 1 }, (_, slot) => table.get(slot + 1)).filter(Boolean);
  return { ...executor, functions };
}

test('hot code is compiled unless its job switches that off, and is freed with its code object', async (t) => {
  const { call, functions } = await start(t, hot(OFF));
  assert.equal(await call(hot(OFF)), TOTAL);
  assert.equal(functions().length, 0);
  assert.equal(await call(hot()), TOTAL);
  assert.equal(functions().length, 1);
  const shortLived = `def run():\n  scope = {}\n  exec(${JSON.stringify(HOT)}, scope)\n  return scope.pop('hot')(${ITERATIONS})`;
  for (let round = 0; round < 3; round += 1) assert.equal(await call(job(shortLived)), TOTAL);
  assert.equal(functions().length, 1);

  const deep = `import sys\nsys.setrecursionlimit(10**6)
def depth(n): return 0 if n == 0 else n * n % 7 * 2 // 2 + (n & 0) * (n | 1) + depth(n - 1)\ndef run(): return depth(${ITERATIONS / 2})`;
  const instances = t.mock.method(WebAssembly, 'Instance');
  assert.equal(await call(job(deep)), TOTAL / 2);
  assert.ok(instances.mock.callCount() > 0);
  // It was compiled on the way down. On the way up, each frame was entered through the driver, so it was given up.
  assert.equal(functions().length, 1);

  const modules = t.mock.method(WebAssembly, 'Module', function refuse() {
    throw new RangeError('out of memory');
  });
  assert.equal(await call(hot('# another program\n')), TOTAL);
  assert.ok(modules.mock.callCount() > 0);
  assert.equal(functions().length, 1);
});

test('code that would gain nothing is never compiled, and a function that has begun to lose is freed', async (t) => {
  const code = `def step(total, i): return total + i * i % 7
def run(item):
  total, is_slow = 0, item == 'slow'
  for i in range(${ITERATIONS}):
    if is_slow or i % 256 == 0: ${'import sys;'.repeat(12)}
    total = total + i * i % 7 if is_slow else step(total, i)
  return total`;
  const hasItems = true;
  const { call, functions } = await start(t, job(code, { hasItems }));
  const modules = t.mock.method(WebAssembly, 'Module');
  assert.equal(await call(job(`${code}\n# another program`, { hasItems }), 'slow'), TOTAL);
  // The one module is the translator's own.
  assert.equal(modules.mock.callCount(), 1);
  // The short function is inlined.
  assert.equal(await call(job(code, { hasItems }), 'fast'), TOTAL);
  assert.equal(functions().length, 1);
  assert.equal(await call(job(code, { hasItems }), 'slow'), TOTAL);
  assert.equal(functions().length, 0);
});

test('a rollback frees the functions that were compiled since, and a fresh process has the same addresses', async (t) => {
  const loaded = job(`# tasks per interpreter: 2\n${HOT}def run(): return [hot(${ITERATIONS}), id([]), id(hot(9) * 0.5)]`);
  const { call, functions } = await start(t, loaded);
  const rounds = [];
  for (let round = 0; round < 3; round += 1) {
    const first = await call(loaded);
    assert.equal(functions().length, 1);
    rounds.push([first, await call(loaded)]);
    assert.equal(functions().length, 0);
  }
  assert.equal(rounds[0][0][0], TOTAL);
  assert.deepEqual(rounds[2], rounds[1]);
});

test('compiled code that finds no memory for a number ends in MemoryError', async (t) => {
  const code = `import ctypes
malloc, free = ctypes.CDLL(None).malloc, ctypes.CDLL(None).free
def fill(items, spare):
  try:
    for i in range(len(items)): items[i] = i * 1000
  except MemoryError:
    spare.clear()
    return items.index(None)
def run():
  items, blocks, spare = [None] * 1_000_000, [], [bytes(2**22)]
  fill([None] * 800_000, [])
  for size in 2**28, 2**24, 2**22:
    while block := malloc(size): blocks.append(block)
  count = fill(items, spare)
  for block in blocks: free(block)
  return count > 0 and items[:count + 1] == [*(it * 1000 for it in range(count)), None]`;
  const { call, functions } = await start(t, job(code));
  assert.equal(await call(job(code)), true);
  const before = functions().length;
  assert.equal(await call(hot()), TOTAL);
  assert.equal(functions().length, before + 1);
});
