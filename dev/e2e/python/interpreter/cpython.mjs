// @ts-check
// `node cpython.mjs FOLDER MODULE TESTS [MODE]` prints the outcome of each of CPython's own tests of the language and the built-in
// types on MODULE, a variant of Pyodide's module. TESTS is the directory `Lib/test` of CPython. MODE is one of `compileEarly`.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { compileEarly, source, start } from './start.mjs';

const [folder, module, tests, mode] = process.argv.slice(2);
const interpreter = await start(folder, module);
const { python } = interpreter;
if (mode) compileEarly(interpreter, folder, mode);
for (const entry of readdirSync(tests, { recursive: true, withFileTypes: true })) {
  if (!entry.isFile() || entry.name.endsWith('.pyc')) continue;
  const directory = join('/suite/test', entry.parentPath.slice(tests.length));
  python.FS.mkdirTree(directory);
  python.FS.writeFile(join(directory, entry.name), readFileSync(join(entry.parentPath, entry.name)));
}
process.stdout.write(python.runPython(source('cpython.py')), () => process.exit(0));
