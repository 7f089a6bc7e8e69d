// Checks what a volunteer's page runs against the compatibility data of the oldest supported browsers. It needs `dist/`.
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import data from '@mdn/browser-compat-data' with { type: 'json' };
import doiuse from 'doiuse';
import { transformSync } from 'esbuild';
import postcss from 'postcss';
import { NodeFlags, isIdentifier, isPropertyAccessExpression } from 'typescript/ast';
import { API } from 'typescript/sync';
import loadWabt from 'wabt';
import desktop from '../shared/oldest-browsers.json' with { type: 'json' };

/** Pyodide needs newer browsers than the page does, so Python's scripts may use what these have (docs/DEVICES.md). */
const forPython = { ...desktop, chrome: 112, safari: 16.4 };
const withMobile = (it) => Object.entries({ ...it, chrome_android: it.chrome, firefox_android: it.firefox, safari_ios: it.safari });

const root = join(import.meta.dirname, '..');
const read = (file) => readFileSync(file, 'utf8');
function find(...patterns) {
  return patterns.flatMap((pattern) => {
    const files = globSync(join(root, pattern)).sort();
    assert.notDeepEqual(files, [], pattern);
    return files;
  });
}

const HASH = '?'.repeat(16);
const PAGE_SCRIPTS = find('worker-wasm/pages/*.js', 'worker-wasm/sandbox/broker.js', `dist/worker-${HASH}.js`, `dist/unpacker-${HASH}.js`);
const EXECUTOR_SCRIPTS = find(
  'worker-wasm/sandbox/trampoline/**/*.js', 'worker-wasm/languages/wasm/*.js', 'crates/cli/src/job/project/*.js',
  // The thumbnail example is about `OffscreenCanvas`, which the oldest Safari lacks.
  'crates/cli/src/job/discovery.js', 'examples/!(thumbnails).js', 'benchmarks/*.js', 'benchmarks/programs/*.js',
);
const PYTHON_SCRIPTS = find('worker-wasm/languages/python/*.js', 'clients/python/src/**/*.js');

/** Built-ins that the scripts use only after testing for them. */
const OPTIONAL = [
  'wakeLock', 'request', 'release', 'released', 'storage', 'estimate', 'getDirectory', 'OffscreenCanvas', 'getContext',
  'randomUUID', 'reason', 'dispose',
];
/** Built-ins of `sandbox/trampoline/boundary/polyfills.js`. */
const POLYFILLED = ['at', 'findLast', 'findLastIndex', 'hasOwn', 'throwIfAborted', 'structuredClone'];
/** Styles without which the page only looks plainer. Only Safari on desktops, which have no touch screen, lacks `touch-action`. */
const DECORATIVE = ['css-focus-visible', 'css-touch-action'];

/** Whether all the browsers have a feature of MDN's data. */
const isSupported = (feature, browsers, versionOf = parseFloat) => withMobile(browsers).every(([browser, version]) =>
  [feature.__compat.support[browser]].flat().some((it) =>
    !it.flags && !it.prefix && !it.alternative_name && versionOf(String(it.version_added).replace('≤', '')) <= version
      && !(parseFloat(it.version_removed) <= version)));

test('WebAssembly modules use only supported features', async () => {
  const names = {
    bulk_memory: 'bulk-memory-operations', multi_value: 'multi-value', reference_types: 'reference-types', simd: 'fixed-width-SIMD',
    sat_float_to_int: 'non-trapping-float-to-int-conversions', sign_extension: 'sign-extension-operations',
  };
  // Only major versions are compared here, because the data has Safari's bulk memory from 15.1.
  const features = Object.fromEntries(Object.entries(names).map(([flag, name]) => [flag, isSupported(data.webassembly[name], desktop, parseInt)]));
  const wabt = await loadWabt();
  const validate = (bytes) => wabt.readWasm(new Uint8Array(bytes), { ...features, check: true });
  validate(JSON.parse(/var program = (\[[^\]]+\])/.exec(read(join(root, 'worker-wasm/pages/floor.js')))[1]));
  for (const file of find('dist/worker_bg-*.wasm', 'dist/unpacker_bg-*.wasm', 'worker-wasm/libm/libm.wasm')) validate(readFileSync(file));
  assert.throws(() => validate(wabt.parseWat('', '(module (func (param externref)))').toBinary({}).buffer));
});

test('scripts use only supported syntax', () => {
  // esbuild would rewrite every optional chain for Chromium 90, which mishandles only those that spread arguments.
  const supported = { 'optional-chain': true };
  const spreadsInChain = /\?\.[\w.]*\([^()]*\.{3}/;
  const isNative = (code, browsers) => {
    const target = Object.entries(browsers).map((it) => it.join(''));
    const isUnchanged = transformSync(code, { target, supported }).code === transformSync(code).code;
    return isUnchanged && !(browsers === desktop && spreadsInChain.test(code));
  };
  // A script that is not a module may be the body of an async function, as those of jobs and language runtimes are.
  const codeOf = (file) => (/^(import|export)\b/m.test(read(file)) ? read(file) : `async () => {${read(file)}\n}`);
  assert.deepEqual([...PAGE_SCRIPTS, ...EXECUTOR_SCRIPTS].filter((file) => !isNative(codeOf(file), desktop)), []);
  assert.deepEqual(PYTHON_SCRIPTS.filter((file) => !isNative(codeOf(file), forPython)), []);
  assert.deepEqual(['class A { static { f(); } }', 'f(/(?<=a)b/)', 'a?.f(...b, c)'].filter((code) => isNative(code, desktop)), []);
});

const COMMON_TYPES = ['Array', 'TypedArray', 'ArrayBuffer', 'String', 'Map', 'Set', 'Promise'];

/** Returns MDN's entries for what an identifier may name: those of its type or, if that is unknown, of the common types. */
function featuresOf(node, program) {
  const checker = program.getProject().checker;
  const { builtins } = data.javascript;
  const name = node.text;
  const receiver = isPropertyAccessExpression(node.parent) && node.parent.name === node ? node.parent.expression : null;
  const declaration = checker.getSymbolAtLocation(node)?.declarations[0]?.resolve();
  if (!declaration) return receiver && node.parent.parent.expression === node.parent ? COMMON_TYPES.map((it) => builtins[it][name]) : [];
  if (!program.isSourceFileDefaultLibrary(declaration.getSourceFile())) return [];
  const type = receiver && checker.getApparentType(checker.getNonNullableType(checker.getTypeAtLocation(receiver)));
  const owners = [declaration.parent.name?.text, type?.getSymbol()?.name, receiver?.getText() ?? 'Window']
    .map((it) => it?.replace(/^Readonly|Constructor$/, '').replace(/^\w+\dArray$/, 'TypedArray'))
    .map((it) => builtins[it] ?? data.api[it]);
  const members = owners.flatMap((it) => [it?.[name], it?.[`${name}_static`]]).filter(Boolean);
  return members.length > 0 ? members : [builtins[name], data.api[name], data.webassembly.api[name]];
}

/** Maps the names of the unsupported built-ins in `files` to one place where each is used. */
function unsupportedIn(files, environment, browsers = desktop) {
  using compiler = new API({ cwd: root });
  const program = compiler.createProgram(files, { allowJs: true, types: [], lib: ['lib.esnext.d.ts', `lib.${environment}.d.ts`] });
  const found = {};
  for (const file of files) {
    const visit = (node) => {
      // The compiler copies the types in JSDoc comments into the tree.
      if (node.flags & NodeFlags.Reparsed) return;
      const features = isIdentifier(node) ? featuresOf(node, program).filter((it) => it?.__compat) : [];
      if (features.length > 0 && !features.some((it) => isSupported(it, browsers))) found[node.text] = relative(root, file);
      node.forEachChild(visit);
    };
    visit(program.getSourceFile(file));
  }
  return found;
}

test('scripts use only supported built-ins', () => {
  const inExecutors = Object.entries(unsupportedIn(EXECUTOR_SCRIPTS, 'webworker')).filter(([name]) => !POLYFILLED.includes(name));
  const inPython = Object.entries(unsupportedIn(PYTHON_SCRIPTS, 'webworker', forPython));
  const found = [...Object.entries(unsupportedIn(PAGE_SCRIPTS, 'dom')), ...inExecutors, ...inPython];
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
