import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';

import { errorOf } from '../src/errors.ts';
import { decode } from '../src/values.ts';

void test('invalid base64 stays a plain object', () => {
  assert.deepEqual(decode('[{"$bytes":"A"},{"$bytes":"AA=="}]'), [{ $bytes: 'A' }, Uint8Array.of(0)]);
});

void test('device errors have no terminal control characters', () => {
  const text = 'a\u001b[2J\u202eb';
  const shown = inspect(errorOf({ type: text, message: text, stack: text }, 'job', 0));
  assert.ok(shown.includes('a\ufffd[2J\ufffdb') && !shown.includes('\u001b') && !shown.includes('\u202e'), shown);
});
