// @ts-check
// ES modules over the job's files. As in the engine, a whole graph is loaded and linked before any of it runs.

import {
  define, defineProperty, NativePromise, NativeSyntaxError, NativeTypeError, parse, textOf,
} from '../../boundary/api.js';
import { addressOf, JOB_URL, shortAddress } from '../../values/addresses.js';
import { positionAt } from '../../values/source-positions.js';
import { textIn } from '../../values/values.js';
import { findFile } from './job-files.js';
import { IMPORTER, parseModule } from './module-syntax.js';
import { baseOf, compileFile } from './realms.js';
/** @import { Resource } from './job-files.js' */
/** @import { ModuleRequest } from './module-syntax.js' */
/** @import { Realm } from './realms.js' */
/** @import { Origins } from '../../values/source-positions.js' */

/**
 * @typedef {object} ModuleRecord
 * @property {string} url
 * @property {any} namespace
 * @property {object} imported Getters of the imported names whose values may change.
 * @property {Map<string, boolean>} isConstant For each of the module's own exports, whether it keeps its first value.
 * @property {boolean} isCyclic Whether it was linked with a cycle of imports, in which a module can run before its imports.
 * @property {Map<string, () => unknown>} locals Getters of the module's own exports.
 * @property {(ModuleRequest & { url: string })[]} requests
 * @property {ModuleRecord[]} prerequisites The modules that run first: its imports, but for those that close a cycle.
 * @property {(constants: Map<string, () => unknown>) => void} instantiate Compiles the module with these imports as
 *   local variables, and runs it up to its first statement, so that its functions exist.
 * @property {() => Promise<unknown>} run
 * @property {Promise<unknown>} [ready]
 */

/**
 * Returns the function that replaces `import` in the file at `url`.
 * @param {Realm} realm
 * @param {string} url
 */
export function importerOf(realm, url) {
  const resolve = (/** @type {unknown} */ specifier) => {
    const isBare = !/^(?:\.{0,2}\/|\w+:)/.test(textOf(specifier));
    return new URL(textOf(specifier), isBare ? JOB_URL + 'node_modules/' : baseOf(url)).href;
  };
  const importer = async (/** @type {unknown} */ specifier) => {
    const record = linkModule(realm, resolve(specifier));
    // The importing code continues first.
    await undefined;
    await evaluateModule(record);
    return record.namespace;
  };
  importer.meta = { url, resolve };
  return importer;
}

/** @type {(realm: Realm, url: string, resource: Resource) => ModuleRecord} */
function readModule(realm, url, { content, type }) {
  const source = textIn(content, 0);
  const namespace = Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } });
  /** @type {ModuleRecord} */
  const record = {
    url, namespace, imported: Object.create(null), isConstant: new Map(), isCyclic: false, locals: new Map(), requests: [], prerequisites: [],
    instantiate() {}, run: async () => {},
  };
  if (type.startsWith('application/json')) {
    const value = parse(source);
    record.locals.set('default', () => value);
    record.isConstant.set('default', true);
    return record;
  }
  const positions = url.startsWith(JOB_URL + '.cluster/') ? findFile(url + '.positions') : undefined;
  /** @type {Origins | undefined} */
  const origins = positions && parse(textIn(positions.content, 0));
  const own = importerOf(realm, url);
  // Each source of a bundle keeps its own address.
  const importerByName = new Map([[IMPORTER, own]]);
  const { body, requests, exported, constants } = parseModule(source, (offset) => {
    const before = origins ? source.slice(0, offset).split('\n') : [];
    const position = origins && positionAt(origins, before.length - 1, before[before.length - 1].length);
    if (!origins || !position) return IMPORTER;
    const name = '$' + position[2].toString(36).padStart(IMPORTER.length - 1, '0');
    if (!importerByName.has(name)) importerByName.set(name, importerOf(realm, addressOf(origins.sources[position[2]])));
    return name;
  });
  record.requests = requests.map((request) => ({ ...request, url: own.meta.resolve(request.specifier) }));
  for (const [variable, name] of exported) record.isConstant.set(name, constants.has(variable));

  record.instantiate = (copied) => {
    const aliases = requests.flatMap(({ names, isExport }) => (isExport ? [] : names.map(([, alias]) => alias)));
    const live = aliases.filter((alias) => !copied.has(alias));
    for (const alias of live) define(record.imported, alias, undefined, true);
    const head = 'async function($link,' + [...importerByName.keys()] + '){"use strict";let $default;const [' + [...copied.keys()] + ']=await $link(['
      + exported.map(([variable]) => '()=>' + variable) + ']);';
    // `with` keeps imported names live. It makes their use 30 times slower, and that of globals too, so it is there only if needed.
    const compiled = compileFile(realm, { url, origins }, live.length > 0 ? record.imported : null, head, body);
    const finished = compiled((/** @type {(() => unknown)[]} */ getters) => new NativePromise((resume) => {
      exported.forEach(([, name], i) => record.locals.set(name, getters[i]));
      record.run = () => {
        resume(Array.from(copied.values(), (get) => get()));
        return finished;
      };
    }), ...importerByName.values());
  };
  return record;
}

/**
 * Whether an export has its last value once its module has run. The name `*` stands for the namespace.
 * @type {(record: ModuleRecord, name: string, recordAt: (url: string) => ModuleRecord) => boolean}
 */
function isConstantExport(record, name, recordAt) {
  if (name === '*') return true;
  if (record.isCyclic) return false;
  if (record.isConstant.has(name)) return record.isConstant.get(name) === true;
  const reexports = reexportsOf(record, recordAt);
  const named = reexports.find(({ alias }) => alias === name);
  if (named !== undefined) return isConstantExport(named.other, named.name, recordAt);
  return reexports.some(({ other, alias }) => alias === '*' && isConstantExport(other, name, recordAt));
}

/** @type {(record: ModuleRecord, recordAt: (url: string) => ModuleRecord) => { other: ModuleRecord, name: string, alias: string }[]} */
const reexportsOf = ({ requests }, recordAt) =>
  requests.flatMap(({ url, names, isExport }) => (isExport ? names.map(([name, alias]) => ({ other: recordAt(url), name, alias })) : []));

/** @type {(record: ModuleRecord, name: string) => () => unknown} */
const getterOfExport = ({ namespace }, name) => (name === '*' ? () => namespace : () => namespace[name]);

/**
 * Returns the getters of a module's exports. Its own names win over those of `export *`.
 * @type {(record: ModuleRecord, recordAt: (url: string) => ModuleRecord, visited?: Set<ModuleRecord>) => Map<string, () => unknown>}
 */
function exportsOf(record, recordAt, visited = new Set()) {
  const getters = new Map(record.locals);
  visited.add(record);
  const reexports = reexportsOf(record, recordAt);
  for (const { other, name, alias } of reexports) {
    if (alias !== '*') getters.set(alias, getterOfExport(other, name));
  }
  for (const { other, alias } of reexports) {
    if (alias !== '*' || visited.has(other)) continue;
    for (const [name, get] of exportsOf(other, recordAt, visited)) if (name !== 'default' && !getters.has(name)) getters.set(name, get);
  }
  return getters;
}

/** Loads a module and all that it imports. If any of them fails, the realm keeps none. @type {(realm: Realm, url: string, resource?: Resource) => ModuleRecord} */
export function linkModule(realm, url, resource) {
  /** @type {Map<string, ModuleRecord>} */
  const added = new Map();
  const recordAt = (/** @type {string} */ address) => /** @type {ModuleRecord} */ (realm.modules.get(address) ?? added.get(address));
  // All missing files are collected, so that one discovery run finds them.
  /** @type {Set<string>} */
  const missing = new Set();
  let hasCycle = false;
  /** @type {(address: string, importers: string[], given?: Resource) => void} */
  const visit = (address, importers, given) => {
    if (recordAt(address)) return;
    const found = given ?? findFile(address);
    if (found === undefined) return void missing.add(shortAddress(address));
    const record = readModule(realm, address, found);
    added.set(address, record);
    const path = [...importers, address];
    for (const request of record.requests) {
      visit(request.url, path);
      if (path.includes(request.url)) hasCycle = true;
      else record.prerequisites.push(recordAt(request.url));
    }
  };
  visit(url, [], resource);
  if (missing.size > 0) throw new NativeTypeError('Cannot load ' + [...missing].join(', '));

  for (const record of added.values()) record.isCyclic = hasCycle;
  for (const record of added.values()) {
    const copied = new Map();
    for (const { url: from, names, isExport } of record.requests) {
      if (isExport || hasCycle) continue;
      for (const [name, alias] of names) if (isConstantExport(recordAt(from), name, recordAt)) copied.set(alias, getterOfExport(recordAt(from), name));
    }
    record.instantiate(copied);
  }

  /** @type {(owner: object, name: string, get: (() => unknown) | undefined) => boolean} */
  const bind = (owner, name, get) => defineProperty(owner, name, { get, enumerable: true });
  for (const record of added.values()) {
    const getters = exportsOf(record, recordAt);
    for (const name of [...getters.keys()].sort()) bind(record.namespace, name, getters.get(name));
  }
  for (const record of added.values()) {
    for (const request of record.requests) {
      const other = recordAt(request.url);
      for (const [name, alias] of request.names) {
        if (name !== '*' && !(name in other.namespace)) throw new NativeSyntaxError(shortAddress(request.url) + ' has no export named ' + name);
        if (!request.isExport && alias in record.imported) bind(record.imported, alias, getterOfExport(other, name));
      }
    }
  }
  for (const [address, record] of added) realm.modules.set(address, record);
  return recordAt(url);
}

/** @type {(record: ModuleRecord) => Promise<unknown>} */
export const evaluateModule = (record) => (record.ready ??= (async () => {
  for (const prerequisite of record.prerequisites) await evaluateModule(prerequisite);
  return record.run();
})());
