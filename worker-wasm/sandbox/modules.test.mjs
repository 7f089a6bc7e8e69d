// The rules for the trampoline's modules. The page builder joins them in one scope, where they would not be enforced.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { posix } from 'node:path';
import { test } from 'node:test';
import { analyze } from 'eslint-scope';
import { parse } from 'espree';
import globals from 'globals';

const DIRECTORY = new URL('trampoline/', import.meta.url);
const OPTIONS = { ecmaVersion: 2022, sourceType: 'module', range: true, loc: true };
/** From the bottom up. A module may import from its own layer and from lower ones. */
const LAYERS = ['boundary/', 'values/', 'environment/', 'shards/', 'main.js'];
const [START, API] = ['boundary/start.js', 'boundary/api.js'];
const LIFETIME = /; \/\/ per (?:executor|job|message|shard|value)$/;

const modules = fs.readdirSync(DIRECTORY, { recursive: true }).filter((name) => name.endsWith('.js')).map((name) => {
  const source = fs.readFileSync(new URL(name, DIRECTORY), 'utf8');
  const program = parse(source, OPTIONS);
  const { scopes } = analyze(program, OPTIONS);
  const scope = scopes.find(({ type }) => type === 'module');
  const [imported, declared] = [true, false].map((isImport) => scope.variables.filter(({ defs }) => (defs[0].type === 'ImportBinding') === isImport));
  return {
    name,
    lines: source.split('\n'),
    imported,
    declared,
    free: scope.through.map(({ identifier }) => identifier.name),
    classes: scopes.filter(({ type }) => type === 'class').flatMap(({ block }) => block.id?.name ?? []),
    sources: program.body.filter((it) => it.source).map((it) => posix.join(posix.dirname(name), it.source.value)),
  };
});

/** Lists the names that `find` returns for each module, with the module's. */
const inAllModules = (find) => modules.flatMap((module) => find(module).map((name) => `${module.name}: ${name}`));

test('a module uses only its own names, its imports and the globals of a worker', () => {
  assert.ok(modules.length > 40);
  const declared = new Set(modules.flatMap((module) => module.declared.map(({ name }) => name)));
  const isGlobal = (name) => (name in globals.worker || name in globals.es2022) && !declared.has(name);
  assert.deepEqual(inAllModules(({ free }) => free.filter((name) => !isGlobal(name))), []);
});

test('a module uses each of its imports, and assigns none', () => {
  const isMisused = ({ references }) => references.length === 0 || references.some((it) => it.isWrite());
  assert.deepEqual(inAllModules(({ imported }) => imported.filter(isMisused).map(({ name }) => name)), []);
});

test('a module imports from no higher layer, and from the boundary only through its API', () => {
  const layerOf = (name) => LAYERS.findIndex((it) => name.startsWith(it));
  const isAllowed = (name, source) => layerOf(source) >= 0 && layerOf(source) <= layerOf(name)
    && (layerOf(name) === 0 || layerOf(source) > 0 || source === API);
  assert.deepEqual(inAllModules(({ name, sources }) => sources.filter((source) => !isAllowed(name, source))), []);
});

test('each module is imported, and none in a cycle', () => {
  const reached = new Set();
  const visit = (name, path) => {
    assert.ok(!path.includes(name), [...path, name].join(' -> '));
    if (reached.has(name)) return;
    for (const source of modules.find((it) => it.name === name).sources) visit(source, [...path, name]);
    reached.add(name);
  };
  for (const entry of [START, API, 'main.js']) visit(entry, []);
  assert.deepEqual(modules.map(({ name }) => name).filter((name) => !reached.has(name)), []);
});

test('the bundler need not rename a class or a top-level function, whose names job code can see', () => {
  const topLevel = modules.flatMap(({ declared }) => declared.map(({ name }) => name));
  assert.deepEqual(topLevel.filter((name, index) => topLevel.indexOf(name) !== index), []);
  const taken = new Set([...topLevel, ...modules.flatMap(({ free }) => free)]);
  const isRenamed = (name, declared) => taken.has(name) && !declared.some((it) => it.name === name);
  assert.deepEqual(inAllModules(({ classes, declared }) => classes.filter((name) => isRenamed(name, declared))), []);
});

test('each mutable top-level variable says how long its value lasts', () => {
  const unmarked = ({ declared, lines }) => declared.filter(({ defs: [{ parent }] }) =>
    ['let', 'var'].includes(parent?.kind) && !LIFETIME.test(lines[parent.loc.end.line - 1]));
  assert.deepEqual(inAllModules((module) => unmarked(module).map(({ name }) => name)), []);
});
