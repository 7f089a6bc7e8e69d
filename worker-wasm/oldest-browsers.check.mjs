// Checks what a volunteer's page runs against the compatibility data of the oldest supported browsers. It needs `dist/`.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import doiuse from 'doiuse';
import { transformSync } from 'esbuild';
import postcss from 'postcss';
import ts from 'typescript';
import loadWabt from 'wabt';

const require = createRequire(import.meta.url);
const data = require('@mdn/browser-compat-data');
const desktop = require('../shared/oldest-browsers.json');
const oldest = Object.entries({ ...desktop, chrome_android: desktop.chrome, firefox_android: desktop.firefox, safari_ios: desktop.safari });

const root = join(import.meta.dirname, '..');
const read = (file) => readFileSync(file, 'utf8').replace('{{trampoline}}', '');
function find(...patterns) {
  return patterns.flatMap((pattern) => {
    const files = ts.sys.readDirectory(root, undefined, ['**/node_modules'], [pattern]);
    assert.notDeepEqual(files, [], pattern);
    return files;
  });
}

const HASH = '?'.repeat(16);
const PAGE_SCRIPTS = find('worker-wasm/pages/*.js', 'worker-wasm/sandbox/broker.js', `dist/worker-${HASH}.js`, `dist/unpacker-${HASH}.js`);
const EXECUTOR_SCRIPTS = find('worker-wasm/sandbox/trampoline/**/*.js', 'worker-wasm/languages/wasm/*.js', 'crates/cli/src/job/project/*.js');

/** Built-ins that the scripts use only after testing for them. */
const OPTIONAL = [
  'wakeLock', 'locks', 'request', 'release', 'released', 'storage', 'estimate', 'getDirectory', 'OffscreenCanvas', 'getContext',
  'randomUUID', 'reason', 'dispose', 'transferSize', 'decodedBodySize',
];
/** Built-ins of `sandbox/trampoline/boundary/polyfills.js`. */
const POLYFILLED = ['at', 'findLast', 'findLastIndex', 'hasOwn', 'throwIfAborted', 'structuredClone'];
/** Styles without which the page only looks plainer. Only Safari on desktops, which have no touch screen, lacks `touch-action`. */
const DECORATIVE = ['css-focus-visible', 'css-touch-action'];

/** Whether all the oldest browsers have a feature of MDN's data. */
const isSupported = (feature, versionOf = parseFloat) => oldest.every(([browser, version]) =>
  [feature.__compat.support[browser]].flat().some((it) =>
    !it.flags && !it.prefix && !it.alternative_name && versionOf(String(it.version_added).replace('≤', '')) <= version
      && !(parseFloat(it.version_removed) <= version)));

test('WebAssembly modules use only supported features', async () => {
  const names = {
    bulk_memory: 'bulk-memory-operations', multi_value: 'multi-value', reference_types: 'reference-types', simd: 'fixed-width-SIMD',
    sat_float_to_int: 'non-trapping-float-to-int-conversions', sign_extension: 'sign-extension-operations',
  };
  // Only major versions are compared here, because the data has Safari's bulk memory from 15.1.
  const features = Object.fromEntries(Object.entries(names).map(([flag, name]) => [flag, isSupported(data.webassembly[name], parseInt)]));
  const wabt = await loadWabt();
  const validate = (bytes) => wabt.readWasm(new Uint8Array(bytes), { ...features, check: true });
  validate(JSON.parse(/var program = (\[[^\]]+\])/.exec(read(join(root, 'worker-wasm/pages/floor.js')))[1]));
  for (const file of find('dist/worker_bg-*.wasm', 'dist/unpacker_bg-*.wasm')) validate(readFileSync(file));
  assert.throws(() => validate(wabt.parseWat('', '(module (func (param externref)))').toBinary({}).buffer));
});

test('scripts use only supported syntax', () => {
  const target = Object.entries(desktop).map((it) => it.join(''));
  // esbuild would rewrite every optional chain for Chromium 90, which mishandles only those that spread arguments.
  const supported = { 'optional-chain': true };
  const isNative = (code) => transformSync(code, { target, supported }).code === transformSync(code).code && !/\?\.[\w.]*\([^()]*\.{3}/.test(code);
  // The script of a language runtime is the body of an async function.
  const codeOf = (file) => (file.includes('/languages/') ? `async () => {${read(file)}}` : read(file));
  assert.deepEqual([...PAGE_SCRIPTS, ...EXECUTOR_SCRIPTS].filter((file) => !isNative(codeOf(file))), []);
  assert.deepEqual(['class A { static { f(); } }', 'f(/(?<=a)b/)', 'a?.f(...b, c)'].filter(isNative), []);
});

const COMMON_TYPES = ['Array', 'TypedArray', 'ArrayBuffer', 'String', 'Map', 'Set', 'Promise'];

/** Returns MDN's entries for what an identifier may name: those of its type or, if that is unknown, of the common types. */
function featuresOf(node, program) {
  const checker = program.getTypeChecker();
  const { builtins } = data.javascript;
  const name = node.text;
  const receiver = ts.isPropertyAccessExpression(node.parent) && node.parent.name === node ? node.parent.expression : null;
  const declaration = checker.getSymbolAtLocation(node)?.declarations?.[0];
  if (!declaration) return receiver && node.parent.parent.expression === node.parent ? COMMON_TYPES.map((it) => builtins[it][name]) : [];
  if (!program.isSourceFileDefaultLibrary(declaration.getSourceFile())) return [];
  const type = receiver && checker.getApparentType(checker.getTypeAtLocation(receiver).getNonNullableType());
  const owners = [declaration.parent.name?.text, type?.symbol?.name, receiver?.getText() ?? 'Window']
    .map((it) => it?.replace(/^Readonly|Constructor$/, '').replace(/^\w+\dArray$/, 'TypedArray'))
    .map((it) => builtins[it] ?? data.api[it]);
  const members = owners.flatMap((it) => [it?.[name], it?.[`${name}_static`]]).filter(Boolean);
  return members.length > 0 ? members : [builtins[name], data.api[name], data.webassembly.api[name]];
}

/** Maps the names of the unsupported built-ins in `files` to one place where each is used. */
function unsupportedIn(files, environment) {
  const program = ts.createProgram(files, { allowJs: true, types: [], lib: ['lib.esnext.d.ts', `lib.${environment}.d.ts`] });
  const found = {};
  for (const file of files) {
    const visit = (node) => {
      const features = ts.isIdentifier(node) ? featuresOf(node, program).filter((it) => it?.__compat) : [];
      if (features.length > 0 && !features.some((it) => isSupported(it))) found[node.text] = relative(root, file);
      ts.forEachChild(node, visit);
    };
    visit(program.getSourceFile(file));
  }
  return found;
}

test('scripts use only supported built-ins', () => {
  const inExecutors = Object.entries(unsupportedIn(EXECUTOR_SCRIPTS, 'webworker')).filter(([name]) => !POLYFILLED.includes(name));
  const found = [...Object.entries(unsupportedIn(PAGE_SCRIPTS, 'dom')), ...inExecutors];
  assert.deepEqual(found.filter(([name]) => !OPTIONAL.includes(name)), []);
  assert.deepEqual(OPTIONAL.filter((name) => !found.some((it) => it[0] === name)), []);
});

test('the style sheet uses only supported features', async () => {
  const missing = new Set();
  const browsers = Object.entries({ ...desktop, ios_saf: desktop.safari }).map((it) => it.join(' '));
  const plugin = doiuse({ browsers, onFeatureUsage: ({ feature, featureData }) => featureData.missing && missing.add(feature) });
  const [from] = find('worker-wasm/pages/worker.css');
  await postcss([plugin]).process(read(from), { from });
  assert.deepEqual([...missing].sort(), DECORATIVE);
});
