// @ts-check
// ES modules over the job's files. As in the engine, a whole graph is loaded and linked before any of it runs.

/**
 * @typedef {object} ModuleRecord
 * @property {string} url
 * @property {any} namespace
 * @property {object} imported Getters of the names that the module imports.
 * @property {Map<string, () => unknown>} locals Getters of the module's own exports.
 * @property {(ModuleRequest & { url: string })[]} requests
 * @property {ModuleRecord[]} prerequisites The modules that run first: its imports, but for those that close a cycle.
 * @property {() => Promise<unknown>} run
 * @property {Promise<unknown>} [ready]
 */

/**
 * Returns the function that replaces `import` in the file at `url`.
 * @param {Realm} realm
 * @param {string} url
 */
function importerOf(realm, url) {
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

/** Compiles a module, and runs it up to its first statement, so that its functions exist. @type {(realm: Realm, url: string, resource: Resource) => ModuleRecord} */
function instantiateModule(realm, url, { content, type }) {
  const source = textIn(content, 0);
  const namespace = Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } });
  /** @type {ModuleRecord} */
  const record = { url, namespace, imported: Object.create(null), locals: new Map(), requests: [], prerequisites: [], run: async () => {} };
  if (type.startsWith('application/json')) {
    const value = parse(source);
    record.locals.set('default', () => value);
    return record;
  }
  const positions = url.startsWith(JOB_URL + '.cluster/') ? findFile(url + '.positions') : undefined;
  /** @type {Origins | undefined} */
  const origins = positions && parse(textIn(positions.content, 0));
  const own = importerOf(realm, url);
  // Each source of a bundle keeps its own address.
  const importerByName = new Map([[IMPORTER, own]]);
  const { body, requests, exported } = parseModule(source, (offset) => {
    const before = origins ? source.slice(0, offset).split('\n') : [];
    const position = origins && positionAt(origins, before.length - 1, before[before.length - 1].length);
    if (!origins || !position) return IMPORTER;
    const name = '$' + position[2].toString(36).padStart(IMPORTER.length - 1, '0');
    if (!importerByName.has(name)) importerByName.set(name, importerOf(realm, addressOf(origins.sources[position[2]])));
    return name;
  });
  record.requests = requests.map((request) => ({ ...request, url: own.meta.resolve(request.specifier) }));
  for (const { names, isExport } of requests) if (!isExport) for (const [, alias] of names) define(record.imported, alias, undefined, true);

  // `with` keeps imported names live. It slows down the use of globals, so it is there only if needed.
  const head = 'async function($link,' + [...importerByName.keys()] + '){"use strict";let $default;await $link(['
    + exported.map(([variable]) => '()=>' + variable) + ']);';
  const compiled = compileFile(realm, { url, origins }, requests.length > 0 ? record.imported : null, head, body);
  const finished = compiled((/** @type {(() => unknown)[]} */ getters) => new NativePromise((resume) => {
    exported.forEach(([, name], i) => record.locals.set(name, getters[i]));
    record.run = () => {
      resume(undefined);
      return finished;
    };
  }), ...importerByName.values());
  return record;
}

/**
 * Returns the getters of a module's exports. Its own names win over those of `export *`.
 * @type {(record: ModuleRecord, recordAt: (url: string) => ModuleRecord, visited?: Set<ModuleRecord>) => Map<string, () => unknown>}
 */
function exportsOf(record, recordAt, visited = new Set()) {
  const getters = new Map(record.locals);
  visited.add(record);
  const reexports = record.requests.filter(({ isExport }) => isExport).flatMap(({ url, names }) => names.map((pair) => ({ other: recordAt(url), pair })));
  for (const { other, pair: [name, alias] } of reexports) {
    if (alias !== '*') getters.set(alias, name === '*' ? () => other.namespace : () => other.namespace[name]);
  }
  for (const { other, pair: [, alias] } of reexports) {
    if (alias !== '*' || visited.has(other)) continue;
    for (const [name, get] of exportsOf(other, recordAt, visited)) if (name !== 'default' && !getters.has(name)) getters.set(name, get);
  }
  return getters;
}

/** Loads a module and all that it imports. If any of them fails, the realm keeps none. @type {(realm: Realm, url: string, resource?: Resource) => ModuleRecord} */
function linkModule(realm, url, resource) {
  /** @type {Map<string, ModuleRecord>} */
  const added = new Map();
  const recordAt = (/** @type {string} */ address) => /** @type {ModuleRecord} */ (realm.modules.get(address) ?? added.get(address));
  // All missing files are collected, so that one discovery run finds them.
  /** @type {Set<string>} */
  const missing = new Set();
  /** @type {(address: string, importers: string[], given?: Resource) => void} */
  const visit = (address, importers, given) => {
    if (recordAt(address)) return;
    const found = given ?? findFile(address);
    if (found === undefined) return void missing.add(shortAddress(address));
    const record = instantiateModule(realm, address, found);
    added.set(address, record);
    const path = [...importers, address];
    for (const request of record.requests) {
      visit(request.url, path);
      if (!path.includes(request.url)) record.prerequisites.push(recordAt(request.url));
    }
  };
  visit(url, [], resource);
  if (missing.size > 0) throw new NativeTypeError('Cannot load ' + [...missing].join(', '));

  /** @type {(owner: object, name: string, get: (() => unknown) | undefined) => boolean} */
  const bind = (owner, name, get) => defineProperty(owner, name, { get, enumerable: true });
  for (const record of added.values()) {
    const getters = exportsOf(record, recordAt);
    for (const name of [...getters.keys()].sort()) bind(record.namespace, name, getters.get(name));
  }
  for (const record of added.values()) {
    for (const request of record.requests) {
      const other = recordAt(request.url).namespace;
      for (const [name, alias] of request.names) {
        if (name !== '*' && !(name in other)) throw new NativeSyntaxError(shortAddress(request.url) + ' has no export named ' + name);
        if (!request.isExport) bind(record.imported, alias, name === '*' ? () => other : () => other[name]);
      }
    }
  }
  for (const [address, record] of added) realm.modules.set(address, record);
  return recordAt(url);
}

/** @type {(record: ModuleRecord) => Promise<unknown>} */
const evaluateModule = (record) => (record.ready ??= (async () => {
  for (const prerequisite of record.prerequisites) await evaluateModule(prerequisite);
  return record.run();
})());
