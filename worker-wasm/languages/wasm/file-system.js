// @ts-check
// The in-memory file system of one shard: files, directories, symbolic links and their limits.

const MIB = 2 ** 20;
const MAX_FILE_SYSTEM_BYTES = 512 * MIB;
const MAX_DIRECTORY_ENTRIES = 100_000;
const MAX_NAME_LENGTH = 255;
const MAX_SYMLINK_HOPS = 40;
// 2001-09-09 in nanoseconds, where the deterministic clock starts. Real times would differ between devices.
const FILE_TIME = 10n ** 18n;
const NO_BYTES = new Uint8Array(0);
const FileType = Object.freeze({ CHARACTER: 2, DIRECTORY: 3, REGULAR: 4, SYMLINK: 7 });

/** A limit that ends the shard. An error number would not stop a program that ignores failed writes. */
class Quota {
  used = 0;

  /**
   * @param {number} max
   * @param {string} name
   * @param {string} message
   */
  constructor(max, name, message) {
    this.max = max;
    this.name = name;
    this.message = message;
  }

  /** @param {number} amount Negative to release quota. */
  charge(amount) {
    if (this.used + amount > this.max) throw new ShardError(this.name, this.message);
    this.used += amount;
  }
}

class Inode {
  links = 0;
  descriptors = 0;
  size = 0;
  accessTime = FILE_TIME;
  modifyTime = FILE_TIME;

  /**
   * @param {number} type
   * @param {number} number
   */
  constructor(type, number) {
    this.type = type;
    this.number = number;
  }

  /** Called after a link or descriptor is gone. */
  release() {}
}

class RegularFile extends Inode {
  /** @type {Uint8Array} Its length is the capacity; bytes after `size` are undefined. */
  buffer = NO_BYTES;
  /** @type {(() => Uint8Array) | null} The content of an input until it is changed. Other shards read it too. */
  source = null;

  /**
   * @param {number} number
   * @param {Quota} quota
   */
  constructor(number, quota) {
    super(FileType.REGULAR, number);
    this.quota = quota;
  }

  content() {
    return this.source?.() ?? this.buffer.subarray(0, this.size);
  }

  /** @param {number} size */
  resize(size) {
    const shared = this.source !== null;
    this.quota.charge(shared ? size : size - this.size);
    if (shared || size > this.buffer.length || size < this.size / 2) {
      const capacity = size > this.size ? Math.max(size, Math.min(2 * this.size, this.quota.max), 1024) : size;
      const buffer = new Uint8Array(capacity);
      if (size > 0) buffer.set(this.content().subarray(0, size));
      this.buffer = buffer;
      this.source = null;
    } else if (size > this.size) {
      this.buffer.fill(0, this.size, size);
    }
    this.size = size;
  }

  /**
   * Writes `length` bytes that start at `from` in `memory`.
   * @param {number} position
   * @param {Uint8Array} memory
   * @param {number} from
   * @param {number} length
   */
  write(position, memory, from, length) {
    if (length === 0) return;
    const end = position + length;
    if (position === this.size && end <= this.buffer.length) {
      this.quota.charge(length);
      this.size = end;
    } else if (end > this.size || this.source !== null) {
      this.resize(Math.max(end, this.size));
    }
    // For a short line, creating a view takes longer than copying.
    if (length > 32) this.buffer.set(memory.subarray(from, from + length), position);
    else for (let i = 0; i < length; i += 1) this.buffer[position + i] = memory[from + i];
  }

  release() {
    if (this.links + this.descriptors === 0 && this.source === null) this.quota.charge(-this.size);
  }
}

class Directory extends Inode {
  /** @type {Map<string, Inode>} */
  #entries = new Map();
  /**
   * @type {{ prefix: string, load: () => void } | null} Job files that are added when the program first accesses the
   * directory.
   */
  unread = null;
  /** @type {Directory} The root is its own parent. */
  parent = this;

  /** @param {number} number */
  constructor(number) {
    super(FileType.DIRECTORY, number);
  }

  get entries() {
    const { unread } = this;
    this.unread = null;
    unread?.load();
    return this.#entries;
  }
}

class Symlink extends Inode {
  /**
   * @param {number} number
   * @param {string} target
   */
  constructor(number, target) {
    super(FileType.SYMLINK, number);
    this.target = new TextEncoder().encode(target);
    this.size = this.target.length;
  }
}

/**
 * @typedef {object} ResolvedPath
 * @property {Directory} parent
 * @property {string} name The last component; `.` if the path ends with `.` or `..`.
 * @property {Inode | undefined} node
 * @property {boolean} hasSlash Whether the path ends with a slash.
 * @property {Directory} [implied] `/dev` while it has no entry: it can be opened and examined, but its name is free.
 *
 * @typedef {{ size: number, bytes: () => Uint8Array, modifiedMs?: number }} InputFile
 * @typedef {Map<string, InputFile | InputTree>} InputTree
 */

class MemoryFileSystem {
  bytes = new Quota(
    MAX_FILE_SYSTEM_BYTES,
    'FileSystemFull',
    `the program's files exceed ${MAX_FILE_SYSTEM_BYTES / MIB} MiB; split the work into smaller items`,
  );
  entries = new Quota(
    MAX_DIRECTORY_ENTRIES,
    'FileSystemFull',
    `the program has more than ${MAX_DIRECTORY_ENTRIES} files and directories; split the work into smaller items`,
  );
  // The standard streams are 1 to 3.
  nextNumber = 4;
  root = new Directory(this.nextNumber++);
  /** @type {Map<string, RegularFile>} */
  inputs = new Map();
  /** @type {Lookups | null} If set, it records the names that were not found and the directories that were listed. */
  lookups = null;
  /** @type {Directory | undefined} */
  #impliedDev;
  /** @type {Map<string, Inode | undefined>} */
  #specialFiles = new Map();

  constructor() {
    this.root.links = 1;
  }

  /**
   * Resolves a name without a directory entry: `/dev`, or a file in it.
   * @type {(parent: Directory, name: string) => Inode | undefined}
   */
  #unlisted(parent, name) {
    const { root } = this;
    if (parent === root && name === DEVICE_DIRECTORY) {
      return (this.#impliedDev ??= Object.assign(new Directory(this.nextNumber++), { parent: root, links: 1 }));
    }
    const create = SPECIAL_FILES.get(name);
    if (create === undefined || parent !== (root.entries.get(DEVICE_DIRECTORY) ?? this.#impliedDev)) return undefined;
    if (!this.#specialFiles.has(name)) this.#specialFiles.set(name, create(this.nextNumber++));
    return this.#specialFiles.get(name);
  }

  /**
   * Looks up a path. Only its last component may be missing.
   * @param {Directory} base
   * @param {string} path
   * @param {boolean} follow Whether a symbolic link in the last component is followed.
   * @param {boolean} [isWanted] Whether the caller would use a file that is there, and not replace or remove it.
   * @returns {ResolvedPath}
   */
  resolve(base, path, follow, isWanted = false) {
    if (path === '') throw Errno.NOENT;
    if (path.startsWith('/')) throw Errno.PERM;
    const componentsOf = (/** @type {string} */ text) => text.split('/').filter(Boolean).reverse();
    const pending = componentsOf(path);
    let hasSlash = path.endsWith('/');
    let parent = base;
    let climbs = 0;
    for (let hops = 0; ; ) {
      const name = pending.pop();
      if (name === undefined) return { parent, name: '.', node: parent, hasSlash };
      if (name === '.') continue;
      if (name === '..') {
        // WASI confines a path to the directory that it is relative to.
        if (parent === base && base !== this.root) throw Errno.PERM;
        if (parent === this.root) climbs += 1;
        parent = parent.parent;
        continue;
      }
      if (name.length > MAX_NAME_LENGTH) throw Errno.NAMETOOLONG;
      const node = parent.entries.get(name) ?? this.#unlisted(parent, name);
      if (node === undefined) this.lookups?.miss(parent, pending.concat(name).reverse().join('/'), climbs, isWanted);
      const isLast = pending.length === 0;
      if (node instanceof Symlink && (follow || !isLast)) {
        if (++hops > MAX_SYMLINK_HOPS) throw Errno.LOOP;
        const target = new TextDecoder().decode(node.target);
        hasSlash ||= isLast && target.endsWith('/');
        pending.push(...componentsOf(target));
      } else if (isLast) {
        if (node instanceof Directory && node === this.#impliedDev) return { parent, name, node: undefined, hasSlash, implied: node };
        return { parent, name, node, hasSlash };
      } else if (node instanceof Directory) {
        parent = node;
      } else {
        throw node === undefined ? Errno.NOENT : Errno.NOTDIR;
      }
    }
  }

  /**
   * @template {Inode} T
   * @param {Directory} parent
   * @param {string} name A name that is not taken.
   * @param {T} node
   */
  link(parent, name, node) {
    if (parent.links === 0) throw Errno.NOENT;
    this.entries.charge(1);
    this.lookups?.create(parent, name, node);
    if (parent === this.#impliedDev) {
      this.#impliedDev = undefined;
      if (!this.root.entries.has(DEVICE_DIRECTORY)) this.root.entries.set(DEVICE_DIRECTORY, parent);
    }
    return this.#attach(parent, name, node);
  }

  /**
   * @template {Inode} T
   * @param {Directory} parent
   * @param {string} name
   * @param {T} node
   */
  #attach(parent, name, node) {
    parent.entries.set(name, node);
    node.links += 1;
    if (node instanceof Directory) node.parent = parent;
    return node;
  }

  /**
   * @param {Directory} parent
   * @param {string} name
   * @param {Inode} node
   */
  unlink(parent, name, node) {
    // A special file has no entry, and stays.
    if (!parent.entries.delete(name)) return;
    this.entries.charge(-1);
    node.links -= 1;
    node.release();
  }

  /** @type {(parent: Directory, name: string) => RegularFile} */
  createFile(parent, name) {
    return this.link(parent, name, new RegularFile(this.nextNumber++, this.bytes));
  }

  /** @type {(parent: Directory, name: string) => Directory} */
  createDirectory(parent, name) {
    return this.link(parent, name, new Directory(this.nextNumber++));
  }

  /**
   * Like `mkdir -p`. Returns `null` if a file is in the way.
   * @param {string[]} components
   */
  ensureDirectory(components) {
    let directory = this.root;
    for (const name of components) {
      const node = directory.entries.get(name) ?? this.createDirectory(directory, name);
      if (!(node instanceof Directory)) return null;
      directory = node;
    }
    return directory;
  }

  /**
   * Adds a file that is read on first use, and counts towards the limit only once it is changed. Returns false if the
   * path is taken.
   * @param {string} path Normalised, without a leading slash.
   * @param {InputFile} input
   */
  addInput(path, input) {
    const components = path.split('/');
    const name = /** @type {string} */ (components.pop());
    const parent = this.ensureDirectory(components);
    if (parent === null || parent.entries.has(name)) return false;
    this.mount(new Map([[name, input]]), parent, path.slice(0, -name.length));
    return true;
  }

  /**
   * Adds those inputs whose paths are free. Subdirectories are populated on first access.
   * @param {InputTree} tree
   * @param {Directory} directory
   * @param {string} prefix The path of `directory`, ending with a slash unless it is the root.
   */
  mount(tree, directory = this.root, prefix = '') {
    for (const [name, input] of tree) {
      const taken = directory.entries.get(name);
      if (input instanceof Map) {
        const inner = `${prefix}${name}/`;
        if (taken instanceof Directory) this.mount(input, taken, inner);
        if (taken !== undefined) continue;
        const child = this.#attach(directory, name, new Directory(this.nextNumber++));
        child.unread = { prefix: inner, load: () => this.mount(input, child, inner) };
      } else if (taken === undefined) {
        const file = this.#attach(directory, name, new RegularFile(this.nextNumber++, this.bytes));
        file.source = input.bytes;
        file.size = input.size;
        if (input.modifiedMs !== undefined) file.modifyTime = BigInt(input.modifiedMs) * 1_000_000n;
        this.inputs.set(prefix + name, file);
      }
    }
  }

  /** Returns the regular files that the program created, changed or moved, by path. */
  outputs() {
    /** @type {Map<string, RegularFile>} */
    const files = new Map();
    const pending = [{ prefix: '', directory: this.root }];
    for (const { prefix, directory } of pending) {
      if (directory.unread?.prefix === prefix) continue;
      for (const [name, node] of directory.entries) {
        const path = prefix + name;
        if (node instanceof Directory) pending.push({ prefix: `${path}/`, directory: node });
        if (node instanceof RegularFile && (node.source === null || this.inputs.get(path) !== node)) files.set(path, node);
      }
    }
    return files;
  }
}
