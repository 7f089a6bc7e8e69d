// @ts-check
// Benchmark: CPU time from a new executor to the first result of a job that imports a large package.
//
// `node dev/e2e/python/cold-start.mjs [pandas] [sklearn]` measures the first start on a device, a later one from its
// snapshot, and one with only its bytecode, as on a small device. Each runs in a new process.
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { deserialize, serialize } from 'node:v8';
import { job, newDevice, startOn, wheels } from './executor.mjs';

/** @type {Record<string, string[]>} */
const PACKAGES = {
  pandas: ['pandas', 'numpy', 'python_dateutil', 'six', 'pytz', 'tzdata'],
  sklearn: ['scikit_learn', 'scipy', 'numpy', 'joblib', 'threadpoolctl'],
};

/**
 * @param {string} name
 * @param {string} cacheFile
 * @param {boolean} isSmall
 */
async function measure(name, cacheFile, isSmall) {
  const loaded = job(`import ${name}\ndef run(): return 1`, { files: wheels(...PACKAGES[name]) });
  const device = deserialize(readFileSync(cacheFile));
  const before = process.cpuUsage();
  const { runtime, call } = await startOn(isSmall ? { ...device, snapshots: {}, maxSnapshotBytes: 0 } : device, loaded);
  const result = await call(loaded);
  const { user, system } = process.cpuUsage(before);
  if (result !== 1) throw new Error(JSON.stringify(result));
  writeFileSync(cacheFile, serialize(device));
  return `${((user + system) / 1e6).toFixed(2)} s of CPU, ${Math.round(runtime.memoryBytes() / 2 ** 20)} MiB`;
}

const names = process.argv.slice(2);
if (names[0] === '--measure') {
  console.log(await measure(names[1], names[2], names[3] === 'from bytecode'));
  process.exit(0);
}
using directory = mkdtempDisposableSync(join(tmpdir(), 'cold-start-'));
for (const name of names.length > 0 ? names : Object.keys(PACKAGES)) {
  const cacheFile = join(directory.path, name);
  writeFileSync(cacheFile, serialize(newDevice()));
  for (const start of ['first ever', 'from a snapshot', 'from bytecode']) {
    const result = execFileSync(process.execPath, [import.meta.filename, '--measure', name, cacheFile, start]);
    console.log(`import ${name}, ${start}: ${result.toString().trim()}`);
  }
}
