// @ts-check
// `node transcript.mjs FOLDER MODULE SUITES [MODE]` prints what test programs observe on MODULE, a variant of Pyodide's module.
// FOLDER has Pyodide in its `node_modules`. SUITES is a list such as `programs=8,edges=20`, with the number of seeds for each file of
// this directory. MODE is one of `compileEarly`. The last lines are the reached cases, as far as they are recorded.
import { Buffer } from 'node:buffer';
import process from 'node:process';
import { runInNewContext } from 'node:vm';
import { compileEarly, source, start } from './start.mjs';

/** Pauses then fall into all kinds of places. */
const PAUSE_INTERVAL = 211;
/** A planted fault can cause an endless loop. A program takes a few seconds at most. */
const PROGRAM_LIMIT = { timeout: 120_000 };
/** The edges are for the guards of the first compilation, which a second one would replace. */
const ENDLESS_PATIENCE = 2 ** 28;

const [folder, module, suites, mode] = process.argv.slice(2);
const interpreter = await start(folder, module);
const { python, exports } = interpreter;
exports.pause_interval.value = exports.pause_countdown.value = PAUSE_INTERVAL;
python.runPython('import warnings; warnings.simplefilter("ignore", SyntaxWarning)');
// The other suites use its classes and its way to describe values.
python.runPython(source('programs.py'));
python.runPython('import sys; sys.modules["programs"] = sys.modules["__main__"]');
const compiler = mode ? compileEarly(interpreter, folder, mode) : undefined;

const parts = suites.split(',').flatMap((suite) => {
  const [name, seeds] = suite.split('=');
  const globals = name === 'programs' ? python.globals : python.runPython('{}');
  if (name !== 'programs') python.runPython(source(`${name}.py`), { globals });
  if (name === 'edges') compiler?.setPatience(ENDLESS_PATIENCE);
  /** @type {(seed: number) => string} */
  const transcript = (seed) => runInNewContext('run()', { run: () => python.runPython(`transcript(${seed})`, { globals }) }, PROGRAM_LIMIT);
  // Pyodide returns each text as a chain of its characters, which takes far more memory than bytes.
  return Array.from({ length: Number(seeds) }, (_, seed) => Buffer.from(transcript(seed)));
});

const { HEAPU8: bytes, HEAPU32: words } = python._module;
for (let at = exports.fast_loop_cases?.() / 4; words[at]; at += 3) {
  const [name, length, line] = words.subarray(at, at + 3);
  parts.push(Buffer.from(`reached ${new TextDecoder().decode(bytes.subarray(name, name + length))}:${line}`));
}
for (const place of compiler?.reached() ?? []) parts.push(Buffer.from(`reached compiler/src/${place}`));
process.stdout.write(`${parts.join('\n')}\n`, () => process.exit(0));
