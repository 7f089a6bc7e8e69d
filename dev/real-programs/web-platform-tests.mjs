// @ts-check
// Runs the web-platform-tests of fetch, XMLHttpRequest and workers that apply to local files, in the sandbox:
// node dev/real-programs/web-platform-tests.mjs DIRECTORY [PART OF A TEST'S PATH]...
//
// Whether a test applies is decided by its text, never by its result. Each runs in a `Worker`; of an HTML test, only
// the scripts run.
import fs from 'node:fs';
import path from 'node:path';

import { Harness } from './harness.mjs';

const DIRECTORIES = ['fetch/api', 'fetch/data-urls', 'fetch/range', 'workers', 'xhr'];
/** Reasons to leave a test out, with their marks in its path, its text or its helper scripts. @type {[string, RegExp][]} */
const NOT_APPLICABLE = [
  ['needs server-side code or a second host', /\.py\b|\.asis\b|\.sub\.|\.h2\.|pipe=|get[-_]host[-_]info|bad-port|idlharness/],
  ['needs a document', /\bdocument\.|<iframe|<base |window\.open|responseXML|DOMParser/],
  ['needs shared or service workers, caches or shared memory', /SharedWorker|[sS]erviceWorker|\bcaches\b|SharedArrayBuffer|global=(?!.*(?:\b|dedicated)worker)/],
  ['is not a standard', /tentative|userAgentData/],
];
/** These tests never yield, and a worker shares its parent's thread. They count as failed without running. */
const ENDLESS = /Worker-terminate-forever|Worker_terminate_event_queue|constructors\/Worker\/terminate/;
/** Some pages are their own worker script. */
const OWN_WORKER = /Worker\((["'])(?=[#?]|\1)/;
const TARGET_PERCENT = 85;

const PROGRAM = `export default (entry) => new Promise((resolve) => {
  const worker = new Worker(entry);
  setTimeout(resolve, 4000, { error: 'it sent no report', tests: [] });
  worker.onerror = (event) => event.preventDefault();
  worker.onmessage = ({ data }) => {
    if (!data?.report) return;
    worker.terminate();
    resolve(data.report);
  };
});`;
// testharness.js has no timeout of its own in a worker.
const PRELUDE = `importScripts('/resources/testharness.js');
self.GLOBAL = { isWindow: () => false, isWorker: () => true };
((post) => add_completion_callback((tests, status) => post({ report: {
  error: status.status === status.ERROR ? status.message : null,
  tests: tests.map((it) => ({ name: it.name, failure: it.status === it.PASS ? null : it.message ?? 'timed out' })),
} })))(postMessage);
setTimeout(timeout, 3000);
let $hasTests = false;
add_test_state_callback(() => { $hasTests = true; });
((load) => { self.importScripts = (...urls) => load(...urls.filter((url) => !/testharness/.test(url))); })(importScripts);`;

const [suite, ...wanted] = process.argv.slice(2);
if (suite === undefined) throw new Error('Pass a checkout of web-platform-tests/wpt');
const isFile = (/** @type {string} */ name) => fs.statSync(path.join(suite, name), { throwIfNoEntry: false })?.isFile() === true;
const read = (/** @type {string} */ name) => (isFile(name) ? fs.readFileSync(path.join(suite, name), 'utf8') : '');
/** @type {(from: string, address: string) => string} */
const resolve = (from, address) => new URL(address, `file:///${from}`).pathname.slice(1);

/** The scripts of a test in order, as addresses or as code. @type {(test: string) => { src?: string, code?: string }[]} */
function scriptsOf(test) {
  if (test.endsWith('.js')) return [...Array.from(read(test).matchAll(/^\/\/ META: script=(\S+)/gm), ([, src]) => ({ src })), { src: `/${test}` }];
  const scripts = Array.from(read(test).matchAll(/<script([^>]*)>([^]*?)<\/script>/g), ([, attributes, code]) =>
    ({ src: /src=["']?([^"'\s>]+)/.exec(attributes)?.[1], code }));
  return scripts.filter(({ src }) => !src?.includes('testharness'))
    .map(({ src, code }) => ({ src, code: code.replace(new RegExp(OWN_WORKER, 'g'), `$&${path.posix.basename(test)}`) }));
}

/** Adds a file, and the existing files that it names, to `found`. @type {(name: string, found: Set<string>, base?: string) => void} */
function addWithReferences(name, found, base = name) {
  if (found.has(name) || !isFile(name)) return;
  found.add(name);
  for (const address of new Set(read(name).split(/[^-\w./]+/))) {
    if (address.startsWith('//') || !/\w\.[a-z]{2,4}$|^(?:1|null|undefined)$/.test(address)) continue;
    for (const from of [name, base]) {
      for (const prefix of ['', 'resources/', '../resources/']) addWithReferences(resolve(from, prefix + address), found, base);
    }
  }
}

const candidates = DIRECTORIES.flatMap((directory) =>
  fs.readdirSync(path.join(suite, directory), { recursive: true, encoding: 'utf8' }).map((name) => `${directory}/${name.replaceAll(path.sep, '/')}`))
  .filter((name) => !/\/(?:resources|support)\//.test(name) && (wanted.length === 0 || wanted.some((part) => name.includes(part))))
  .filter((name) => /\.(?:any|worker)\.js$/.test(name) || (/\.html?$/.test(name) && read(name).includes('testharness.js')))
  .sort();
/** @type {Record<string, number>} */
const skipped = {};
const tests = candidates.filter((test) => {
  const helpers = scriptsOf(test).map(({ src }) => (src ? read(resolve(test, src)) : ''));
  const [reason] = NOT_APPLICABLE.find(([, mark]) => [test, read(test), ...helpers].some((text) => mark.test(text))) ?? [];
  if (reason) skipped[reason] = (skipped[reason] ?? 0) + 1;
  return !reason;
});

const harness = new Harness();
/** @type {Map<string, { error: string | null, tests: { name: string, failure: string | null }[] }>} */
const reports = new Map();
try {
  const runnable = tests.filter((test) => !ENDLESS.test(test));
  const files = new Set(['resources/testharness.js']);
  for (const test of runnable) addWithReferences(test, files);
  for (const name of files) harness.write(`wpt/${name}`, fs.readFileSync(path.join(suite, name)));
  const entries = runnable.map((test) => {
    const urls = scriptsOf(test).map(({ src, code = '' }) => src ?? `data:text/javascript,${encodeURIComponent(code)}`);
    const page = test.endsWith('.js') ? '' : 'self.window = self;';
    const end = test.endsWith('.worker.js') ? '' : 'if ($hasTests) done(); else add_test_state_callback(() => setTimeout(done));';
    // A page's scripts take its place, so that they see its location.
    const entry = page && !OWN_WORKER.test(read(test)) ? test : `${test}.run.js`;
    harness.write(`wpt/${entry}`, `${PRELUDE}\n${page}importScripts(...${JSON.stringify(urls)});${end}`);
    return entry;
  });
  harness.write('tests.txt', entries.join('\n'));
  await harness.connect();
  const directories = fs.readdirSync(harness.path('wpt')).map((name) => `--file=${name}=wpt/${name}`);
  // Exit code 4 says that some items have failed.
  await harness.cluster('map', harness.write('run.js', PROGRAM), '--input', 'tests.txt', '--output', 'reports.ndjson', '--timeout-ms', '8000', ...directories)
    .catch((error) => (error.code === 4 ? null : Promise.reject(error)));
  for (const { index, value, error } of String(harness.read('reports.ndjson')).trim().split('\n').map((line) => JSON.parse(line))) {
    reports.set(runnable[index], value ?? { error: JSON.stringify(error), tests: [] });
  }
} finally {
  await harness.close();
}

/** @type {Record<string, { files: number, passedFiles: number, subtests: number, passedSubtests: number }>} */
const totals = {};
for (const test of tests) {
  const { error, tests: subtests } = reports.get(test) ?? { error: 'it never yields', tests: [] };
  // A file that breaks, or runs nothing, counts as one more failed subtest.
  const all = error !== null || subtests.length === 0 ? [...subtests, { name: 'the file', failure: error ?? 'no test ran' }] : subtests;
  const failed = all.filter(({ failure }) => failure !== null);
  if (failed.length > 0) console.log(`FAILED  ${test} (${failed.length} of ${all.length}): ${`${failed[0].name}: ${failed[0].failure}`.replace(/\s+/g, ' ').slice(0, 200)}`);
  for (const group of ['all', test.split('/')[0]]) {
    const total = (totals[group] ??= { files: 0, passedFiles: 0, subtests: 0, passedSubtests: 0 });
    total.files += 1;
    total.passedFiles += Number(failed.length === 0);
    total.subtests += all.length;
    total.passedSubtests += all.length - failed.length;
  }
}
for (const [reason, count] of Object.entries(skipped)) console.log(`Left out: ${count} files, each of which ${reason}`);
console.table(totals);
const percent = (100 * totals.all.passedSubtests) / totals.all.subtests;
console.log(`${percent.toFixed(1)} % of the subtests pass`);
if (percent < TARGET_PERCENT) process.exitCode = 1;
