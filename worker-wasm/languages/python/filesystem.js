// @ts-check
// Helpers for Emscripten's in-memory file system.

/** @typedef {any} Pyodide The object that `loadPyodide` returns. */
/** @typedef {any} FileNode A file or directory of the in-memory file system. */

const FILE_MODE = 0o100666;
const DIRECTORY_MODE = 0o40777;

/**
 * Creates or replaces a file whose content is produced when it is first opened. Most files of a wheel never are.
 * @param {Pyodide} python
 * @param {FileNode} root
 * @param {string} path relative to `root`
 * @param {number} size reported until then
 * @param {() => Uint8Array} read
 */
function addLazyFile({ FS }, root, path, size, read) {
  const { MEMFS } = FS.filesystems;
  const names = path.split('/').filter((name) => name !== '' && name !== '.' && name !== '..');
  let node = root;
  for (const [depth, name] of names.entries()) {
    const mode = depth === names.length - 1 ? FILE_MODE : DIRECTORY_MODE;
    node = Object.hasOwn(node.contents, name) ? node.contents[name] : MEMFS.createNode(node, name, mode, 0);
    if (FS.isDir(node.mode) !== FS.isDir(mode)) throw new Error(`${path}: '${name}' is both a file and a directory`);
  }
  if (node === root) return;
  const operations = MEMFS.ops_table.file.stream;
  node.usedBytes = size;
  node.stream_ops = {
    /** @param {{ stream_ops: unknown }} stream */
    open(stream) {
      // Opening for writing has already truncated it.
      if (node.usedBytes > 0) node.usedBytes = (node.contents = read()).length;
      stream.stream_ops = node.stream_ops = operations;
    },
  };
}

/**
 * Deletes a file or directory, if it exists.
 * @param {Pyodide} python
 * @param {string} path
 */
function removeTree(python, path) {
  const { FS } = python;
  const { exists, object } = FS.analyzePath(path, true);
  if (!exists) return;
  if (FS.isDir(object.mode)) {
    for (const name of Object.keys(object.contents)) removeTree(python, `${path}/${name}`);
    FS.destroyNode(object);
    delete object.parent.contents[object.name];
  } else {
    FS.unlink(path);
  }
}

/**
 * Returns the memory that the files below `node` occupy, in bytes.
 * @param {FileNode} node
 * @returns {number}
 */
function bytesBelow({ contents }) {
  if (ArrayBuffer.isView(contents)) return contents.byteLength;
  let bytes = 0;
  for (const name in contents) bytes += bytesBelow(contents[name]);
  return bytes;
}

/**
 * @param {Pyodide} python
 * @param {string} path
 * @returns {FileNode}
 */
function directoryAt({ FS }, path) {
  FS.mkdirTree(path);
  return FS.lookupPath(path).node;
}

/**
 * Lists the files and directories below `directory`, parents first.
 * @param {FileNode} directory
 * @param {string} path of `directory`
 * @param {Map<string, FileNode>} nodes
 */
function nodesBelow({ contents }, path = '', nodes = new Map()) {
  if (ArrayBuffer.isView(contents)) return nodes;
  for (const name in contents) nodesBelow(contents[name], `${path}/${name}`, nodes.set(`${path}/${name}`, contents[name]));
  return nodes;
}

/**
 * Calls `notice` whenever code looks for an entry of a directory that does not exist. Returns a function that ends this.
 * @param {FileNode} directory
 * @param {(name: string) => void} notice
 */
function watchMissingEntries(directory, notice) {
  const operations = directory.node_ops;
  directory.node_ops = {
    ...operations,
    /** @type {(parent: FileNode, name: string) => FileNode} */
    lookup(parent, name) {
      notice(name);
      return operations.lookup(parent, name);
    },
  };
  return () => void (directory.node_ops = operations);
}
