// @ts-check
// Node's `fs` over the job's files. The file system is the memfs of `@jspm/core`, to which `builtins.rs` adds the export `vol`.

import { builtin, misses, pathOfUrl } from './node_builtin.js';

/**
 * @typedef {Record<string, any>} Module
 * @typedef {{ size: number, bytes: () => Uint8Array }} StoredFile
 * @typedef {Record<string, StoredFile & { json: () => Record<string, string | null> }>} JobFiles
 */

const GENERATED = '.cluster/';
const READING = /^(?:access|close|createReadStream|exists|[fl]?stat|open|read|readdir|readFile|readlink|realpath)(?:Sync)?$/;
// `O_WRONLY`, `O_RDWR`, `O_CREAT` and `O_TRUNC`.
const WRITING_FLAGS = 0o1103;

const MAX_SPELLINGS = 100_000;

/** @type {Map<string, string>} Relative paths by their absolute ones, which lose any `..` above the root. */
const spellings = new Map();

/** Adds a path to the shard's record, as the program has spelled it. @type {(kind: 'paths' | 'directories', path: string) => void} */
export const lackPath = (kind, path) => misses?.lack(kind, spellings.get(path) ?? path);

/** Takes note of the first argument of a function of `fs`. @param {unknown} path */
function noteSpelling(path) {
  if (typeof path !== 'string') return;
  if (spellings.size >= MAX_SPELLINGS) spellings.clear();
  spellings.set(builtin('path').resolve(path), path);
}

const jobFiles = () => /** @type {JobFiles} */ (Reflect.get(globalThis, 'files'));

/**
 * Like `mkdir -p`, but without a lookup that would count as the program's.
 * @type {(vol: Module, names: string[]) => Module}
 */
export const directoryAt = (vol, names) => names.reduce((parent, name) => parent.getChild(name) ?? vol.createLink(parent, name, true, 0o777), vol.root);

/**
 * Adds a file whose content is read when the program first needs it. Returns its node.
 * @type {(polyfill: Module, path: string, file: StoredFile) => Module}
 */
export function mount(polyfill, path, file) {
  const names = path.split('/').filter(Boolean);
  return mountIn(polyfill, directoryAt(polyfill.vol, names.slice(0, -1)), names.at(-1) ?? '', file);
}

/** @type {(polyfill: Module, parent: Module, name: string, file: StoredFile) => Module} */
export function mountIn({ vol, Buffer }, parent, name, file) {
  const node = vol.createLink(parent, name, false, 0o666).getNode();
  /** @type {Uint8Array | undefined} */
  let content;
  const read = () => {
    const bytes = file.bytes();
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  };
  Object.defineProperty(node, 'buf', { get: () => (content ??= read()), set(bytes) { content = bytes; } });
  node.getSize = () => content?.length ?? file.size;
  return node;
}

/**
 * Adds the files that a table of the job names, by path. `null` is an empty directory.
 * @type {(polyfill: Module, table: string) => void}
 */
function mountTable(polyfill, table) {
  const files = jobFiles();
  // A library file must be requested, or the search for such files would take it for unused.
  const entries = Object.entries(files[GENERATED + table]?.json() ?? {}).filter(([path]) => !/^node_modules\/|:\/\//.test(path));
  for (const [path, name] of entries) {
    if (name === null) directoryAt(polyfill.vol, path.split('/').filter(Boolean));
    else mount(polyfill, path, files[name]);
  }
}

/**
 * Asks the sandbox for a file. It reports a missing one, so that `cluster` can add it if it belongs to a package.
 * @type {(polyfill: Module, path: string) => boolean}
 */
export function requestFile(polyfill, path) {
  const request = Object.assign(new XMLHttpRequest(), { responseType: 'arraybuffer' });
  request.open('GET', path.split('/').map(encodeURIComponent).join('/'), false);
  request.send();
  if (request.status === 200) mount(polyfill, path, { size: request.response.byteLength, bytes: () => new Uint8Array(request.response) });
  return request.status === 200;
}

/**
 * Calls `onMiss` for each path that is not found, and then looks again.
 * @type {(polyfill: Module, onMiss: (path: string) => void) => void}
 */
export function watchMisses({ vol }, onMiss) {
  const { resolve } = builtin('path');
  for (const method of ['getLink', 'getResolvedLink']) {
    const find = vol[method].bind(vol);
    vol[method] = (/** @type {string | string[]} */ steps) => {
      const found = find(steps);
      if (found) return found;
      onMiss(Array.isArray(steps) ? `/${steps.join('/')}` : resolve(steps));
      return find(steps);
    };
  }
}

/** Adds the option `recursive` to `readdir`, and `parentPath` to its entries. @param {Module} vol */
function completeListings(vol) {
  const list = vol.readdirBase.bind(vol);
  vol.readdirBase = (/** @type {string} */ path, /** @type {Module} */ options) => {
    const found = [];
    const pending = [''];
    for (const below of pending) {
      const parentPath = below === '' ? path : `${path.replace(/\/$/, '')}/${below.slice(0, -1)}`;
      const absolute = builtin('path').resolve(parentPath);
      const link = vol.getResolvedLink(absolute);
      link?.mountAll?.();
      if (link) lackPath('directories', absolute);
      for (const entry of list(parentPath, { ...options, withFileTypes: true })) {
        const name = below === '' ? entry.name : below + entry.name;
        found.push(options.withFileTypes ? Object.assign(entry, { parentPath, path: parentPath }) : name);
        if (options.recursive && entry.isDirectory()) pending.push(`${name}/`);
      }
    }
    return found;
  };
}

/** memfs copies a file for each write at its end, so this reserves space. @param {Module} polyfill */
function amortizeWrites({ vol, Buffer }) {
  const { prototype } = vol.props.Node;
  const { write } = prototype;
  prototype.write = function (/** @type {Uint8Array} */ bytes, offset = 0, length = bytes.length, position = 0) {
    const [old, end] = [this.buf ?? Buffer.alloc(0), position + length];
    if (end > old.length) {
      const fits = old.byteOffset + end <= old.buffer.byteLength;
      this.buf = fits ? Buffer.from(old.buffer, old.byteOffset, end).fill(0, old.length) : Buffer.from(new ArrayBuffer(2 * end), 0, end);
      if (!fits) this.buf.set(old);
    }
    return write.call(this, bytes, offset, length, position);
  };
}

/**
 * Returns the whole of `fs`, on an empty file system.
 * @param {Module} polyfill
 */
export function writableFs(polyfill) {
  const { default: fs, vol } = polyfill;
  for (const name of ['usr', 'home']) vol.root.deleteChild(vol.root.getChild(name));
  completeListings(vol);
  amortizeWrites(polyfill);
  for (const name of ['rm', 'rmSync']) fs[name] = vol[name].bind(vol);
  fs.promises.rm = async (/** @type {unknown[]} */ ...given) => vol.rmSync(...given);
  for (const name of ['createReadStream', 'createWriteStream']) {
    // memfs ignores an encoding that is not in an object.
    fs[name] = (/** @type {string} */ path, /** @type {unknown} */ options) => vol[name](path, typeof options === 'string' ? { encoding: options } : options);
  }
  // The package would fetch the `https` addresses that `import.meta.url` gives.
  for (const owner of [fs, fs.promises]) {
    for (const [name, call] of Object.entries(owner)) {
      if (typeof call !== 'function' || !/^[a-z]/.test(name)) continue;
      owner[name] = (/** @type {unknown[]} */ ...given) => {
        const plain = given.map((it) => (it instanceof URL ? pathOfUrl(it) : it));
        noteSpelling(plain[0]);
        return call.apply(owner, plain);
      };
    }
  }
  return fs;
}

/**
 * Returns the reading half of `fs`. The other functions throw, because what they write would be lost.
 * @param {Module} polyfill
 */
export function readOnlyFs(polyfill) {
  const { vol } = polyfill;
  const fs = writableFs(polyfill);
  for (const name of ['dev', 'tmp']) vol.root.deleteChild(vol.root.getChild(name));
  for (const [name, file] of Object.entries(jobFiles())) if (!name.startsWith(GENERATED)) mount(polyfill, name, file);
  for (const table of ['addresses.json', 'paths.json']) mountTable(polyfill, table);
  watchMisses(polyfill, (path) => requestFile(polyfill, path) || lackPath('paths', path));
  const openFile = vol.openFile.bind(vol);
  vol.openFile = (/** @type {string} */ path, /** @type {number} */ flags, /** @type {unknown[]} */ ...rest) =>
    (flags & WRITING_FLAGS ? builtin('fs').createWriteStream() : openFile(path, flags, ...rest));
  /** @type {(name: string, all: Module) => Module} */
  const readingOf = (name, all) => Object.assign(builtin(name), Object.fromEntries(Object.entries(all).filter(([key]) => READING.test(key))));
  const { constants, Dirent, ReadStream, Stats, F_OK, R_OK, W_OK, X_OK } = fs;
  const promises = Object.assign(readingOf('fs.promises', fs.promises), { constants });
  return Object.assign(readingOf('fs', fs), { constants, Dirent, ReadStream, Stats, F_OK, R_OK, W_OK, X_OK, promises });
}
