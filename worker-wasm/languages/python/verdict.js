// @ts-check
// What a Python program has lacked, for its submitter's verdict, and the failure of a shard that needs no such verdict.
// The Python client keeps the record of its own calls instead, because it can send what they lack.

/** @typedef {['paths' | 'directories' | 'variables', string]} Miss A kind, and a name or a path on this device. */

const CLIENT_FILE = '.cluster-client.json';
const NO_SUCH_FILE = 44;
/** `O_EXCL` and `O_TRUNC`. */
const REPLACING_FLAGS = 0o1200;
/** `PROGRAM` includes its libraries, which may load a file if it exists, and otherwise compute and save it. */
const Caller = Object.freeze({ PROGRAM: 0, WRITER: 1, IMPORT: 2 });
/** The interpreter's files, those of items without names, and the job files for which the runtime itself looks. */
const DEVICE_PATH = /^\/(?:lib\/|proc\/|dev\/|\.parked\/|items(?!\/named\/.)|home\/pyodide\/job\.py$|.*\/this\.program$|data\/(?:\.cluster\/|.*\.py$))/;

/** The reasons to doubt the shards of the jobs in one interpreter. */
class Verdict {
  /** @type {Map<string, string>} Absolute paths, by their spellings with the program's `..`. */
  missed = new Map();
  /** @type {Set<string>} Those that the program would have read or examined. Creating one later does not undo that. */
  wanted = new Set();
  /** @type {Set<string>} */
  listed = new Set();
  /** @type {Set<string>} */
  variables = new Set();
  /** @type {Set<string>} The paths at which the program would have got the same from a machine that has them. */
  own = new Set();
  /** @type {string | undefined} The latest reason from `doubts.py`. */
  reason;
  /** Whether the job is no job of the Python client's calls. */
  isActive = false;
  /** Whether the program's own code runs, and not the runtime's. */
  isWatching = false;

  /**
   * @param {Pyodide} python
   * @param {Host} host
   */
  constructor(python, host) {
    this.python = python;
    this.host = host;
    const doubts = python.pyimport('_cluster.doubts');
    this.watch = doubts.watch.copy();
    this.callerAddress = doubts.CALLER_ADDRESS;
    const { FS, PATH } = python;
    const isMissing = (/** @type {any} */ error) => error.errno === NO_SUCH_FILE;
    /** @type {(() => unknown) | undefined} Records the path of the `open` that is running. */
    let missOpened;
    const { lookupPath } = FS;
    FS.lookupPath = (/** @type {string} */ path, /** @type {object} */ options) => {
      try {
        return lookupPath.call(FS, path, options);
      } catch (error) {
        if (!missOpened && isMissing(error)) this.miss(path, () => this.caller() === Caller.PROGRAM);
        throw error;
      }
    };
    const { open } = FS;
    FS.open = (/** @type {unknown} */ path, /** @type {number} */ flags, /** @type {unknown[]} */ ...rest) => {
      const miss = () => typeof path === 'string' && this.miss(path, () => (flags & REPLACING_FLAGS) === 0);
      missOpened = miss;
      try {
        return open.call(FS, path, flags, ...rest);
      } catch (error) {
        if (isMissing(error)) miss();
        throw error;
      } finally {
        missOpened = undefined;
      }
    };
    /** @type {(parent: FileNode, name: string, mode: number) => void} */
    const create = (parent, name, mode) => {
      if (!this.isWatching) return;
      const path = PATH.join2(FS.getPath(parent), name);
      missOpened?.();
      // What the program wants from a directory is recorded by itself.
      if (FS.isDir(mode) || PATH.dirname(path) === '/tmp' || !this.wanted.has(path)) this.own.add(path);
    };
    const operations = FS.filesystems.MEMFS.ops_table.dir.node;
    const { mknod, readdir, rename } = operations;
    operations.mknod = (/** @type {FileNode} */ parent, /** @type {string} */ name, /** @type {number} */ mode, /** @type {number} */ device) => {
      create(parent, name, mode);
      return mknod(parent, name, mode, device);
    };
    operations.rename = (/** @type {FileNode} */ node, /** @type {FileNode} */ parent, /** @type {string} */ name) => {
      create(parent, name, node.mode);
      return rename(node, parent, name);
    };
    operations.readdir = (/** @type {FileNode} */ directory) => {
      if (this.isWatching && this.caller() !== Caller.IMPORT) this.listed.add(FS.getPath(directory));
      return readdir(directory);
    };
  }

  /** @type {(path: string, isWanted: () => boolean) => void} */
  miss(path, isWanted) {
    if (!this.isWatching || !path) return;
    const spelled = path.startsWith('/') ? path : `${this.python.FS.cwd()}/${path}`;
    const plain = this.python.PATH.normalize(spelled).replace(/\/$/, '');
    if (DEVICE_PATH.test(plain)) return;
    this.missed.set(spelled, plain);
    if (isWanted()) this.wanted.add(plain);
  }

  /** Returns the `Caller` of the running system call, for which Python has released its lock. */
  caller() {
    const module = this.python._module;
    if (module._Py_IsFinalizing()) return Caller.PROGRAM;
    const lock = module._PyGILState_Ensure();
    const pending = module._PyErr_GetRaisedException();
    // Small integers are immortal.
    const result = module._PyObject_CallNoArgs(this.callerAddress);
    const caller = result === 0 ? Caller.PROGRAM : module._PyLong_AsLong(result);
    module._PyErr_SetRaisedException(pending);
    module._PyGILState_Release(lock);
    return caller;
  }

  report = (/** @type {string} */ reason) => {
    if (this.isActive) this.reason ??= reason;
  };

  lackVariable = (/** @type {string} */ name) => {
    if (this.isWatching) this.variables.add(name);
  };

  /** @param {JobFiles} files of the job that runs next */
  select(files) {
    this.reason = undefined;
    this.isActive = files[CLIENT_FILE] === undefined;
    this.watch(this.isActive, this.report, this.lackVariable);
  }

  /**
   * Runs code of the program. Returns its value, and what it has lacked.
   * @template T
   * @param {() => T} run
   * @returns {[T, Miss[]]}
   */
  watched(run) {
    for (const names of [this.missed, this.wanted, this.listed, this.variables, this.own]) if (names.size > 0) names.clear();
    this.isWatching = this.isActive;
    try {
      const value = run();
      return [value, this.misses()];
    } finally {
      this.isWatching = false;
    }
  }

  /** @returns {Miss[]} */
  misses() {
    /** @type {Miss[]} */
    const misses = [];
    const isScratch = (/** @type {string} */ path) => this.own.has(/^\/tmp\/[^/]+/.exec(path)?.[0] ?? '');
    for (const [spelled, path] of this.missed) if (!isScratch(path) && !this.own.has(path)) misses.push(['paths', spelled]);
    for (const path of this.listed) {
      if (!DEVICE_PATH.test(`${path}/`) && !isScratch(path) && !`${path}/`.startsWith('/data/')) misses.push(['directories', path]);
    }
    for (const name of this.variables) misses.push(['variables', name]);
    return misses;
  }

  /**
   * Adds misses to the shard's record, with their paths as the submitter reads them.
   * @param {Iterable<Miss>} misses
   * @param {string} directory the working directory that stands for the submitter's
   */
  record(misses, directory) {
    const parent = directory.replace(/\/[^/]*$/, '');
    for (const [kind, name] of misses) {
      if (`${name}/`.startsWith(`${directory}/`)) {
        this.host.lack(kind, `.${name.slice(directory.length)}`);
        continue;
      }
      // `Path.resolve` makes `..` absolute.
      const isBeside = parent === '' ? name === '/' : `${name}/`.startsWith(`${parent}/`);
      if (isBeside) this.host.lack(kind, `..${name.slice(parent.length)}`);
      if (name !== parent) this.host.lack(kind, name);
    }
  }

  /** Returns why the code that has run since the last call behaves differently than at its caller. */
  take() {
    const { reason } = this;
    this.reason = undefined;
    return reason;
  }

  /**
   * Returns the runtime's reply for a shard.
   * @param {string} answer `=NOTE\nJSON`, or an error
   * @param {string | undefined} doubt a result of `take`
   * @param {string[]} lost the paths of the files that the shard has left
   */
  judged(answer, doubt, lost = []) {
    for (const path of lost) this.host.lack('lost', path);
    if (lost.length > 0) {
      doubt ??= `the program wrote ${JSON.stringify(lost[0].split('/').at(-1))}, which would be lost on the device. Return its `
        + 'content as str or bytes, or a dict of names and bytes for several files. Put scratch files in /tmp';
    }
    return doubt === undefined ? answer : `!${JSON.stringify([`DeviceDiffers: ${doubt}`, '', 'differs'])}`;
  }
}
