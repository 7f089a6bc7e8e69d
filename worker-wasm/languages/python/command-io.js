// @ts-check
// The files and standard streams of a script that runs as a command (`docs/dev/COMMAND_LINES.md`).

/**
 * @typedef {{ size: number, bytes: () => Uint8Array }} CommandFile
 * @typedef {{ directories: string[], modified: Record<string, number> }} Layout
 * @typedef {Layout & { cwd: string, env: Record<string, string>, okExit?: number[] }} CommandSettings
 */

const COMMAND_FILE = '.cluster/command.json';
const PATHS_FILE = '.cluster/paths.json';
/** The interpreter's own directories. Early imports keep their caches in its home directory. */
const INTERPRETER_PATHS = [SITE_PACKAGES.replace('/site-packages', ''), '/proc', '/.parked', '/home/pyodide', '/data/.cluster'];
const MAX_STREAM_BYTES = 256 << 20;

/** @type {(file: CommandFile) => any} */
const jsonOf = (file) => JSON.parse(new TextDecoder().decode(file.bytes()));

/** @type {(files: JobFiles) => CommandSettings | undefined} `undefined` if the job has no command lines. */
const commandSettings = (files) => files[COMMAND_FILE] && jsonOf(files[COMMAND_FILE]);

/** @type {(content: string | { $bytes: string } | { $file: string }, host: Host) => CommandFile} */
function commandFileOf(content, host) {
  if (typeof content !== 'string' && '$file' in content) return host.itemFiles()[content.$file];
  const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : Uint8Array.from(atob(content.$bytes), (it) => it.charCodeAt(0));
  return { size: bytes.length, bytes: () => bytes.slice() };
}

/**
 * @param {Pyodide} python
 * @param {Layout} layout
 * @param {[string, CommandFile][]} files by path. They replace existing ones.
 */
function mountCommandFiles(python, { directories, modified }, files) {
  const { FS } = python;
  for (const path of directories) FS.mkdirTree(path);
  for (const [path, file] of files) {
    removeTree(python, path);
    addLazyFile(python, FS.root, path, file.size, () => file.bytes());
    FS.lookupPath(path).node.mtime = modified[path];
  }
}

/**
 * Returns the paths of a script's files among some changed nodes, and below them.
 * @type {(python: Pyodide, changed: Set<FileNode>) => string[]}
 */
function writtenPaths({ FS }, changed) {
  /** @type {Map<string, FileNode>} */
  const nodes = new Map();
  for (const node of changed) {
    const path = FS.getPath(node);
    // A pipe is in no directory.
    if (node.parent.contents?.[node.name] === node && !nodes.has(path)) nodesBelow(node, path, nodes.set(path, node));
  }
  const isOfScript = (/** @type {string} */ path) => !path.startsWith('/~/.') && !INTERPRETER_PATHS.some((it) => `${path}/`.startsWith(`${it}/`));
  return [...nodes].filter(([path, node]) => FS.isFile(node.mode) && isOfScript(path)).map(([path]) => path);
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

/** Descriptors 0 to 2, so that the output of compiled libraries is kept too. */
class StandardStreams {
  /** @type {Uint8Array} What is left to read. */
  input = new Uint8Array(0);
  /** Standard output and error. */
  output = [new KeptStream(), new KeptStream()];

  /** @param {Pyodide} python */
  connect(python) {
    python.setStdin({
      read: (/** @type {Uint8Array} */ buffer) => {
        const part = this.input.subarray(0, buffer.length);
        buffer.set(part);
        this.input = this.input.subarray(part.length);
        return part.length;
      },
    });
    python.setStdout({ write: (/** @type {Uint8Array} */ bytes) => this.output[0].write(bytes) });
    python.setStderr({ write: (/** @type {Uint8Array} */ bytes) => this.output[1].write(bytes) });
  }

  /** @param {Uint8Array} input */
  reset(input = new Uint8Array(0)) {
    this.input = input;
    this.output = [new KeptStream(), new KeptStream()];
  }
}
