// The rules for the trampoline's modules that need a parser. The page builder checks imports, cycles and layers, and then
// joins the modules in one scope, where a forgotten import or an assignment to another module's variable would work.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { analyze } from 'eslint-scope';
import { parse } from 'espree';
import globals from 'globals';

const DIRECTORY = new URL('trampoline/', import.meta.url);
const OPTIONS = { ecmaVersion: 2022, sourceType: 'module', range: true, loc: true };
const LIFETIME = /; \/\/ per (?:executor|job|message|shard|value)$/;

const modules = fs.readdirSync(DIRECTORY, { recursive: true }).filter((name) => name.endsWith('.js')).map((name) => {
  const source = fs.readFileSync(new URL(name, DIRECTORY), 'utf8');
  const scope = analyze(parse(source, OPTIONS), OPTIONS).scopes.find(({ type }) => type === 'module');
  const [imported, declared] = [true, false].map((isImport) => scope.variables.filter(({ defs }) => (defs[0].type === 'ImportBinding') === isImport));
  return { name, lines: source.split('\n'), imported, declared, free: scope.through.map(({ identifier }) => identifier.name) };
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

test('each mutable top-level variable says how long its value lasts', () => {
  const unmarked = ({ declared, lines }) => declared.filter(({ defs: [{ parent }] }) =>
    ['let', 'var'].includes(parent?.kind) && !LIFETIME.test(lines[parent.loc.end.line - 1]));
  assert.deepEqual(inAllModules((module) => unmarked(module).map(({ name }) => name)), []);
});
