// @ts-check
// Runs third-party programs unchanged, from their registries: node dev/real-programs/run.mjs [LIST or NAME]...
//
// Each list is a module that exports an array of `RealProgram` as its default. See README.md.
import { Harness } from './harness.mjs';

const LISTS = ['npm'];

/**
 * @typedef {object} RealProgram
 * @property {string} name
 * @property {string[]} [npm] Packages to install first, with exact versions.
 * @property {(harness: Harness) => Promise<void>} check Runs the program, and throws unless its result is right.
 * @property {string} [knownFailure] The reason why it does not run yet.
 */

const wanted = process.argv.slice(2);
/** @type {RealProgram[]} */
const programs = [];
for (const list of LISTS) {
  /** @type {RealProgram[]} */
  const all = (await import(`./${list}.mjs`)).default;
  programs.push(...all.filter(({ name }) => wanted.length === 0 || wanted.includes(list) || wanted.includes(name)));
}
if (programs.length === 0) throw new Error(`No list or program is named ${wanted.join(' or ')}`);

const harness = new Harness();
let passed = 0;
try {
  const packages = programs.flatMap(({ npm = [] }) => npm);
  if (packages.length > 0) await harness.npmInstall(...packages);
  await harness.connect();
  for (const { name, check, knownFailure } of programs) {
    try {
      await check(harness);
      passed += 1;
      console.log(`ok      ${name}`);
    } catch (error) {
      console.log(`FAILED  ${name}: ${knownFailure ?? error}`);
      if (!knownFailure) process.exitCode = 1;
    }
  }
} finally {
  await harness.close();
}
console.log(`${passed} of ${programs.length} run unchanged`);
