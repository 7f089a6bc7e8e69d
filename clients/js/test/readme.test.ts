import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';

import { real } from './real.js';

/** The package's root, below which `cluster-client` resolves to this package. */
const root = join(import.meta.dirname, '../..');

void test('each README example prints its documented output', real, async (t) => {
  const readme = await readFile(join(root, 'README.md'), 'utf8');
  const examples = Array.from(readme.matchAll(/```js\n(.*?)```\n\n```text\n(.*?)```/gs));
  assert.equal(examples.length, readme.split('```js').length - 1);
  const directory = await mkdtemp(join(root, 'dist-test', 'readme-'));
  t.after(() => rm(directory, { recursive: true }));
  for (const [number, [, code = '', output]] of examples.entries()) {
    const file = join(directory, `${String(number)}.mjs`);
    await writeFile(file, code);
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [file]);
    assert.equal(stdout, output, `example ${String(number)}: ${stderr}`);
  }
});
