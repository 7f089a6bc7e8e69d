import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdir, mkdtempDisposable, readFile, readdir, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';

const root = join(import.meta.dirname, '..');
const run = promisify(execFile);

void test('the package can be packed, installed, imported and type-checked', async () => {
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'cluster-client-'));
  const directory = temporary.path;
  const packed = await run('npm', ['pack', '--json', '--ignore-scripts', '--pack-destination', directory], { cwd: root });
  const name = /"filename": "(.*?)"/.exec(packed.stdout)?.[1] ?? '';
  await writeFile(join(directory, 'package.json'), '{ "type": "module", "private": true }');
  await run('npm', ['install', '--offline', '--no-audit', '--no-fund', join(directory, name)], { cwd: directory });

  const use = `import { Cluster } from 'cluster-client';
    const call = new Cluster('http://127.0.0.1:1', { key: 'key' }).submit((n: number) => [n], 1);
    call.cancel();
    const list: number[] | string = await call.catch((error: Error) => error.name);
    console.log(list);`;
  await writeFile(join(directory, 'use.ts'), use);
  await mkdir(join(directory, 'node_modules/@types'));
  await symlink(join(root, 'node_modules/@types/node'), join(directory, 'node_modules/@types/node'));
  const options = ['--strict', '--target', 'es2022', '--module', 'nodenext', '--types', 'node', '--skipDefaultLibCheck'];
  await run(process.execPath, [join(root, 'node_modules/@typescript/native/bin/tsc'), ...options, 'use.ts'], { cwd: directory });
  assert.equal((await run(process.execPath, ['use.js'], { cwd: directory })).stdout, 'AbortError\n');
});

void test('the package that git URLs lead to has the same version', async () => {
  const [own, outer] = await Promise.all(
    ['package.json', '../../package.json'].map(async (path) => readFile(join(root, path), 'utf8')),
  );
  const version = /"version": ".*"/;
  assert.equal(version.exec(String(outer))?.[0], version.exec(String(own))?.[0]);
});

void test('nothing of Node is imported when the module is loaded', async () => {
  for (const file of await readdir(join(root, 'dist'))) {
    if (!file.endsWith('.js')) continue;
    const code = await readFile(join(root, 'dist', file), 'utf8');
    for (const [statement, from = ''] of code.matchAll(/^(?:import|export)\b[^;]*?from '(.*?)'/gms)) {
      assert.ok(from.startsWith('./'), `${file}: ${statement}`);
    }
  }
});
