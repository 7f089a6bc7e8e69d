// @ts-check
// The state of one running program: its memory, descriptors and standard streams.

const MAX_STDOUT_BYTES = 256 * 2 ** 20;
const MAX_STDERR_BYTES = 512 * 2 ** 20;
const MAX_DESCRIPTORS = 65_536;
const MAX_PATH_BYTES = 4096;
const ROOT_FD = 3;

const STDOUT_FULL = `the program wrote more than ${MAX_STDOUT_BYTES / 2 ** 20} MiB to standard output; check it for an endless loop`;
const STDERR_FULL = `the program wrote more than ${MAX_STDERR_BYTES / 2 ** 20} MiB to standard error; check it for an endless loop`;
// Reused by every shard, because a small program would spend much of its time allocating it.
const stdoutBuffer = new Uint8Array(64 * 1024);
const utf8Encoder = new TextEncoder();
// In Safari 16 to 18, a decoder throws once it has decoded 2 GB in all, so none is kept.
const decodeStrictly = (/** @type {Uint8Array} */ bytes) => new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);

class Descriptor {
  position = 0;
  flags = 0;
  isPreopen = false;
  /** @type {[string, Inode][] | null} The entries when listing began, so that deleting one skips no other. */
  listing = null;

  /**
   * @param {Inode} node
   * @param {boolean} canRead
   * @param {boolean} canWrite
   */
  constructor(node, canRead, canWrite) {
    this.node = node;
    this.canRead = canRead;
    this.canWrite = canWrite;
    node.descriptors += 1;
  }
}

/**
 * The inputs of a program. Each is computed only if the program uses it.
 * @typedef {object} Invocation
 * @property {() => string[]} args
 * @property {() => string[]} env
 * @property {() => Uint8Array} stdin
 * @property {() => MemoryFileSystem} fileSystem
 * @property {boolean} resultIsFiles Whether standard output is only a log.
 *
 * @typedef {CheckpointHost & { console: Record<'log' | 'warn', (line: string) => void>, lack: (kind: string, name?: string) => void }} ProcessHost
 */

class WasiProcess {
  hasReadVariables = false;
  /** @type {WebAssembly.Memory | null} */
  memory = null;
  /** @type {unknown} The exit or error that ended the program, which may catch it as a foreign exception. */
  ending = undefined;
  /** @type {(Descriptor | undefined | null)[]} `null` stands for one that is created on first use. */
  descriptors = [null, null, null, null];
  /** @type {MemoryFileSystem | undefined} */
  #fileSystem;
  /** @type {Uint8Array} */
  #bytes = NO_BYTES;
  /** @type {DataView | undefined} */
  #view;
  #isShared = false;

  /**
   * @param {Invocation} invocation
   * @param {ProcessHost} host
   */
  constructor(invocation, host) {
    this.invocation = invocation;
    this.checkpoint = new CheckpointFile(host);
    const stdoutQuota = new Quota(MAX_STDOUT_BYTES, 'OutputTooLarge', STDOUT_FULL);
    this.stdout = invocation.resultIsFiles ? new LogFile(2, stdoutQuota, host.console.log) : new RegularFile(2, stdoutQuota);
    this.stderr = new LogFile(3, new Quota(MAX_STDERR_BYTES, 'OutputTooLarge', STDERR_FULL), host.console.warn);
    this.stdout.buffer = stdoutBuffer;
    // The streams outlive their descriptors.
    this.stdout.links = this.stderr.links = 1;
  }

  get fileSystem() {
    if (this.#fileSystem) return this.#fileSystem;
    const fileSystem = this.checkpoint.mount(this.invocation.fileSystem());
    fileSystem.lookups = new Lookups(fileSystem.root);
    return (this.#fileSystem = fileSystem);
  }

  /** Adds what the program has lacked to the shard's record. @param {ProcessHost['lack']} lack */
  reportMisses(lack) {
    // A program gets all variables at once, and looks through them itself.
    if (this.hasReadVariables) lack('variables', '*');
    this.#fileSystem?.lookups?.report(lack);
  }

  /**
   * Returns the files that the program created, changed or moved. Most programs never need a file system to be built.
   */
  outputs() {
    return this.#fileSystem?.outputs() ?? /** @type {Map<string, RegularFile>} */ (new Map());
  }

  /** Prints the lines that the rate limit has held back. */
  flushLogs() {
    if (this.stdout instanceof LogFile) this.stdout.flush();
    this.stderr.flush();
  }

  get bytes() {
    // Growing a memory detaches its buffer, unless it is shared.
    if (this.#bytes.length === 0 || this.#isShared) {
      const { buffer } = /** @type {WebAssembly.Memory} */ (this.memory);
      this.#bytes = new Uint8Array(buffer);
      this.#view = new DataView(buffer);
      this.#isShared = !(buffer instanceof ArrayBuffer);
    }
    return this.#bytes;
  }

  get view() {
    void this.bytes;
    return /** @type {DataView} */ (this.#view);
  }

  /**
   * Returns a range of the memory. Throws a RangeError, which ends the program like a trap, if it is out of bounds.
   * @type {(at: number, length: number) => Uint8Array}
   */
  slice(at, length) {
    return new Uint8Array(this.bytes.buffer, at, length);
  }

  /** @type {(at: number, value: number) => void} */
  put32(at, value) {
    this.view.setUint32(at, value, true);
  }

  /** @type {(at: number, value: number | bigint) => void} */
  put64(at, value) {
    this.view.setBigUint64(at, BigInt(value), true);
  }

  /** @type {(at: number, length: number) => string} */
  path(at, length) {
    if (length > MAX_PATH_BYTES) throw Errno.NAMETOOLONG;
    const bytes = this.slice(at, length).slice();
    if (bytes.includes(0)) throw Errno.INVAL;
    try {
      return decodeStrictly(bytes);
    } catch {
      throw Errno.ILSEQ;
    }
  }

  /** @param {number} fd */
  descriptor(fd) {
    const descriptor = this.descriptors[fd];
    if (descriptor === undefined) throw Errno.BADF;
    return descriptor ?? (this.descriptors[fd] = this.#inherited(fd));
  }

  /** @param {number} fd */
  #inherited(fd) {
    if (fd === ROOT_FD) return Object.assign(new Descriptor(this.fileSystem.root, false, false), { isPreopen: true });
    if (fd > 0) return new Descriptor(fd === 1 ? this.stdout : this.stderr, false, true);
    const input = this.invocation.stdin();
    const stdin = new RegularFile(1, this.stdout.quota);
    stdin.source = () => input;
    stdin.size = input.length;
    return new Descriptor(stdin, true, false);
  }

  /**
   * Returns the descriptor of a regular file or a device.
   * @param {number} fd
   * @param {'canRead' | 'canWrite'} [access]
   */
  file(fd, access) {
    const descriptor = this.descriptor(fd);
    if (descriptor.node.type === FileType.DIRECTORY || (access && !descriptor[access])) throw Errno.BADF;
    return /** @type {Descriptor & { node: RegularFile | Device }} */ (descriptor);
  }

  /** @param {number} fd */
  directory(fd) {
    const { node } = this.descriptor(fd);
    if (!(node instanceof Directory)) throw Errno.NOTDIR;
    return node;
  }

  /**
   * Opens a standard stream again. As with redirections in a shell, input restarts, and output continues in order.
   * @param {number} fd
   */
  reopen(fd) {
    const descriptor = this.descriptor(fd);
    if (fd === 0) return new Descriptor(descriptor.node, true, false);
    descriptor.node.descriptors += 1;
    return descriptor;
  }

  /** Returns the lowest descriptor number that is not in use. */
  freeDescriptor() {
    const free = this.descriptors.indexOf(undefined);
    if (free >= 0) return free;
    if (this.descriptors.length === MAX_DESCRIPTORS) throw Errno.MFILE;
    return this.descriptors.length;
  }

  /** @param {number} fd */
  close(fd) {
    const { node } = this.descriptor(fd);
    this.descriptors[fd] = undefined;
    node.descriptors -= 1;
    node.release();
  }
}
