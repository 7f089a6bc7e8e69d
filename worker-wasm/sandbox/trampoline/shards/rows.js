// @ts-check
// Generator functions, which yield zero or more rows for an item.

import { define, kindOf, NativeTypeError } from '../boundary/api.js';
import { maxOutputBytes } from '../values/binary.js';

/** @param {unknown} value */
export function isGenerator(value) {
  const kind = typeof value === 'object' ? kindOf(value) : '';
  return kind === '[object Generator]' || kind === '[object AsyncGenerator]';
}

/** @param {AsyncIterable<unknown> | Iterable<unknown>} generator */
export async function collectRows(generator) {
  /** @type {unknown[]} */
  const rows = [];
  for await (const row of generator) {
    // Every row takes two bytes or more, so this ends a generator that never does.
    if (2 * rows.length > maxOutputBytes()) throw new NativeTypeError('the generator yields more rows than a result may hold');
    define(rows, rows.length, row, true);
  }
  return { __proto__: null, $rows: rows };
}
