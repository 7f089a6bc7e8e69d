// @ts-check
// Benchmark: CPU time from a new executor to the first result of a job that imports a large package.
//
// `node dev/e2e/python/cold-start.mjs [pandas] [sklearn]` measures the first start on a device, and a later one with the
// bytecode that the first has cached. Each runs in a new process.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { deserialize, serialize } from 'node:v8';
import { job, startExecutor, wheels } from './executor.mjs';

/** @type {Record<string, string[]>} */
const PACKAGES = {
  pandas: ['pandas', 'numpy', 'python_dateutil', 'six', 'pytz', 'tzdata'],
  sklearn: ['scikit_learn', 'scipy', 'numpy', 'joblib', 'threadpoolctl'],
};

/**
 * @param {string} name
 * @param {string} cacheFile
 */
async function measure(name, cacheFile) {
  const loaded = job(`import ${name}\ndef run(): return 1`, { files: wheels(...PACKAGES[name]) });
  const cache = deserialize(readFileSync(cacheFile));
  const before = process.cpuUsage();
  const { runtime, call } = await startExecutor(cache);
  const added = await runtime.preload?.(loaded);
  const result = await call(loaded);
  const { user, system } = process.cpuUsage(before);
  if (result !== 1) throw new Error(JSON.stringify(result));
  writeFileSync(cacheFile, serialize({ ...cache, ...added }));
  return `${((user + system) / 1e6).toFixed(2)} s of CPU, ${Math.round(runtime.memoryBytes() / 2 ** 20)} MiB`;
}

const names = process.argv.slice(2);
if (names[0] === '--measure') {
  console.log(await measure(names[1], names[2]));
  process.exit(0);
}
const directory = mkdtempSync(join(tmpdir(), 'cold-start-'));
try {
  for (const name of names.length > 0 ? names : Object.keys(PACKAGES)) {
    const cacheFile = join(directory, name);
    writeFileSync(cacheFile, serialize({}));
    for (const start of ['first ever', 'cached']) {
      const result = execFileSync(process.execPath, [import.meta.filename, '--measure', name, cacheFile]);
      console.log(`import ${name}, ${start}: ${result.toString().trim()}`);
    }
  }
} finally {
  rmSync(directory, { recursive: true });
}
