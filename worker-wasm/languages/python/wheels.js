// @ts-check
// Installation of wheels, and the device's cache of their bytecode.
//
// A cache entry has a line with `BYTECODE_VERSION`, a line with a JSON list of `[source path, length]`, and then the
// `.pyc` files in that order.

/** @typedef {{ bytes: () => Uint8Array, size: number, hash: string }} JobFile */
/** @typedef {Record<string, JobFile>} JobFiles */

const WHEEL_PREFIX = ':wheels/';
const UPLOADED_WHEEL = /^:wheels\/[0-9a-f]{64}\.whl$/;
const WHEEL_SCHEME = /^[^/]+\.data\/([^/]+)\//;
/** Wheels with at most this many modules are compiled whole, since extension modules import them unseen. */
const SMALL_WHEEL = 25;
const NEWLINE = 10;

class Wheels {
  /** @type {Map<string, Map<string, Uint8Array>>} Bytecode by source path, for each installed wheel. */
  bytecode = new Map();
  /** @type {Map<string, string>} The wheel that each Python source came from. */
  owners = new Map();
  /** @type {Map<string, () => Uint8Array>} A reader for each Python source. */
  sources = new Map();
  archiveBytes = 0;
  needsRefresh = false;

  /**
   * @param {Pyodide} python
   * @param {(fileName: string) => Uint8Array | undefined} cached
   */
  constructor(python, cached) {
    this.python = python;
    this.cached = cached;
    /** @type {string} */
    this.sitePath = python.pyimport('_cluster.imports').SITE;
    this.site = directoryAt(python, this.sitePath);
  }

  /**
   * Installs the server's wheels, and compiles the modules that the job is likely to import. Runs none of them.
   * @param {JobFiles} files
   * @param {string} text job code, which is only searched for module names
   * @returns {Record<string, Uint8Array> | undefined} the cache entries that have grown
   */
  precompile(files, text) {
    for (const name of Object.keys(files)) {
      if (name.startsWith(WHEEL_PREFIX) && !UPLOADED_WHEEL.test(name)) this.add(name, files[name]);
    }
    const missing = [...this.owners].filter(([path, wheel]) => !this.bytecode.get(wheel)?.has(path)).map(([path]) => path);
    // The job's names only select among the wheels' own module names, so Python sees nothing that the job wrote.
    const mentioned = namesIn(text);
    const owners = [...this.owners.values()];
    const small = [...this.bytecode.keys()].filter((wheel) => owners.filter((it) => it === wheel).length <= SMALL_WHEEL);
    const names = missing.flatMap((path) => {
      const name = path.replace(/(\/__init__)?\.py$/, '').replaceAll('/', '.');
      return !name.includes('.') || mentioned.has(name) || small.includes(this.owners.get(path) ?? '') ? [name] : [];
    });
    if (names.length === 0) return undefined;
    const grown = new Set();
    const read = (/** @type {string} */ path) => this.sources.get(path)?.();
    /** @type {(path: string, bytes: { toJs: () => Uint8Array }) => void} */
    const keep = (path, bytes) => {
      const wheel = this.owners.get(path) ?? '';
      const code = bytes.toJs();
      this.bytecode.get(wheel)?.set(path, code);
      addLazyFile(this.python, this.site, bytecodePath(path), code.length, () => code);
      grown.add(wheel);
    };
    this.python.pyimport('_cluster.bytecode').compile_reachable(names, missing, read, keep);
    const entries = [...this.bytecode].filter(([wheel]) => grown.has(wheel));
    return Object.fromEntries(entries.map(([wheel, modules]) => [wheel, encodeBytecode(modules)]));
  }

  /**
   * Installs the remaining wheels, and makes all of them importable.
   * @param {JobFiles} files
   */
  install(files) {
    for (const name of Object.keys(files)) {
      if (name.startsWith(WHEEL_PREFIX)) this.add(name, files[name]);
    }
    if (!this.needsRefresh) return;
    this.needsRefresh = false;
    this.python.pyimport('importlib').invalidate_caches();
    this.python.pyimport('site').addsitedir(this.sitePath);
  }

  /**
   * @param {string} name
   * @param {JobFile} file
   */
  add(name, file) {
    if (this.bytecode.has(name)) return;
    const { python, site } = this;
    const archive = file.bytes();
    const isUploaded = UPLOADED_WHEEL.test(name);
    const bytecode = decodeBytecode(isUploaded ? undefined : this.cached(name));
    for (const member of zipMembers(python, archive)) {
      const scheme = WHEEL_SCHEME.exec(member.path)?.[1] ?? 'purelib';
      const path = member.path.replace(WHEEL_SCHEME, '');
      if (scheme === 'data') addLazyFile(python, python.FS.root, path, member.size, member.read);
      if (scheme !== 'purelib' && scheme !== 'platlib') continue;
      const read = isUploaded ? member.read : () => withFastBlas(python, this.sitePath, path, member.read());
      addLazyFile(python, site, path, member.size, read);
      // Only canonical paths, so that one wheel's source cannot end up in another wheel's cache entry.
      if (!/^(\w+\/)*\w+\.py$/.test(path)) continue;
      if (this.owners.has(path)) removeTree(python, `${this.sitePath}/${bytecodePath(path)}`);
      this.owners.set(path, name);
      this.sources.set(path, read);
      const code = bytecode.get(path);
      if (code) addLazyFile(python, site, bytecodePath(path), code.length, () => code);
    }
    this.bytecode.set(name, bytecode);
    this.archiveBytes += archive.length;
    this.needsRefresh = true;
  }
}

/**
 * The dotted names in a text with their parents, and `a.b` for `from a import b`.
 * @param {string} text
 */
function namesIn(text) {
  const MAX_DEPTH = 8;
  /** @type {string[]} */
  const names = text.match(/[\w.]+/g) ?? [];
  for (const [, origin, members] of text.matchAll(/\bfrom +([\w.]+) +import +(\([^()]*\)|[\w, ]+)/g)) {
    for (const member of members.match(/\w+/g) ?? []) names.push(`${origin}.${member}`);
  }
  // NumPy's submodules are used as attributes of its usual alias.
  const split = names.map((name) => name.replace(/^np\./, 'numpy.').split('.', MAX_DEPTH));
  return new Set(split.flatMap((parts) => parts.map((_, last) => parts.slice(0, last + 1).join('.'))));
}

/** @param {string} source */
function bytecodePath(source) {
  return source.replace(/(\w+)\.py$/, `__pycache__/$1.${BYTECODE_TAG}.pyc`);
}

/** @param {Map<string, Uint8Array>} modules */
function encodeBytecode(modules) {
  const index = JSON.stringify([...modules].map(([path, code]) => [path, code.length]));
  const parts = [new TextEncoder().encode(`${BYTECODE_VERSION}\n${index}\n`), ...modules.values()];
  const entry = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    entry.set(part, at);
    at += part.length;
  }
  return entry;
}

/**
 * Reads a cache entry. One from another version, or a truncated one, counts as empty.
 * @param {Uint8Array | undefined} entry
 * @returns {Map<string, Uint8Array>}
 */
function decodeBytecode(entry) {
  const modules = new Map();
  if (entry === undefined) return modules;
  let at = entry.indexOf(NEWLINE, entry.indexOf(NEWLINE) + 1) + 1;
  const [version, index] = new TextDecoder().decode(entry.subarray(0, at)).split('\n');
  if (version !== BYTECODE_VERSION) return modules;
  for (const [path, length] of JSON.parse(index)) modules.set(path, entry.subarray(at, (at += length)));
  return at === entry.length ? modules : new Map();
}
