// The trampoline's text decoders, in an engine with the limit of Safari 16 to 18.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import vm from 'node:vm';
import { sourceOf } from './module-source.mjs';

const SOURCE = sourceOf('values/text');

test('a decoder is replaced before it has decoded 2 GB', () => {
  const totals = new Map();
  const decode = (decoder, view) => totals.set(decoder, (totals.get(decoder) ?? 0) + view.byteLength);
  const primordials = { Codes: Uint16Array, TextDecoder, TextEncoder, decode, byteLength: (view) => view.byteLength };
  vm.runInNewContext(`${SOURCE};for (let i = 0; i < 50; i += 1) decodeUtf16({ byteLength: 1e8 });`, primordials);
  assert.deepEqual([...totals.values()], [1e9, 1e9, 1e9, 1e9, 1e9]);
});
