// @ts-check
// The compiled code of a JavaScript job. The next job of the session reuses a module, with all that it has loaded.

import { awaitable, indexOf, match } from '../boundary/api.js';
import { job } from '../values/job.js';
import { beginLoadingLog } from '../values/log.js';
import { forgetTrap } from '../environment/failures.js';
import { rng, seedForLoading } from '../environment/random.js';
import { compileJob } from './compile.js';
import { createRecompilePolicy, DEFINES_CLASSES } from './recompile.js';
import { supervised } from './recovery.js';

/**
 * @typedef {object} Program
 * @property {'body' | 'expression' | 'module' | null} form A body runs as a whole in each shard. So does an expression,
 *   whose value is then called if it is a function. The top level of a module runs once, and returns its default export.
 * @property {(args?: unknown, console?: unknown) => Promise<any>} body
 * @property {() => Program['body']} compileBody
 * @property {string | null} error Why the code does not compile.
 * @property {string} place The position of that error.
 * @property {unknown} main The default export of a module, or `null` until its top level has run.
 * @property {ReturnType<typeof createRecompilePolicy> | null} policy `null` for code that is compiled only once.
 */

/** @typedef {{ code: string, fileList: string, program: Program, seed: number | null }} LoadedModule */

const MAX_MODULES = 4;

/** `null` in a job of another language. @type {Program} */
export let program = /** @type {any} */ (null); // per job

/** @type {Record<number, LoadedModule | undefined>} */
const loadedModules = Object.create(null);
let nextModule = 0; // per executor

export function forgetModules() {
  for (let i = 0; i < MAX_MODULES; i += 1) loadedModules[i] = undefined;
}

function findLoadedModule() {
  for (let i = 0; i < MAX_MODULES; i += 1) {
    const known = loadedModules[i];
    if (known === undefined || known.code !== job.code || known.fileList !== job.fileList) continue;
    if (known.seed === null || known.seed === job.seed) return known.program;
  }
  return null;
}

/** Compiles the job's code. If it is a module, runs its top level, so that no shard's time limit applies to that. */
export async function loadProgram() {
  const known = job.reportsReady ? findLoadedModule() : null;
  if (known !== null) {
    program = known;
    return;
  }
  program = await awaitable(compileJob());
  program.main = null;
  program.policy = null;
  if (program.form === 'body' || program.form === 'expression') program.policy = createRecompilePolicy(match(DEFINES_CLASSES, job.code) !== null);
  // A top level that reads the shard's data runs with the first shard.
  if (!job.reportsReady || program.form !== 'module' || indexOf(job.code, '__BRAIN__') >= 0) return;
  seedForLoading();
  try {
    program.main = (await supervised(awaitable(program.body()))).value;
  } catch {
    // The first shard runs it again, and reports the error.
    beginLoadingLog();
    return;
  }
  // A fresh executor would hit the same trap, for example in feature detection.
  forgetTrap();
  const hasDrawn = rng[1] !== 1 || rng[2] !== 2 || rng[3] !== 3;
  loadedModules[nextModule] = { code: job.code, fileList: job.fileList, program, seed: hasDrawn ? job.seed : null };
  nextModule = (nextModule + 1) % MAX_MODULES;
}

/** Keeps the default export of a module whose top level has run in a shard. @param {unknown} main */
export function setMain(main) {
  program.main = main;
}

/** Returns the function of a body or an expression, from a new compilation if that is due. */
export function bodyForShard() {
  try {
    if (program.policy?.isDue()) program.body = program.compileBody();
  } catch {
    // Job code has broken a built-in that the import guard uses. The earlier compilation still works.
  }
  return program.body;
}
