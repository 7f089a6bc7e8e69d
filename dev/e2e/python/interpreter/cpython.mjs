// @ts-check
// `node cpython.mjs FOLDER MODULE TESTS` prints the outcome of each of CPython's own tests of the language and the built-in
// types on MODULE, a variant of Pyodide's module. TESTS is the directory `Lib/test` of CPython.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { source, start } from './start.mjs';

const [folder, module, tests] = process.argv.slice(2);
const { python } = await start(folder, module);
for (const entry of readdirSync(tests, { recursive: true, withFileTypes: true })) {
  if (!entry.isFile() || entry.name.endsWith('.pyc')) continue;
  const directory = join('/suite/test', entry.parentPath.slice(tests.length));
  python.FS.mkdirTree(directory);
  python.FS.writeFile(join(directory, entry.name), readFileSync(join(entry.parentPath, entry.name)));
}
process.stdout.write(python.runPython(source('cpython.py')), () => process.exit(0));
