// @ts-check
// `import()` and `import.meta` over the job's files, and stack traces that name the original sources of a bundle.

/**
 * The origin of each part of a bundle, which `cluster` writes beside it as `NAME.positions`. A position is a line and
 * a column of the bundle, an index into `sources`, and for the user's own files a line and a column there; all from 0.
 * @typedef {{ sources: string[], positions: number[][] }} Origins
 */

/**
 * The modules that a program or one of its workers has loaded, and the names that it sees in place of the globals.
 * @typedef {{ modules: Map<string, { namespace: object, ready: Promise<void> }>, scope?: object }} Realm
 */

const globalEval = eval;
const SCRIPT_PREFIX = 'job-file-';
/** The scripts that have run here, by the number after `SCRIPT_PREFIX`. @type {{ url: string, origins?: Origins }[]} */
const loadedScripts = [];

/**
 * Evaluates `head`, a line break and `code` in the global scope, so that `sourceStack` can name the file.
 * @type {(url: string, head: string, code: string, origins?: Origins) => any}
 */
function evaluateFile(url, head, code, origins) {
  let index = loadedScripts.findIndex((script) => script.url === url);
  if (index < 0) index = loadedScripts.length;
  loadedScripts[index] = { url, origins };
  try {
    return globalEval(head + '\n' + code.replace(/^#!/, '//') + '\n//# sourceURL=' + SCRIPT_PREFIX + index);
  } catch (error) {
    throw new NativeSyntaxError(/** @type {Error} */ (error).message + ' in ' + shortAddress(url));
  }
}

/** @type {(origins: Origins, line: number, column: number) => number[] | undefined} */
const positionAt = ({ positions }, line, column) =>
  positions.findLast((position) => position[0] < line || (position[0] === line && position[1] <= column));

/**
 * A stack with the file, line and column of each frame's source.
 * @param {string} stack
 */
function sourceStack(stack) {
  if (indexOf(stack, SCRIPT_PREFIX) < 0) return stack;
  let isBundled = false;
  /** @type {(frame: string, index: string, line: string, column: string) => string} */
  const original = (frame, index, line, column) => {
    const { url, origins } = loadedScripts[+index];
    const position = origins && positionAt(origins, +line - 2, +column - 1);
    if (!origins || !position) return shortAddress(url) + ':' + (+line - 1) + ':' + column;
    isBundled = true;
    const [, , source, sourceLine, sourceColumn] = position;
    return origins.sources[source] + (sourceLine === undefined ? '' : ':' + (sourceLine + 1) + ':' + (sourceColumn + 1));
  };
  const lines = stack.split('\n');
  const mapped = lines.map((line) => line.replace(/job-file-(\d+):(\d+):(\d+)/g, original));
  // The program of a bundle is only a line that imports it.
  return textOf(mapped.filter((_, i) => !isBundled || !lines[i].includes(JOB_FILE + ':')).join('\n'));
}

/**
 * The position of an error that the user's own imported code has thrown, in parentheses. An error's `line` and
 * `column` fields cannot name a file.
 * @param {{ stack?: unknown }} thrown
 */
function sourceOfError(thrown) {
  if (loadedScripts.length === 0) return '';
  const { stack } = thrown;
  if (typeof stack !== 'string' || indexOf(stack, SCRIPT_PREFIX) < 0) return '';
  const frames = (stack.match(/job-file-\d+:\d+:\d+/g) ?? []).map(sourceStack);
  const own = frames.find((frame) => /:\d+$/.test(frame) && !/node_modules|^\.cluster|^\w+:\D/.test(frame));
  return own === undefined ? '' : ' (' + own + ')';
}

/**
 * The function that stands for `import` in the module at `base`.
 * @param {Realm} realm
 * @param {string} base
 */
function importerOf(realm, base) {
  const resolve = (/** @type {unknown} */ specifier) => {
    const isBare = !/^(?:\.{0,2}\/|\w+:)/.test(textOf(specifier));
    return new URL(textOf(specifier), isBare ? JOB_URL + 'node_modules/' : base).href;
  };
  const importer = async (/** @type {unknown} */ specifier) => loadModule(realm, resolve(specifier), []);
  importer.meta = { url: base, resolve };
  return importer;
}

/**
 * Resolves with the module's namespace once it has run, or at once if it is among its own `importers`.
 * @type {(realm: Realm, url: string, importers: string[]) => Promise<object>}
 */
async function loadModule(realm, url, importers) {
  let loaded = realm.modules.get(url);
  if (loaded === undefined) {
    const source = requireFile(url).text();
    const namespace = Object.create(null);
    const ready = NativePromise.resolve().then(() => runModule(realm, url, source, namespace, [...importers, url]));
    loaded = { namespace, ready };
    realm.modules.set(url, loaded);
  }
  if (!importers.includes(url)) await loaded.ready;
  return loaded.namespace;
}

/** @type {(realm: Realm, url: string, source: string, namespace: any, importers: string[]) => Promise<void>} */
async function runModule(realm, url, source, namespace, importers) {
  if (/\.json$/.test(url)) {
    namespace.default = parse(source);
    return;
  }
  /** @type {Origins | undefined} */
  const origins = url.startsWith(JOB_URL + '.cluster/') ? findFile(url + '.positions')?.json() : undefined;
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

  /** @type {(owner: object, name: string, get: () => unknown) => boolean} */
  const bind = (owner, name, get) => defineProperty(owner, name, { get, enumerable: true });
  const imported = Object.create(null);
  /** @type {(getters: (() => unknown)[]) => Promise<void>} */
  const link = async (getters) => {
    exported.forEach(([, name], i) => bind(namespace, name, getters[i]));
    for (const { specifier, names, isExport } of requests) {
      const otherUrl = own.meta.resolve(specifier);
      const other = /** @type {any} */ (await loadModule(realm, otherUrl, importers));
      for (const [name, alias] of names) {
        if (alias === '*') {
          for (const key of keys(other)) if (key !== 'default') bind(namespace, key, () => other[key]);
        } else if (name !== '*' && !(name in other) && !importers.includes(otherUrl)) {
          throw new NativeSyntaxError(shortAddress(otherUrl) + ' has no export named ' + name);
        } else {
          bind(isExport ? namespace : imported, alias, name === '*' ? () => other : () => other[name]);
        }
      }
    }
  };
  // `with` keeps imported names live. It slows down the use of globals, so it is there only if needed.
  const head = '(function($scope,$imported){' + (realm.scope ? 'with($scope)' : '') + (requests.length > 0 ? 'with($imported)' : '')
    + 'return async function($link,' + [...importerByName.keys()] + '){"use strict";let $default;await $link(['
    + exported.map(([variable]) => '()=>' + variable) + ']);';
  await evaluateFile(url, head, body + '\n}})', origins)(realm.scope, imported)(link, ...importerByName.values());
}
