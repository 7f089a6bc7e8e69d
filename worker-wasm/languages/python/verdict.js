// @ts-check
// What a Python program has lacked, for its submitter's verdict, and the failure of a shard that needs no such verdict.
// The Python client keeps the record of its own calls instead, because it can send what they lack.

/** @typedef {['paths' | 'directories' | 'variables', string]} Miss A kind, and a name or a path on this device. */

const CLIENT_FILE = '.cluster-client.json';
const NO_SUCH_FILE = 44;
/** The interpreter's files, those of items without names, and the job files for which the runtime itself looks. */
const DEVICE_PATH = /^\/(?:lib\/|proc\/|dev\/|\.parked\/|items(?!\/named\/.)|home\/pyodide\/job\.py$|.*\/this\.program$|data\/(?:\.cluster\/|.*\.py$))/;

/** The reasons to doubt the shards of the jobs in one interpreter. */
class Verdict {
  /** @type {Set<string>} Absolute paths, with the `..` that the program has spelled. */
  missed = new Set();
  /** @type {Set<string>} */
  listed = new Set();
  /** @type {Set<string>} */
  variables = new Set();
  /** @type {Set<string>} */
  created = new Set();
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
    this.watch = python.pyimport('_cluster.doubts').watch.copy();
    const { FS, PATH } = python;
    const absolute = (/** @type {string} */ path) => (path.startsWith('/') ? path : `${FS.cwd()}/${path}`);
    const { lookupPath } = FS;
    FS.lookupPath = (/** @type {string} */ path, /** @type {object} */ options) => {
      try {
        return lookupPath.call(FS, path, options);
      } catch (error) {
        if (this.isWatching && path && /** @type {any} */ (error).errno === NO_SUCH_FILE) this.missed.add(absolute(path));
        throw error;
      }
    };
    const { open } = FS;
    // `open` tolerates a missing last component while it looks a path up.
    FS.open = (/** @type {unknown} */ path, /** @type {unknown[]} */ ...rest) => {
      try {
        return open.call(FS, path, ...rest);
      } catch (error) {
        const isMissing = typeof path === 'string' && /** @type {any} */ (error).errno === NO_SUCH_FILE;
        if (this.isWatching && isMissing && path) this.missed.add(absolute(path));
        throw error;
      }
    };
    const operations = FS.filesystems.MEMFS.ops_table.dir.node;
    const { mknod } = operations;
    operations.mknod = (/** @type {FileNode} */ parent, /** @type {string} */ name, /** @type {unknown[]} */ ...rest) => {
      if (this.isWatching) this.created.add(PATH.join2(FS.getPath(parent), name));
      return mknod(parent, name, ...rest);
    };
  }

  report = (/** @type {string} */ reason) => {
    if (this.isActive) this.reason ??= reason;
  };

  lack = (/** @type {'listed' | 'variables'} */ kind, /** @type {string} */ name) => {
    if (this.isWatching) this[kind].add(name);
  };

  /** @param {JobFiles} files of the job that runs next */
  select(files) {
    this.reason = undefined;
    this.isActive = files[CLIENT_FILE] === undefined;
    this.watch(this.isActive, files[COMMAND_FILE] === undefined, this.report, this.lack);
  }

  /**
   * Runs code of the program. Returns its value, and what it has lacked.
   * @template T
   * @param {() => T} run
   * @returns {[T, Miss[]]}
   */
  watched(run) {
    for (const names of [this.missed, this.listed, this.variables, this.created]) if (names.size > 0) names.clear();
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
    const isScratch = (/** @type {string} */ path) => this.created.has(/^\/tmp\/[^/]+/.exec(path)?.[0] ?? '');
    for (const spelled of this.missed) {
      const path = this.python.PATH.normalize(spelled).replace(/\/$/, '');
      if (!DEVICE_PATH.test(path) && !isScratch(path) && !this.created.has(path)) misses.push(['paths', spelled]);
    }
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
