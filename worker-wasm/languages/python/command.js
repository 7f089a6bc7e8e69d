// @ts-check
// The files and standard streams of a script that runs as a command (`docs/dev/COMMAND_LINES.md`). `command.py` runs it.

/**
 * @typedef {{ size: number, bytes: () => Uint8Array }} CommandFile
 * @typedef {{ directories: string[], modified: Record<string, number>, files: [string, CommandFile][] }} SharedPaths
 */

const COMMAND_FILE = '.cluster/command.json';
const PATHS_FILE = '.cluster/paths.json';
/** The interpreter's own directories. Libraries keep their caches in the home directory. */
const INTERPRETER_PATHS = new Set([SITE_PACKAGES.replace('/site-packages', ''), '/proc', '/.parked', '/home/pyodide', '/data/.cluster']);
const MAX_STREAM_BYTES = 256 << 20;
const MAX_LOOKUPS = 1000;

/**
 * Returns what every command line of a job finds; `undefined` if the job has no command lines.
 * @param {JobFiles} files
 * @returns {SharedPaths | undefined}
 */
function sharedPathsOf(files) {
  if (files[COMMAND_FILE] === undefined) return undefined;
  const read = (/** @type {string} */ name) => JSON.parse(new TextDecoder().decode(files[name].bytes()));
  const paths = Object.entries(read(PATHS_FILE));
  const { directories, modified } = read(COMMAND_FILE);
  return { directories, modified, files: paths.map(([path, name]) => [path, files[name]]) };
}

/** @type {(content: string | { $bytes: string } | { $file: string }, host: Host) => CommandFile} */
function commandFileOf(content, host) {
  if (typeof content !== 'string' && '$file' in content) return host.itemFiles()[content.$file];
  const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : Uint8Array.from(atob(content.$bytes), (it) => it.charCodeAt(0));
  return { size: bytes.length, bytes: () => bytes.slice() };
}

/**
 * Lists the files and directories that are not the interpreter's, parents first.
 * @type {(python: Pyodide, directory?: FileNode, path?: string, nodes?: Map<string, FileNode>) => Map<string, FileNode>}
 */
function scriptNodes(python, directory = python.FS.root, path = '', nodes = new Map()) {
  for (const [name, node] of Object.entries(directory.contents)) {
    const inner = `${path}/${name}`;
    if (INTERPRETER_PATHS.has(inner)) continue;
    nodes.set(inner, node);
    if (python.FS.isDir(node.mode)) scriptNodes(python, node, inner, nodes);
  }
  return nodes;
}

/**
 * Records the paths that code looks for in vain, and the directories that it lists, until `stop` is called.
 * @param {Pyodide} python
 */
function watchLookups({ FS }) {
  const operations = FS.filesystems.MEMFS.ops_table.dir.node;
  const { lookup, readdir } = operations;
  /** @type {Set<string>[]} */
  const [missed, listed] = [new Set(), new Set()];
  /** @type {(paths: Set<string>, directory: FileNode, name: string) => void} */
  const record = (paths, directory, name) => {
    const path = `${FS.getPath(directory).replace(/\/$/, '')}/${name}`;
    if (paths.size < MAX_LOOKUPS && !path.startsWith('/lib/')) paths.add(path);
  };
  // The file system calls `lookup` only for a name that it does not know.
  operations.lookup = (/** @type {FileNode} */ parent, /** @type {string} */ name) => {
    record(missed, parent, name);
    return lookup(parent, name);
  };
  operations.readdir = (/** @type {FileNode} */ directory) => {
    record(listed, directory, '');
    return readdir(directory);
  };
  return { missed, listed, stop: () => Object.assign(operations, { lookup, readdir }) };
}

/** A standard stream's content, as a writer for Pyodide. */
class KeptStream {
  buffer = new Uint8Array(1024);
  size = 0;
  isFull = false;

  write = (/** @type {Uint8Array} */ bytes) => {
    const size = this.size + bytes.length;
    this.isFull ||= size > MAX_STREAM_BYTES;
    if (this.isFull) throw new RangeError('the stream is full');
    if (size > this.buffer.length) {
      const larger = new Uint8Array(Math.min(2 * size, MAX_STREAM_BYTES));
      larger.set(this.buffer);
      this.buffer = larger;
    }
    this.buffer.set(bytes, this.size);
    this.size = size;
    return bytes.length;
  };
}

/**
 * Connects descriptors 0 to 2, so that the output of compiled libraries is kept too. Returns standard output and error.
 * @type {(python: Pyodide, input: Uint8Array) => KeptStream[]}
 */
function connectStreams(python, input) {
  const streams = [new KeptStream(), new KeptStream()];
  let position = 0;
  python.setStdin({
    read(/** @type {Uint8Array} */ buffer) {
      const part = input.subarray(position, position + buffer.length);
      buffer.set(part);
      position += part.length;
      return part.length;
    },
  });
  python.setStdout({ write: streams[0].write });
  python.setStderr({ write: streams[1].write });
  return streams;
}

/**
 * Runs a command line among its files, and removes them again. Returns the runtime's reply.
 * @param {Pyodide} python
 * @param {Host} host
 * @param {SharedPaths} shared
 * @param {string} item
 * @param {(argv: string) => string} run Runs the script with these arguments, as JSON.
 */
function runScriptCommand(python, host, shared, item, run) {
  const { FS } = python;
  const line = JSON.parse(item);
  const own = new Map(Object.entries(line.files).map(([path, content]) => [path, commandFileOf(content, host)]));
  const files = new Map([...shared.files, ...own]);
  const before = scriptNodes(python);
  for (const path of [...shared.directories, ...line.directories]) FS.mkdirTree(path);
  for (const [path, file] of files) addLazyFile(python, FS.root, path, file.size, () => file.bytes());
  const given = scriptNodes(python);
  // A write sets this time, and a script cannot reset it.
  for (const node of given.values()) node.ctime = 0;
  for (const path of files.keys()) Object.assign(given.get(path) ?? {}, { mtime: line.modified[path] ?? shared.modified[path] });
  const sizes = new Map([...given.values()].map((node) => [node, node.usedBytes]));
  const streams = connectStreams(python, own.get(line.stdin)?.bytes() ?? new Uint8Array(0));
  const { missed, listed, stop } = watchLookups(python);
  const answer = run(JSON.stringify(line.argv));
  stop();
  python._module._fflush(0);
  const after = scriptNodes(python);
  try {
    if (streams.some((it) => it.isFull)) {
      return `!${JSON.stringify([`OutputTooLarge: the script printed more than ${MAX_STREAM_BYTES >> 20} MiB; check it for an endless loop`, ''])}`;
    }
    if (answer[0] !== '=') return answer;
    const valueAt = answer.indexOf('\n') + 1;
    const { exit, searched } = JSON.parse(answer.slice(valueAt));
    const bytesOf = (/** @type {Uint8Array} */ bytes) => JSON.parse(host.bytesJson(bytes));
    const [stdout, stderr] = streams.map((it) => bytesOf(it.buffer.subarray(0, it.size)));
    const written = [...after].filter(([path, node]) =>
      FS.isFile(node.mode) && (given.get(path) !== node || node.ctime !== 0 || node.usedBytes !== sizes.get(node)));
    return answer.slice(0, valueAt) + JSON.stringify({
      exit,
      stdout,
      stderr,
      written: Object.fromEntries(written.map(([path]) => [path, bytesOf(FS.readFile(path))])),
      removed: [...own.keys()].filter((path) => !after.has(path)),
      missed: [...missed].filter((path) => !after.has(path)),
      // The import system lists each directory on `sys.path`.
      listed: [...listed].filter((path) => !searched.includes(path.slice(0, -1))),
    });
  } finally {
    for (const reset of ['setStdin', 'setStdout', 'setStderr']) python[reset]();
    for (const path of after.keys()) if (!before.has(path)) removeTree(python, path);
  }
}
