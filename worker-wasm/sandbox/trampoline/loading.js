// @ts-check
// JavaScript modules that have run in this executor. The next job of the session reuses one with all that it has loaded.

const MAX_MODULES = 4;

/** @typedef {{ code: string, fileList: string, main: unknown, seed: number | null }} LoadedModule */

/** @type {Record<number, LoadedModule | undefined>} */
const loadedModules = Object.create(null);
let nextModule = 0;

/** Makes `Math.random` follow from the job alone, as it must while a module loads. */
function seedForLoading() {
  seedRandom([job.seed | 0, 1, 2, 3], 0);
  setRandom(job.isSeeded ? seededRandom : nativeRandom);
}

/** Compiles the job's code. If it is a module, runs its top level, so that no shard's time limit applies to that. */
async function loadProgram() {
  for (let i = 0; i < MAX_MODULES; i += 1) {
    const known = loadedModules[i];
    if (known === undefined || known.code !== job.code || known.fileList !== job.fileList) continue;
    if (known.seed !== null && known.seed !== job.seed) continue;
    ({ main } = known);
    isModule = true;
    return;
  }
  await awaitable(compileJob());
  // A top level that reads the shard's data runs with the first shard.
  if (!isModule || indexOf(job.code, '__BRAIN__') >= 0) return;
  seedForLoading();
  try {
    main = await awaitable(body());
  } catch {
    // The first shard runs it again, and reports the error.
    linesWritten = 0;
    return;
  }
  const hasDrawn = rng[1] !== 1 || rng[2] !== 2 || rng[3] !== 3;
  loadedModules[nextModule] = { code: job.code, fileList: job.fileList, main, seed: hasDrawn ? job.seed : null };
  nextModule = (nextModule + 1) % MAX_MODULES;
}
