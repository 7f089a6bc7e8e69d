import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';

import { real } from './real.ts';

/** The package's root, below which `cluster-client` resolves to this package. */
const root = join(import.meta.dirname, '..');

void test('each README example prints its documented output', real, async () => {
  const readme = await readFile(join(root, 'README.md'), 'utf8');
  const examples = Array.from(readme.matchAll(/```js\n(.*?)```\n\n```text\n(.*?)```/gs));
  assert.equal(examples.length, readme.split('```js').length - 1);
  await using directory = await mkdtempDisposable(join(root, 'dist', 'readme-'));
  for (const [number, [, code = '', output]] of examples.entries()) {
    const file = join(directory.path, `${String(number)}.mjs`);
    await writeFile(file, code);
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [file]);
    assert.equal(stdout, output, `example ${String(number)}: ${stderr}`);
  }
});
