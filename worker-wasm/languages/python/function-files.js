// @ts-check
// The files of a Python function: the job's files in its working directory, and those that it writes.

const FUNCTION_DIRECTORY = '/home/pyodide';
/** Temporary files, libraries, and hidden files such as caches are not meant as a program's output. */
const NOT_OUTPUT = /^\/(tmp|lib)\/|\/(\.|__pycache__\/)/;

/**
 * Puts a job's files where a program at home would find them: in the working directory under their names, and at the
 * paths that the user typed. Returns the paths to remove for the next job.
 * @type {(python: Pyodide, files: JobFiles) => string[]}
 */
function placeFiles(python, files) {
  const names = Object.keys(files).filter((name) => !/^(:|\.cluster\/)/.test(name));
  /** @type {[string, string | null][]} `null` is an empty directory. */
  const typed = files[PATHS_FILE] ? Object.entries(jsonOf(files[PATHS_FILE])) : [];
  const added = [];
  for (const [path, name] of [...typed, ...names.map((it) => [`${FUNCTION_DIRECTORY}/${it}`, it])]) {
    let [node, known] = [python.FS.root, ''];
    for (const part of path.split('/').slice(1)) {
      if (!python.FS.isDir(node.mode)) break;
      known += `/${part}`;
      if (Object.hasOwn(node.contents, part)) {
        node = node.contents[part];
        continue;
      }
      if (name === null) python.FS.mkdirTree(path);
      else addLazyFile(python, python.FS.root, path, files[name].size, () => files[name].bytes());
      added.push(known);
      break;
    }
  }
  return added;
}

/** The files that the running shard has written. One arrives only if it is read again, and returned. */
class WrittenFiles {
  /** @type {Map<FileNode, boolean>} Whether each has been read since. */
  nodes = new Map();

  /** @param {Pyodide} python */
  constructor({ FS }) {
    this.FS = FS;
    const { open } = FS;
    FS.open = (/** @type {unknown[]} */ ...parameters) => {
      const stream = open.apply(FS, parameters);
      const { node, isWrite } = stream;
      if (isWrite && FS.isFile(node.mode) && node.usedBytes === 0) this.nodes.set(node, false);
      else if (!isWrite && this.nodes.has(node)) this.nodes.set(node, true);
      return stream;
    };
    // A database is opened for writing even if it is only read.
    for (const method of ['write', 'msync']) {
      const original = FS[method];
      FS[method] = (/** @type {{ node: FileNode }} */ stream, /** @type {unknown[]} */ ...rest) => {
        if (FS.isFile(stream.node?.mode)) this.nodes.set(stream.node, false);
        return original.call(FS, stream, ...rest);
      };
    }
  }

  clear() {
    if (this.nodes.size > 0) this.nodes.clear();
  }

  /** @param {Uint8Array} bytes which are part of the result */
  noteReturned(bytes) {
    for (const [node, isRead] of this.nodes) {
      const isSame = isRead && node.usedBytes === bytes.length && bytes.every((byte, at) => byte === (node.contents[at] & 0xff));
      if (isSame) this.nodes.delete(node);
    }
  }

  /**
   * Returns the paths of the files that still exist, and that the user may expect to get.
   * @param {string} answer the reply of a shard that has succeeded
   */
  lost(answer) {
    /** @type {string | undefined} */
    let json;
    const isReturned = (/** @type {FileNode} */ node) => {
      const bytes = new Uint8Array(node.contents?.subarray(0, node.usedBytes) ?? []);
      const text = JSON.stringify(new TextDecoder().decode(bytes).trim()).slice(1, -1);
      // Python escapes other characters than JavaScript.
      json ??= JSON.stringify(JSON.parse(answer.slice(answer.indexOf('\n') + 1)));
      return json.includes(text) || json.includes(btoa(Array.from(bytes, (it) => String.fromCharCode(it)).join('')));
    };
    const paths = [];
    for (const [node, isRead] of this.nodes) {
      const path = node.parent.contents?.[node.name] === node ? this.FS.getPath(node) : '';
      if (path !== '' && !NOT_OUTPUT.test(path) && !(isRead && isReturned(node))) paths.push(path);
    }
    return paths;
  }
}
