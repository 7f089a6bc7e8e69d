// @ts-check
// `node cpython.mjs FOLDER MODULE TESTS [MODE]` prints the outcome of each of CPython's own tests of the language and the built-in
// types on MODULE, a variant of Pyodide's module. TESTS is the directory `Lib/test` of CPython. MODE is one of `compileEarly`.
import process from 'node:process';
import { compileEarly, copyInto, source, start } from './start.mjs';

const [folder, module, tests, mode] = process.argv.slice(2);
const interpreter = await start(folder, module);
const { python } = interpreter;
if (mode) compileEarly(interpreter, folder, mode);
copyInto(python, tests, '/suite/test');
process.stdout.write(python.runPython(source('cpython.py')), () => process.exit(0));
