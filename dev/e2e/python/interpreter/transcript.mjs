// @ts-check
// `node transcript.mjs FOLDER MODULE SEEDS` prints what the first programs of `programs.py` observe on MODULE, a variant of
// Pyodide's module. FOLDER has Pyodide in its `node_modules`. If MODULE records coverage, the last lines are the reached cases.
import { Buffer } from 'node:buffer';
import process from 'node:process';
import { runInNewContext } from 'node:vm';
import { source, start } from './start.mjs';

/** Pauses then fall into all kinds of places. */
const PAUSE_INTERVAL = 211;
/** A planted fault can cause an endless loop. A program takes a few hundred milliseconds at most. */
const PROGRAM_LIMIT = { timeout: 30_000 };

const [folder, module, seeds] = process.argv.slice(2);
const { python, exports } = await start(folder, module);
exports.pause_interval.value = exports.pause_countdown.value = PAUSE_INTERVAL;
python.runPython('import warnings; warnings.simplefilter("ignore", SyntaxWarning)');
python.runPython(source('programs.py'));
/** @type {(seed: number) => string} */
const transcript = (seed) => runInNewContext('run()', { run: () => python.runPython(`transcript(${seed})`) }, PROGRAM_LIMIT);
// Pyodide returns each text as a chain of its characters, which takes far more memory than bytes.
const parts = Array.from({ length: Number(seeds) }, (_, seed) => Buffer.from(transcript(seed)));

const { HEAPU8: bytes, HEAPU32: words } = python._module;
for (let at = exports.fast_loop_cases?.() / 4; words[at]; at += 3) {
  const [name, length, line] = words.subarray(at, at + 3);
  parts.push(Buffer.from(`reached ${new TextDecoder().decode(bytes.subarray(name, name + length))}:${line}`));
}
process.stdout.write(`${parts.join('\n')}\n`, () => process.exit(0));
