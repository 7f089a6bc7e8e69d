// @ts-check
// Fails a shard that has missed one of its caller's files or variables, or has written a file that will not arrive.
// The Python client judges its own calls instead, because it can look at the caller's machine.

/**
 * What the program names and its caller has, from `crates/cli/src/job/program/python/caller.rs`. A path that ends in
 * `*` stands for all that begin so, and `.` for the content of the working directory.
 * @typedef {{ paths: string[], variables: string[] }} CallerHas
 */

const CALLER_FILE = '.cluster-caller.json';
const CLIENT_FILE = '.cluster-client.json';
const MAX_MISSED_PATHS = 1000;

/** The reasons to doubt the shards of the jobs in one interpreter. */
class Verdict {
  /** @type {Set<string>} The paths that were looked up in vain, and not created afterwards. */
  missed = new Set();
  /** @type {Set<string>} */
  created = new Set();
  /** @type {Map<string, string>} The caller's spelling of each of its paths, by the path on this device. */
  paths = new Map();
  /** @type {string | undefined} The latest reason from `doubts.py`. */
  reason;
  isActive = false;
  cwd = '/';

  /** @param {Pyodide} python */
  constructor(python) {
    this.python = python;
    this.watch = python.pyimport('_cluster.doubts').watch.copy();
    const { FS } = python;
    const operations = FS.filesystems.MEMFS.ops_table.dir.node;
    // The file system calls `lookup` only for a name that it does not know.
    for (const [method, paths] of Object.entries({ lookup: this.missed, mknod: this.created })) {
      const original = operations[method];
      operations[method] = (/** @type {FileNode} */ parent, /** @type {string} */ name, /** @type {unknown[]} */ ...rest) => {
        const path = this.isActive && paths.size < MAX_MISSED_PATHS && python.PATH.join2(FS.getPath(parent), name);
        if (path && !path.startsWith('/lib/')) paths.add(path);
        return original(parent, name, ...rest);
      };
    }
  }

  report = (/** @type {string} */ reason) => {
    if (this.isActive) this.reason ??= reason;
  };

  /** @param {JobFiles} files of the job that runs next */
  select(files) {
    const { FS, PATH } = this.python;
    const file = files[CALLER_FILE];
    /** @type {CallerHas} */
    const { paths, variables } = file ? JSON.parse(new TextDecoder().decode(file.bytes())) : { paths: [], variables: [] };
    this.isActive = false;
    this.take(null);
    this.cwd = FS.cwd();
    this.paths.clear();
    for (const given of paths) {
      const path = PATH.normalize(given.startsWith('/') ? given : `${this.cwd}/${given}`).replace(/\/$/, '');
      if (!FS.analyzePath(path.replace(/\/\*$/, '') || '/').exists) this.paths.set(path, given);
    }
    this.watch(variables.join(' '), paths.includes('.'), this.report);
    this.isActive = files[CLIENT_FILE] === undefined;
  }

  /**
   * Returns why the code that has run since the last call may have behaved differently than at its caller.
   * @param {string | null} item as JSON
   */
  take(item) {
    let { reason } = this;
    for (const path of this.missed) {
      const name = this.created.has(path) ? undefined : this.callersName(path, item);
      if (name === undefined) continue;
      reason ??= `the program looked for ${JSON.stringify(name)}, which devices do not have. Send it with --file and open it `
        + 'below /data, or pass files as items with --input';
    }
    this.missed.clear();
    this.created.clear();
    this.reason = undefined;
    return reason;
  }

  /** @type {(path: string, item: string | null) => string | undefined} */
  callersName(path, item) {
    for (const [own, given] of this.paths) {
      const isMatch = own.endsWith('*') ? path.startsWith(own.slice(0, -1)) : `${path}/`.startsWith(`${own}/`);
      if (isMatch || own.startsWith(`${path}/`)) return given;
    }
    // A device never has a path that an item names.
    const name = path.startsWith(`${this.cwd}/`) ? path.slice(this.cwd.length + 1) : path;
    const text = JSON.stringify(name);
    const forms = [text, `${text.slice(0, -1)}/`].flatMap((it) => [it, `"./${it.slice(1)}`]);
    return forms.some((it) => item?.includes(it)) ? name : undefined;
  }

  /**
   * Returns the reply for a script that runs as a command. Only variables count, because `cluster` judges its files.
   * @param {string} answer
   */
  judgedCommand(answer) {
    this.missed.clear();
    return this.judged(answer, this.take(null)?.replace('--arg', '--env NAME=VALUE'), new Set());
  }

  /**
   * Returns the runtime's reply for a shard.
   * @param {string} answer `=NOTE\nJSON`, or an error
   * @param {string | undefined} doubt a result of `take`
   * @param {Set<FileNode>} written
   */
  judged(answer, doubt, written) {
    const lost = this.isActive && answer[0] === '=' && written.size > 0 && firstOutput(this.python, written);
    if (lost) {
      doubt ??= `the program wrote ${JSON.stringify(lost)}, which would be lost on the device. Return its content as str or `
        + 'bytes, or a dict of names and bytes for several files. Put scratch files in /tmp';
    }
    // A stack that begins with the file's name tells the server that no other device can do better.
    return doubt === undefined ? answer : `!${JSON.stringify([`DeviceDiffers: ${doubt}`, 'job.py:'])}`;
  }
}
