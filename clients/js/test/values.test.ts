import assert from 'node:assert/strict';
import { test } from 'node:test';

import { decode, encode, withBytes } from '../src/values.ts';

const written = async (value: unknown): Promise<unknown> => JSON.parse(await encode(value, 'it'));

void test('selected results keep their infinities and get their bytes', () => {
  assert.deepEqual(withBytes([{ value: { cost: Infinity, data: { $bytes: 'AQ==' } } }]), [{ value: { cost: Infinity, data: Uint8Array.of(1) } }]);
});

void test('a value that would arrive as null is rejected with its path', async () => {
  await assert.rejects(written({ best: -Infinity }), /^TypeError: it\.best is -Infinity/);
  await assert.rejects(written(Float64Array.of(1, NaN)), /^TypeError: it\[1\] is NaN/);
  await assert.rejects(written({ omitted: undefined, list: [undefined, 1] }), /^TypeError: it\.list\[0\] is undefined/);
  assert.equal(await written(undefined), null);
});

void test('dates, sets, maps and bytes are encoded as on devices', async () => {
  const value = {
    date: new Date(0),
    zero: -0,
    set: new Set([3, 1, 2]),
    map: new Map<string | number, unknown>([['a', new Set('ba')], [7, null]]),
    floats: Float32Array.of(0.5, 1),
    buffer: Buffer.from('hi'),
    bytes: Uint8Array.of(0, 255),
    memory: Uint8Array.of(1).buffer,
    blob: new Blob(['hi']),
    nothing: undefined,
    url: new URL('http://a/b'),
  };
  assert.deepEqual(await written(value), {
    date: '1970-01-01T00:00:00.000Z',
    zero: 0,
    set: [1, 2, 3],
    map: { a: ['a', 'b'], 7: null },
    floats: [0.5, 1],
    buffer: { $bytes: 'aGk=' },
    bytes: { $bytes: 'AP8=' },
    memory: { $bytes: 'AQ==' },
    blob: { $bytes: 'aGk=' },
    url: 'http://a/b',
  });
  assert.equal(await written(undefined), null);
});

void test('large byte arrays round-trip', async () => {
  const bytes = new Uint8Array(100_003).map((_, i) => i * 31);
  const back = decode(await encode([{ bytes }], 'it'));
  assert.deepEqual(back, [{ bytes }]);
});

void test('an unsupported value is named with its path', () => {
  const self: Record<string, unknown> = { a: {} };
  self['a'] = { self };
  const within = new Set<unknown>();
  within.add(within);
  let deep: unknown = 1;
  for (let i = 0; i < 200; i += 1) deep = [deep];
  for (const [value, message] of [
    [{ a: [1, () => 1] }, 'it.a[1] is a function, and cannot travel to other devices'],
    [Symbol('x'), 'it is a symbol, and'],
    [[1n], 'it[0] is a BigInt: send it as text, and'],
    [self, 'it.a.self is an object that contains itself'],
    [within, 'it[0] is an object that contains itself'],
    [{ later: Promise.resolve(1) }, 'it.later is of type Promise'],
    [new Map([[{}, 1]]), 'it is a Map with non-string keys'],
    [deep, 'more than 100 levels deep'],
  ] as const) {
    assert.throws(() => encode(value, 'it'), (error: Error) => {
      assert.ok(error instanceof TypeError && error.message.includes(message), error.message);
      return true;
    });
  }
});

void test('a repeated object is not taken for a cycle', async () => {
  const one = { a: 1 };
  assert.deepEqual(await written([one, one, { one }]), [one, one, { one }]);
});

void test('long ids keep their digits, and large numbers stay numbers', async () => {
  const json = '[-1234567890123456789, "a\\" 1234567890123456789", 0.12345678901234568, 100000000000000000000]';
  assert.deepEqual(decode(json), ['-1234567890123456789', 'a" 1234567890123456789', 0.12345678901234568, 1e20]);
  assert.equal(await encode([2 ** 60, 2 ** 53 - 1], 'it'), '[1.152921504606847e+18,9007199254740991]');
});
