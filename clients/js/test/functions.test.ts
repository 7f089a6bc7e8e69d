import assert from 'node:assert/strict';
import { test } from 'node:test';

import { callableOf, sourceOf } from '../src/functions.ts';

type Program = (item: unknown, job: object) => unknown;

/** Loads a function's program as a device would: as a module, with the global `files`. */
async function sent(fn: unknown, uses = {}): Promise<{ program: Program; code: string; files: string[] }> {
  const { code, files } = await sourceOf(fn, uses, 'arguments');
  const readable = Array.from(files, ([name, bytes]) => [
    name,
    { text: () => new TextDecoder().decode(bytes), bytes: () => bytes },
  ]);
  Object.assign(globalThis, { files: Object.fromEntries(readable) as unknown });
  const module = (await import(`data:text/javascript,${encodeURIComponent(code)}`)) as { default: Program };
  return { program: module.default, code, files: Array.from(files.keys()) };
}

const call = async (fn: unknown, args: unknown[], uses = {}): Promise<unknown> => (await sent(fn, uses)).program(args, { args: {} });

class Counter {
  #count = 0;
  static readonly secret = Counter.#secret;
  static product(a: number, b: number): number {
    return a * b;
  }
  static #secret(): number {
    return 1;
  }
  add(by: number): number {
    this.#count += by;
    return this.#count;
  }
}

const shapes = {
  method(a: number, b: number) {
    return a * b;
  },
  async later(a: number, b: number) {
    return Promise.resolve(a * b);
  },
  'quoted name'(a: number, b: number) {
    return a * b;
  },
  arrow: (a: number, b: number) => a * b,
  function(a: number, b: number) {
    return a * b;
  },
  asyncArrow: async (a: number, b: number) => Promise.resolve(a * b),
  expression: function (a: number, b: number) {
    return a * b;
  },
  // eslint-disable-next-line @typescript-eslint/unbound-method -- that is what is tested
  static: Counter.product,
};

void test('functions of every syntactic form keep their behaviour when sent', async () => {
  for (const [name, fn] of Object.entries(shapes)) assert.equal(await call(fn, [6, 7]), 42, name);
  assert.equal(await call(eval('x => x + 1'), [1]), 2);
  assert.equal(await call(eval('async x => x + 1'), [1]), 2);
  assert.equal(await call(eval('(async /* (a) */ function (x) { return x + 1 })'), [1]), 2);
  assert.equal(await call(eval('(function default_(x = 2) { return x })'), []), 2);
});

void test('generator functions and methods can be sent', async () => {
  const methods = Object.values({ *method(n: number) { yield n; } });
  for (const fn of [...methods, function* (n: number) { yield n; }]) {
    assert.deepEqual(Array.from((await call(fn, [7])) as Iterable<number>), [7]);
  }
});

void test('a function may call itself by its name', async () => {
  const factorial = (n: number): number => (n < 2 ? 1 : n * factorial(n - 1));
  assert.equal(await call(factorial, [5]), 120);
});

void test('uses sends helpers, classes and constants, large ones as files', async () => {
  const helper = (n: number): number => n + 1;
  const rate = { now: 2, at: new Date(0) };
  const table = Array.from({ length: 5000 }, (_, i) => i);
  const mask = new Uint8Array(9000).fill(3);
  const tiny = Uint8Array.of(4);
  const nothing = undefined;
  const uses = { helper, Counter, rate, table, mask, tiny, nothing };
  const all = (n: number): unknown[] => [
    helper(n), new Counter().add(n), rate.now, table[4999], mask[8999], tiny[0], mask instanceof Uint8Array, nothing,
  ];
  assert.deepEqual(await call(all, [1], uses), [2, 1, 2, 4999, 3, 4, true, undefined]);
  assert.deepEqual((await sent(all, uses)).files, ['uses/0', 'uses/1']);
});

void test('stack traces have the line numbers of the source', async () => {
  function fails(): void {
    const nothing = null as unknown as { x: number };
    nothing.x = 1;
  }
  const { program } = await sent(fails);
  const stack = await Promise.resolve().then(() => program([], { args: {} })).catch((error: unknown) => (error as Error).stack);
  assert.match(String(stack), /:3:\d+\)?/);
});

void test('the __name helper of esbuild and tsx is defined', async () => {
  assert.equal(await call(eval('(x) => { const f = __name((y) => y + 1, "f"); return f(x) }'), [1]), 2);
});

void test('a function that cannot be sent is named in the error', () => {
  for (const [fn, message] of [
    [Math.max, 'max cannot travel, because it is built in'],
    [shapes.method.bind(null), 'bound method cannot travel, because it is bound to an object'],
    [Counter, 'Counter is a class'],
    [Counter.secret, '#secret is a method with a private or computed name'],
    ['score', "'score' is not a function"],
    [undefined, 'A value of type undefined is not a function'],
  ] as const) {
    assert.throws(() => callableOf(fn), (error: Error) => {
      assert.ok(error instanceof TypeError && error.message.startsWith(message), error.message);
      return true;
    });
  }
});

void test('an entry of uses that cannot be sent is named in the error', async () => {
  const fn = (): number => 1;
  await assert.rejects(sourceOf(fn, { open: { socket: { on: fn } } }, 'item'), /uses\.open\.socket\.on is a function/);
  await assert.rejects(sourceOf(fn, { max: Math.max }, 'item'), /uses\.max cannot travel/);
  await assert.rejects(sourceOf(fn, { 'a-b': 1 }, 'item'), /uses has the name 'a-b'/);
});
