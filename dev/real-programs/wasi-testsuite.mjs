// @ts-check
// Runs the preview 1 tests of WebAssembly/wasi-testsuite as jobs: node dev/real-programs/wasi-testsuite.mjs DIRECTORY
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';

import { Harness } from './harness.mjs';

/** @type {Record<string, string | undefined>} */
const KNOWN_FAILURES = {
  'sock_shutdown-invalid_fd': 'it expects descriptor 3 to be closed, but that is always the working directory',
};

/** @param {string} directory */
const filesBelow = (directory) =>
  fs.readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => fs.statSync(path.join(directory, name)).isFile())
    .sort();

/** @type {(harness: Harness, program: string) => Promise<void>} */
async function check(harness, program) {
  const file = program.replace(/\.wasm$/, '.json');
  const spec = fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, 'utf8')) : {};
  const root = spec.root ? path.join(path.dirname(program), spec.root) : null;
  const { stdout } = await harness.cluster(
    'run', program, '--ok-exit', String(spec.exit_code ?? 0), '--collect', '!**',
    ...(root === null ? [] : filesBelow(root).map((name) => `--file=${name}=${path.join(root, name)}`)),
    ...Object.entries(spec.env ?? {}).map(([name, value]) => `--env=${name}=${value}`),
    '--', ...(spec.args ?? []),
  );
  if (spec.stdout) assert.equal(stdout.trimEnd(), spec.stdout.trimEnd());
}

const [suite] = process.argv.slice(2);
if (suite === undefined) throw new Error('Pass a checkout of WebAssembly/wasi-testsuite, branch prod/testsuite-base');
const programs = filesBelow(suite).filter((name) => /wasm32-wasip1\/[^/]+\.wasm$/.test(name));
if (programs.length === 0) throw new Error(`${suite} has no compiled tests; check out the branch prod/testsuite-base`);

const harness = new Harness();
let passed = 0;
try {
  await harness.connect();
  for (const program of programs) {
    const { name } = path.parse(program);
    try {
      await check(harness, path.resolve(suite, program));
      passed += 1;
    } catch (error) {
      console.log(`FAILED  ${name}: ${KNOWN_FAILURES[name] ?? error}`);
      if (!KNOWN_FAILURES[name]) process.exitCode = 1;
    }
  }
} finally {
  await harness.close();
}
console.log(`${passed} of ${programs.length} pass`);
