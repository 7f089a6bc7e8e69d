// @ts-check
// Shows the caller's shared files in Emscripten's file system, and records what a call does with files. Compiled code
// passes through the same hooks as Python. They cannot call Python, which releases the GIL around system calls.

/** @typedef {any} FileSystemApi Emscripten's `FS`. */
/** @typedef {any} FileNode */
/** @typedef {[size: number, mtime: number] | string | null} Entry A file, the target of a link, or a directory. */
/** @typedef {{ isComplete: boolean, entries: Map<string, Entry>, folded?: Map<string, string> }} Listing */
/**
 * @typedef {object} Settings The file system settings that all calls of an item share.
 * @property {string} cwd
 * @property {string} home
 * @property {string[]} directories exist on the caller's machine, with unknown content
 * @property {string[]} outputs
 * @property {string[]} missingOutputs seem to exist like the others, but may still be made
 * @property {[string, string][]} aliases other names of shared paths and outputs, longest first
 * @property {boolean} ignoresCase
 */

// Emscripten numbers errors as WASI does.
const [EIO, ENOENT, ENOTDIR, ENOTEMPTY, EXDEV] = [29, 44, 54, 55, 75];
const [O_ACCMODE, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_DIRECTORY] = [3, 64, 128, 512, 1024, 65536];
const [PROT_WRITE, MAP_PRIVATE] = [2, 2];
const MODES = { file: 0o100644, directory: 0o40755, link: 0o120777, private: 0o40700 };
/** The bits of a mode for the group and for others. */
const OF_OTHERS = 0o077;
const DEVICE_HOME = '/home/pyodide';
/** The spelling of that directory in `sys.path`, by which searches for modules are recognised. */
const MODULE_DIRECTORY = '/home//pyodide';
const TEMPORARY = '/tmp/device';
const OF_RUNTIME = /^\/(lib|dev|proc|items|\.parked|data\/cluster-client|tmp\/device)(\/|$)/;
/** System directories in which libraries look for fonts, time zones, certificates and the like. */
const OF_SYSTEM = /^\/(etc|sys|s?bin|run|usr\/(local\/)?(share|lib|s?bin|etc|ssl|X11\w*))(\/|$)/;
/** Matches the paths that Windows treats specially: endings that it drops, streams and the names of devices. */
const SPECIAL_ON_WINDOWS = /[. ](\/|$)|...:[^/>]+$|\/(con|prn|aux|nul|com\d|lpt\d)(\.[^/]*)?$/i;
const MAX_MISSES = 50_000;
const MAX_RETAINED_DESCRIPTORS = 256;

/** @type {(directory: string, name: string) => string} */
const joined = (directory, name) => (directory === '/' ? `/${name}` : `${directory}/${name}`);
/** @type {(path: string) => string} */
const parentOf = (path) => path.slice(0, path.lastIndexOf('/')) || '/';
/** @type {(path: string, root: string) => boolean} */
const isWithin = (path, root) => path === root || path.startsWith(joined(root, ''));

/** @param {string} path absolute */
function normalized(path) {
  /** @type {string[]} */
  const names = [];
  for (const name of path.split('/')) {
    if (name === '..') names.pop();
    else if (name !== '' && name !== '.') names.push(name);
  }
  return `/${names.join('/')}`;
}

/** The file accesses of the running call. */
class Trace {
  /** @type {FileNode[]} Nodes that the call or the manifest has added; parents first. */
  nodes = [];
  /** @type {Set<FileNode>} Nodes that the call has created or changed. */
  written = new Set();
  /** @type {Set<string>} */
  created = new Set();
  /** @type {Set<string>} Shared paths that the call has removed or renamed. */
  removed = new Set();
  /** @type {Map<string, string>} The kind of each access to a missing path. */
  missed = new Map();
  /** Whether `missed` has had no room for a path. */
  isFull = false;
  /** @type {Set<string>} Files that an earlier call has left. */
  stale = new Set();
  /** @type {Set<string>} The paths that the call has opened for appending. */
  appended = new Set();
  /** @type {Set<string>} The shared files and listings that the result may depend on. */
  seen = new Set();
  /** @type {Set<string>} */
  used = new Set();
  /** @type {Set<string>} Shared files whose content is not attached. */
  needed = new Set();
  /** @type {Map<any, { ptr: number, length: number, position: number, isSynced?: boolean, isClosed?: boolean }>} */
  mappings = new Map();
  hasListed = false;
  hasOutput = false;
}

class Overlay {
  /** @type {Map<string, Listing>} */
  listings = new Map();
  /** @type {Settings | undefined} Absent without `share` and `outputs`. */
  settings;
  /** @type {Map<string, Set<string>>} The names that `settings` imply in each directory. */
  implied = new Map();
  /** @type {Map<string, [path: string, offset: number]>} Where the content of shared files is. */
  attached = new Map();
  /** @type {Map<string, Uint8Array>} */
  bundles = new Map();
  /** @type {Trace | undefined} */
  trace;
  /** @type {FileNode[]} Nodes that have outlived their call. */
  kept = [];
  /** @type {{ node: FileNode }[]} Kept open: a live memory map would write to whichever file reused its descriptor. */
  retained = [];
  /** @type {[directory: string, name: string] | undefined} The latest lookup that failed. */
  absent;
  /** The number of imports in progress. Their lookups depend on earlier calls, and are not reported. */
  imports = 0;
  isInHook = false;
  /** Whether paths arrive as Windows spells them. `_windows.py` sets it. */
  isWindows = false;
  deviceCwd = DEVICE_HOME;

  /** @param {{ FS: FileSystemApi, _module: { HEAPU8: Uint8Array } }} python */
  constructor(python) {
    const { FS } = python;
    this.FS = FS;
    this.module = python._module;
    FS.mkdirTree(TEMPORARY);
    this.hook('open', this.open);
    this.hook('stat', this.stat);
    this.hook('mknod', this.mknod);
    this.hook('symlink', this.symlink, 1);
    this.hook('rename', this.rename);
    this.hook('unlink', this.remove);
    this.hook('rmdir', this.remove);
    this.hook('lookupPath', this.lookupPath);
    this.hook('readdir', this.readdir);
    const { lookup, doSetAttr, write } = FS;
    FS.lookup = (/** @type {FileNode} */ parent, /** @type {string} */ name) =>
      (this.trace && this.materialized(parent, name)) ?? lookup(parent, name);
    FS.doSetAttr = (/** @type {unknown} */ stream, /** @type {FileNode} */ node, /** @type {any} */ attributes) => {
      if (this.trace && attributes.size !== undefined) {
        if (attributes.size > 0) this.load(node);
        this.write(node);
        node.isUnloaded = false;
      }
      doSetAttr(stream, node, attributes);
    };
    FS.write = (/** @type {{ node: FileNode }} */ stream, /** @type {unknown[]} */ ...rest) => {
      if (this.trace && FS.isFile(stream.node.mode)) this.write(stream.node);
      return write(stream, ...rest);
    };
    this.hookMappings();
  }

  // Methods that Python calls

  /** @param {string} manifest JSON: `[path, isComplete, [name, entry][]][]` */
  setManifest(manifest) {
    this.listings.clear();
    for (const [path, isComplete, entries] of JSON.parse(manifest)) {
      this.listings.set(path, { isComplete, entries: new Map(entries) });
    }
  }

  /** @param {string} json the `Settings`, and the entries of `attached` */
  setItem(json) {
    const [settings, attached] = JSON.parse(json);
    this.settings = settings;
    this.attached = new Map(attached);
    this.bundles.clear();
    this.implied.clear();
    for (let path of [settings.cwd, settings.home, ...settings.directories]) {
      for (; path !== '/'; path = parentOf(path)) {
        const names = this.implied.get(parentOf(path)) ?? new Set();
        this.implied.set(parentOf(path), names.add(path.slice(path.lastIndexOf('/') + 1)));
      }
    }
  }

  begin() {
    this.trace = new Trace();
    this.deviceCwd = this.FS.currentPath;
    if (this.settings) this.FS.currentPath = this.settings.cwd;
  }

  isAborted() {
    return Boolean(this.trace?.needed.size);
  }

  hasOutput() {
    return Boolean(this.trace?.hasOutput);
  }

  /** Whether an output may still be open, so that a buffer holds more of it. */
  hasOpenOutput() {
    const { hasOutput, written } = this.current();
    return hasOutput && this.FS.streams.some((/** @type {any} */ stream) => stream && written.has(stream.node));
  }

  /**
   * Ends a call that has done nothing with files, as most do.
   * @returns {boolean} false if `report` and `end` have to follow
   */
  endIfIdle() {
    const { nodes, written, missed, stale, seen } = this.current();
    if (this.settings || nodes.length + written.size + missed.size + stale.size + seen.size > 0) return false;
    this.trace = undefined;
    return true;
  }

  /**
   * Returns the call's report as JSON. An event is `[kind, path, isOfLibrary]`, and an output `[path, size, origin]`,
   * with -1 for a directory.
   */
  report() {
    const { FS } = this;
    const trace = this.current();
    this.releaseMappings();
    /** @type {[string, string][]} */
    const events = [...trace.missed].map(([path, kind]) => [kind, path]);
    if (trace.isFull) events.push(['full', '']);
    const outputs = [];
    for (const node of trace.written) {
      const path = FS.getPath(node);
      if (!this.isLinked(node)) {
        // A handler or connection of an earlier call has written to a file that is gone.
        if (node.isDiscarded) events.push(['left', path]);
      } else if (this.isOutput(path)) {
        if (FS.isLink(node.mode)) events.push(['link', path]);
        else outputs.push([path, FS.isDir(node.mode) ? -1 : node.usedBytes, node.origin ?? 'new']);
      } else if (!FS.isDir(node.mode) && !node.isOfImport && (!OF_RUNTIME.test(path) || this.isLostTemporary(node, path))) {
        events.push(['left', path]);
      }
    }
    // The directories of a lost file need no message of their own.
    for (const node of events.some(([kind]) => kind === 'left') ? [] : trace.written) {
      const path = FS.getPath(node);
      const isLost = FS.isDir(node.mode) && this.isLinked(node) && !this.isOutput(path) && !OF_RUNTIME.test(path);
      if (isLost && !node.isOfImport) events.push(['directory', path]);
    }
    for (const [, path] of [...events]) if (trace.appended.has(path)) events.push(['append', path]);
    for (const path of trace.removed) if (!this.existing(path)) events.push(['removed', path]);
    for (const path of trace.stale) events.push(['stale', path]);
    return JSON.stringify({
      events: events.map(([kind, path]) => [kind, path, this.isOfLibrary(path)]),
      outputs,
      seen: [...trace.seen],
      used: [...trace.used],
      needed: [...trace.needed],
      hasListed: trace.hasListed,
      cwd: FS.currentPath,
    });
  }

  /** @param {string} path of an output in the report */
  content(path) {
    const node = this.existing(path);
    return node.contents.subarray(0, node.usedBytes);
  }

  /**
   * Removes the traces of the call, except for the caches of libraries and temporary files.
   * @param {'nothing' | 'leftovers' | 'all'} keep `leftovers` are the files outside shared directories and outputs
   */
  end(keep) {
    const { nodes, written } = this.current();
    this.trace = undefined;
    if (this.settings) this.FS.currentPath = this.deviceCwd;
    const kept = [];
    for (const node of new Set([...nodes.reverse(), ...written])) {
      const path = this.FS.getPath(node);
      const isOwn = written.has(node) && !node.isShared;
      const isLeftover = isOwn && !this.isOutput(path) && !this.isComplete(parentOf(path));
      // A file of the job cannot be restored, so later calls are told that it has changed.
      if (isOwn && !node.isTransient && keep !== 'all' && path.startsWith('/data/')) node.isStale = this.FS.isFile(node.mode);
      if (!node.isTransient || (isOwn && (OF_RUNTIME.test(path) || this.isOfLibrary(path)))) continue;
      if (isLeftover && node.isOfImport) continue;
      const isWanted = keep === 'all' ? written.has(node) : keep === 'leftovers' && isLeftover;
      if (node.isPinned || (!isWanted && this.discard(node))) continue;
      node.isPinned = isWanted && keep === 'all';
      node.isStale = isWanted && keep === 'leftovers' && !this.FS.isDir(node.mode);
      if (!node.isKept) kept.push(node);
      node.isKept = true;
    }
    for (const node of kept.reverse()) this.kept.push(node);
  }

  keptCount() {
    return this.kept.length;
  }

  /** @param {number} count an earlier `keptCount` */
  discardKept(count) {
    for (const node of this.kept.splice(count).reverse()) this.discard(node);
  }

  /** @type {(path: string) => string} Resolves links, and spells the names that exist as their directories do. */
  realPath(path) {
    path = normalized(this.translated(path));
    const node = this.existing(path);
    return node ? this.FS.getPath(node) : joined(this.realPath(parentOf(path)), path.slice(path.lastIndexOf('/') + 1));
  }

  /** @type {(path: string, target: string) => boolean} Whether renaming would replace another file. */
  wouldReplace(path, target) {
    const [node, replaced] = [path, target].map((it) => this.existing(this.translated(it), false));
    return Boolean(node && replaced && node !== replaced);
  }

  // Hooks

  /**
   * Routes a function of `FS` through `method` during calls, unless `FS` itself calls it.
   * @param {string} name
   * @param {(original: any, ...rest: any[]) => unknown} method
   * @param {number} position of the path among the arguments
   */
  hook(name, method, position = 0) {
    const original = this.FS[name];
    this.FS[name] = (/** @type {any[]} */ ...given) => {
      const path = given[position];
      if (this.isInHook || typeof path !== 'string' || path === '' || path.startsWith(MODULE_DIRECTORY)) return original(...given);
      if (!this.trace) {
        // Imports and finalizers also run between calls.
        if (this.isWindows) for (const it of name === 'rename' ? [0, 1] : [position]) given[it] = this.fromWindows(given[it]);
        return original(...given);
      }
      this.isInHook = true;
      this.absent = undefined;
      try {
        given[position] = this.translated(path);
        return method.call(this, original, ...given);
      } finally {
        this.isInHook = false;
      }
    };
  }

  /**
   * Emscripten writes a memory map back through its first descriptor, which numpy closes at once. So closing is
   * deferred.
   */
  hookMappings() {
    const { FS } = this;
    const { mmap, msync, close } = FS;
    /** @type {(stream: any, length: number, position: number, protection: number, flags: number) => unknown} */
    FS.mmap = (stream, length, position, protection, flags) => {
      const mapped = mmap(stream, length, position, protection, flags);
      if (this.trace && protection & PROT_WRITE && !(flags & MAP_PRIVATE)) {
        this.trace.mappings.set(stream, { ptr: mapped.ptr, length, position });
        this.write(stream.node);
      }
      return mapped;
    };
    FS.msync = (/** @type {{ node: FileNode }} */ stream, /** @type {unknown[]} */ ...rest) => {
      if (stream.node.isDiscarded) return 0;
      if (this.trace) this.write(stream.node);
      const mapping = this.trace?.mappings.get(stream);
      if (mapping) mapping.isSynced = true;
      return msync(stream, ...rest);
    };
    FS.close = (/** @type {unknown} */ stream) => {
      const mapping = this.trace?.mappings.get(stream);
      if (mapping) mapping.isClosed = true;
      else close(stream);
    };
  }

  /** Writes back the memory maps that are still open, as when a call returns one. Unmapping has written the others. */
  releaseMappings() {
    const { mappings } = this.current();
    for (const [stream, { ptr, length, position, isSynced, isClosed }] of mappings) {
      mappings.delete(stream);
      if (!isSynced) this.FS.msync(stream, this.module.HEAPU8.slice(ptr, ptr + length), position, length, 0);
      if (isClosed) this.retained.push(stream);
    }
    for (const stream of this.retained.splice(0, this.retained.length - MAX_RETAINED_DESCRIPTORS)) this.FS.close(stream);
  }

  /** @type {(original: any, path: string, flags: number, mode: number) => unknown} */
  open(original, path, flags, mode) {
    const { FS } = this;
    const isCreating = Boolean(flags & O_CREAT);
    if (isCreating) this.makeOutputParents(path);
    const isNew = isCreating && !this.existing(path);
    const isReading = (flags & O_ACCMODE) !== 1 && !(flags & (O_TRUNC | O_EXCL));
    // SQLite, for one, takes a database that it does not find for an empty one.
    if (isNew && isReading && !this.isOutput(path)) this.miss('open', path);
    if (flags & O_APPEND) this.current().appended.add(normalized(path));
    const kind = isCreating ? 'write' : flags & O_DIRECTORY ? 'list' : 'open';
    const stream = this.attempt(kind, path, () => original(path, flags, mode));
    const { node } = stream;
    node.wasRead = isReading;
    if (isNew) {
      this.create(node);
      if (!(flags & O_TRUNC)) node.origin = 'appended';
    } else if (flags & O_DIRECTORY) {
      this.list(node);
    } else if (flags & O_TRUNC) {
      if (node.origin === 'appended') node.origin = undefined;
    } else {
      this.see(node);
      try {
        this.load(node);
      } catch (error) {
        FS.close(stream);
        throw error;
      }
    }
    return stream;
  }

  /** @type {(original: any, path: string, dontFollow: boolean) => unknown} */
  stat(original, path, dontFollow) {
    this.lookupPath(this.FS.lookupPath, path, { follow: !dontFollow });
    return original(path, dontFollow);
  }

  /** @type {(original: any, path: string, options: unknown) => unknown} `access` and `chdir` call it directly. */
  lookupPath(original, path, options) {
    const found = this.attempt('stat', path, () => original(path, options));
    if (found.node) this.see(found.node);
    if (found.node && path.endsWith('/') && this.FS.isFile(found.node.mode)) throw new this.FS.ErrnoError(ENOTDIR);
    return found;
  }

  /** @type {(original: any, path: string) => string[]} */
  readdir(original, path) {
    const own = original(path);
    if (!this.settings && !this.isWindows) return own;
    const directory = this.FS.getPath(this.existing(path));
    const names = [...(this.listings.get(directory)?.entries.keys() ?? []), ...(this.implied.get(directory) ?? [])];
    const { removed } = this.current();
    const all = new Set(['.', '..', ...names.filter((name) => !removed.has(joined(directory, name)))]);
    const added = own.filter((/** @type {string} */ name) => !all.has(name));
    if (!this.isWindows || added.length === 0) return [...all, ...added];
    // NTFS keeps a directory in this order.
    return [...all, ...added].sort((a, b) => (a.toUpperCase() < b.toUpperCase() ? -1 : 1));
  }

  /** @type {(original: any, path: string, mode: number, device: number) => FileNode} */
  mknod(original, path, mode, device) {
    const isMissing = this.FS.isDir(mode) && this.settings?.missingOutputs.includes(normalized(path));
    const standIn = isMissing && this.existing(path);
    if (standIn) return this.create(standIn);
    this.makeOutputParents(path);
    return this.create(this.attempt('write', path, () => original(path, mode, device)));
  }

  /** @type {(original: any, target: string, path: string) => FileNode} */
  symlink(original, target, path) {
    return this.create(this.attempt('write', path, () => original(target, path)));
  }

  /** @type {(original: any, path: string) => void} */
  remove(original, path) {
    const { FS } = this;
    const node = this.existing(path, false);
    const isSharedDirectory = node?.isShared && FS.isDir(node.mode);
    if (isSharedDirectory && this.readdir(FS.readdir, path).length > 2) throw new FS.ErrnoError(ENOTEMPTY);
    // Emscripten removes the entry by the name that it is given, which may have another case.
    this.attempt('remove', path, () => original(node ? FS.getPath(node) : path));
    if (node.isShared) this.current().removed.add(FS.getPath(node));
  }

  /** @type {(original: any, path: string, target: string) => void} */
  rename(original, path, target) {
    const { FS } = this;
    const { node } = this.attempt('open', path, () => FS.lookupPath(path));
    // The manifest is by path. After this error, `shutil.move` copies.
    if (node.isShared && FS.isDir(node.mode)) throw new FS.ErrnoError(EXDEV);
    this.see(node);
    this.load(node);
    const before = FS.getPath(node);
    target = this.translated(target);
    this.makeOutputParents(target);
    const replaced = this.existing(target, false);
    this.attempt('write', target, () => original(path, target));
    if (replaced === node) {
      const name = normalized(target).replace(/.*\//s, '');
      if (name === node.name) return;
      // Only the case changes, which Emscripten takes for no change.
      FS.hashRemoveNode(node);
      delete node.parent.contents[node.name];
      node.parent.contents[name] = Object.assign(node, { name });
      FS.hashAddNode(node);
    } else if (replaced && this.isLinked(replaced)) {
      delete replaced.parent.contents[replaced.name];
    }
    const trace = this.current();
    if (node.isShared) trace.removed.add(before);
    if (replaced?.isShared) trace.removed.add(FS.getPath(node));
    Object.assign(node, { isShared: false, origin: replaced?.origin === 'shared' ? 'shared' : undefined });
    const moved = [node];
    for (const it of moved) {
      this.create(it);
      if (FS.isDir(it.mode)) for (const child of Object.values(it.contents)) moved.push(child);
    }
  }

  // Recording

  current() {
    if (!this.trace) throw new Error('no call is running');
    return this.trace;
  }

  /** @type {(kind: string, path: string, operation: () => any) => any} */
  attempt(kind, path, operation) {
    try {
      return operation();
    } catch (error) {
      if (/** @type {{ errno?: number }} */ (error).errno === ENOENT) this.miss(kind, path);
      throw error;
    }
  }

  /** @type {(kind: string, path: string) => void} Records a path that is absent here, unless the caller lacks it too. */
  miss(kind, path) {
    const { missed, created, removed, seen } = this.current();
    path = normalized(path);
    if (this.imports > 0 || OF_RUNTIME.test(path) || created.has(path) || removed.has(path)) return;
    const [directory, name] = this.absent ?? [];
    // Listings have neither hidden files nor the short names of Windows.
    if (directory !== undefined && this.isComplete(directory) && !(this.isWindows ? /^\.|~\d/ : /^\./).test(name ?? '')) {
      if (this.listings.has(directory)) seen.add(directory);
    } else if ((missed.get(path) ?? 'stat') === 'stat') {
      this.record(path, kind);
    }
  }

  /** @type {(path: string, kind: string) => void} */
  record(path, kind) {
    const trace = this.current();
    if (trace.missed.size < MAX_MISSES || trace.missed.has(path)) trace.missed.set(path, kind);
    else trace.isFull = true;
  }

  /** @param {FileNode} node */
  see(node) {
    if (this.imports > 0) return;
    if (node.isStale) this.current().stale.add(this.FS.getPath(node));
    if (node.isShared && this.FS.isFile(node.mode)) this.current().seen.add(this.FS.getPath(node));
  }

  /** @param {FileNode} node a directory */
  list(node) {
    const trace = this.current();
    const path = this.FS.getPath(node);
    if (this.imports > 0 || OF_RUNTIME.test(path)) return;
    for (const child of Object.values(node.contents)) if (child.isStale) this.see(child);
    if (!this.isComplete(path)) {
      this.record(path, 'list');
    } else if (this.listings.has(path)) {
      trace.seen.add(path);
      trace.hasListed = true;
    }
  }

  /** @param {FileNode} node */
  create(node) {
    const { nodes, created, missed } = this.current();
    const path = this.FS.getPath(node);
    Object.assign(node, { isTransient: true, isOfImport: this.imports > 0 });
    nodes.push(node);
    created.add(path);
    // `makedirs` finds the missing parents by failing first, so those misses are no difference.
    const kind = missed.get(path);
    if (kind === 'write' || kind === 'remove' || (kind === 'stat' && this.FS.isDir(node.mode))) missed.delete(path);
    if (this.isWindows && /[<>"|?*]/.test(node.name)) missed.set(path, 'special');
    this.write(node);
    return node;
  }

  /** @param {FileNode} node */
  write(node) {
    const trace = this.current();
    if (trace.written.has(node)) return;
    trace.written.add(node);
    trace.hasOutput ||= this.isOutput(this.FS.getPath(node));
    node.isStale = false;
  }

  // The caller's files

  /** @type {(parent: FileNode, name: string) => FileNode | undefined} Makes the node for an entry of the manifest. */
  materialized(parent, name) {
    const { FS } = this;
    const directory = FS.getPath(parent);
    this.absent = [directory, name];
    if (!this.settings && !this.isWindows) return undefined;
    const listing = this.listings.get(directory);
    const implied = this.implied.get(directory);
    if ((this.isWindows || this.settings?.ignoresCase) && !listing?.entries.has(name) && !implied?.has(name)) {
      const folded = this.fold(name);
      if (listing) listing.folded ??= new Map([...listing.entries.keys()].map((it) => [this.fold(it), it]));
      const others = [...(implied ?? []), ...Object.keys(parent.contents)];
      const spelling = listing?.folded?.get(folded) ?? others.find((it) => this.fold(it) === folded);
      return spelling === undefined ? undefined : FS.lookupNode(parent, spelling);
    }
    const entry = listing?.entries.has(name) ? listing.entries.get(name) : implied?.has(name) ? null : undefined;
    if (entry === undefined || this.current().removed.has(joined(directory, name))) return undefined;
    const mode = entry === null ? MODES.directory : typeof entry === 'string' ? MODES.link : MODES.file;
    const node = FS.filesystems.MEMFS.createNode(parent, name, mode, 0);
    Object.assign(node, { isShared: true, isTransient: true });
    if (typeof entry === 'string') node.link = entry;
    else if (entry) Object.assign(node, { usedBytes: entry[0], mtime: entry[1], ctime: entry[1], isUnloaded: true });
    this.current().nodes.push(node);
    return node;
  }

  /** @param {FileNode} node gets the content of its shared file. Without that, the call has to run again. */
  load(node) {
    if (!node.isUnloaded) return;
    const { used, needed } = this.current();
    const path = this.FS.getPath(node);
    if (node.usedBytes > 0) {
      const [source, offset] = this.attached.get(path) ?? [];
      if (source === undefined || offset === undefined) {
        needed.add(path);
        throw new this.FS.ErrnoError(EIO);
      }
      const content = this.bundles.get(source) ?? this.FS.readFile(source);
      const isBundle = content.length !== node.usedBytes;
      if (isBundle) this.bundles.set(source, content);
      node.contents = isBundle ? content.slice(offset, offset + node.usedBytes) : content;
      used.add(path);
    }
    Object.assign(node, { isUnloaded: false, origin: 'shared' });
  }

  /** @param {string} path Subdirectories of outputs may exist on the caller's machine. */
  makeOutputParents(path) {
    const directory = parentOf(normalized(path));
    if (!this.isOutput(directory) || this.existing(directory)) return;
    this.makeOutputParents(directory);
    this.create(this.FS.mknod(directory, MODES.directory, 0));
  }

  /** @param {string} path as job code spells it, perhaps appended to the working directory */
  translated(path) {
    if (this.isWindows) path = this.fromWindows(path);
    if (!path.startsWith('/')) path = joined(this.FS.currentPath, path);
    if (!this.settings) return path;
    const plain = this.settings.aliases.length > 0 ? normalized(path) : path;
    const alias = this.settings.aliases.find(([name]) => isWithin(plain, name));
    return alias ? alias[1] + plain.slice(alias[0].length) : path;
  }

  /** @param {string} path Some system calls have appended it to the working directory, unless it starts with a slash. */
  fromWindows(path) {
    const cwd = this.FS.currentPath;
    const isAppended = path.startsWith(`${cwd}/`);
    let given = (isAppended ? path.slice(cwd.length + 1) : path).replaceAll('\\', '/');
    given = given.replace(/^\/\/[?.]\/(unc\/)?/i, (_, isShare) => (isShare ? '//' : ''));
    const [, letter, rest] = /^(?:.*\/)?([a-z]):(\/.*|$)/is.exec(given) ?? /^([a-z]):(.*)/is.exec(given) ?? [];
    const current = /^\/([A-Z]:|[^/]+\/[^/]+)/.exec(cwd)?.[0] ?? '';
    if (letter !== undefined) {
      const drive = `/${letter.toUpperCase()}:`;
      given = (drive === current && given[1] === ':' && !rest?.startsWith('/') ? `${cwd}/` : `${drive}/`) + rest;
    } else if (!given.startsWith('/')) {
      given = joined(cwd, given);
    } else if ((isAppended || path[0] === '\\') && !given.startsWith('//') && !OF_RUNTIME.test(given)) {
      given = current + given;
    }
    // Windows resolves `..` without looking at the directories.
    path = normalized(given);
    if (/\/nul$/i.test(path)) return '/dev/null';
    if (this.imports === 0 && this.trace && SPECIAL_ON_WINDOWS.test(path)) this.record(path, 'special');
    return given.endsWith('/') ? joined(path, '') : path;
  }

  /** @type {(path: string, follow?: boolean) => FileNode | undefined} */
  existing(path, follow = true) {
    const { isInHook } = this;
    this.isInHook = true;
    try {
      return this.FS.lookupPath(path, { follow }).node;
    } catch {
      return undefined;
    } finally {
      this.isInHook = isInHook;
    }
  }

  /** @param {string} directory Returns whether it has the same visible names as on the caller's machine. */
  isComplete(directory) {
    for (let path = directory; path !== '/'; path = parentOf(path)) {
      const listing = this.listings.get(path);
      if (listing) return listing.isComplete;
      // `mkdtemp` makes directories with this mode, and with a new name.
      if (this.trace?.created.has(path) && this.existing(path)?.mode === MODES.private) return true;
      if (path[path.lastIndexOf('/') + 1] === '.') return false;
    }
    return false;
  }

  /** A name as the caller's file system compares it. That of macOS also ignores whether accents are composed.
   * @param {string} name */
  fold(name) {
    if (this.isWindows) return name.toLowerCase();
    return this.settings?.ignoresCase ? name.normalize().toLowerCase() : name;
  }

  /** @param {string} path */
  isOutput(path) {
    return Boolean(this.settings?.outputs.some((root) => isWithin(this.fold(normalized(path)), this.fold(root))));
  }

  /** @param {string} path Returns whether libraries keep files there, outside the caller's directories. */
  isOfLibrary(path) {
    const { cwd = '/', home = DEVICE_HOME, directories = [], outputs = [] } = this.settings ?? {};
    const matches = (/** @type {string} */ it) =>
      OF_SYSTEM.test(it) || it.startsWith(joined(home, '.')) || it.startsWith(`${DEVICE_HOME}/.`);
    return matches(path) && ![cwd, ...directories, ...outputs].some((root) => matches(root) && isWithin(path, root));
  }

  /**
   * Whether a temporary file is meant for the caller: the call has chosen its name, and has not read it again. The files
   * and directories of `tempfile` have random names, and only their owner may use them.
   * @type {(node: FileNode, path: string) => boolean}
   */
  isLostTemporary(node, path) {
    if (!isWithin(path, TEMPORARY) || node.wasRead) return false;
    const top = joined(TEMPORARY, path.slice(TEMPORARY.length + 1).replace(/\/.*/s, ''));
    return (this.existing(top, false).mode & OF_OTHERS) !== 0;
  }

  /** @param {FileNode} node Returns whether the node is still reachable from the root. */
  isLinked(node) {
    for (; node !== node.parent; node = node.parent) if (node.parent.contents?.[node.name] !== node) return false;
    return true;
  }

  /** @param {FileNode} node Returns false for a directory that is still in use. */
  discard(node) {
    const { FS } = this;
    if (!this.isLinked(node)) return true;
    const isDirectory = FS.isDir(node.mode);
    if (isDirectory && (Object.keys(node.contents).length > 0 || FS.getPath(node) === FS.currentPath)) return false;
    FS.destroyNode(node);
    delete node.parent.contents[node.name];
    node.isDiscarded = true;
    if (this.retained.some((it) => it.node === node)) Object.assign(node, { contents: new Uint8Array(), usedBytes: 0 });
    return true;
  }
}
