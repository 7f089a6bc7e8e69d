// @ts-check
// System calls on file descriptors.

const APPEND_FLAG = 1;
const READ_RIGHT = 1n << 1n;
const WRITE_RIGHT = 1n << 6n;
const ALL_RIGHTS = (1n << 30n) - 1n;
// All rights except those for reading, seeking, writing and resizing.
const DIRECTORY_RIGHTS = [1n, 2n, 5n, 6n, 8n, 19n, 22n].reduce((rights, bit) => rights & ~(1n << bit), ALL_RIGHTS);
const DIRENT_BYTES = 24;

/**
 * Converts a 64-bit parameter to a file position or size.
 * @param {bigint} value
 */
function fileOffset(value) {
  if (value < 0n) throw Errno.INVAL;
  return Number(value);
}

/**
 * Reads into a list of buffers, and returns the number of bytes.
 * @type {(process: WasiProcess, file: RegularFile | Device, position: number, list: number, count: number) => number}
 */
function readVector(process, file, position, list, count) {
  const { view, bytes } = process;
  let total = 0;
  if (file instanceof Device) {
    for (let at = list; file.fill !== null && at < list + 8 * count; at += 8) {
      const part = process.slice(view.getUint32(at, true), view.getUint32(at + 4, true));
      file.fill(part);
      total += part.length;
    }
    return total;
  }
  const content = file.content();
  for (let at = list; at < list + 8 * count; at += 8) {
    const part = content.subarray(position + total, position + total + view.getUint32(at + 4, true));
    if (part.length > 0) bytes.set(part, view.getUint32(at, true));
    total += part.length;
  }
  return total;
}

/** @type {typeof readVector} */
function writeVector(process, file, position, list, count) {
  const { view, bytes } = process;
  let total = 0;
  for (let at = list; at < list + 8 * count; at += 8) {
    const from = view.getUint32(at, true);
    const length = view.getUint32(at + 4, true);
    if (from + length > bytes.length) throw new RangeError('the program wrote from outside its memory');
    file.write(position + total, bytes, from, length);
    total += length;
  }
  return total;
}

/** @type {(process: WasiProcess, node: Inode, at: number) => void} */
function putFileStat(process, node, at) {
  const fields = [0, node.number, node.type, node.links, node.size, node.accessTime, node.modifyTime, node.modifyTime];
  fields.forEach((value, i) => process.put64(at + 8 * i, value));
}

/** @type {(node: Inode, accessTime: bigint, modifyTime: bigint, flags: number) => void} */
function setFileTimes(node, accessTime, modifyTime, flags) {
  // Each time has two flag bits: use the given time, or use the current time.
  const [access, modify] = [flags & 3, (flags >> 2) & 3];
  if (access === 3 || modify === 3) throw Errno.INVAL;
  const now = () => BigInt(Date.now()) * 1_000_000n;
  if (access > 0) node.accessTime = access === 1 ? accessTime : now();
  if (modify > 0) node.modifyTime = modify === 1 ? modifyTime : now();
}

/** @type {SystemCalls} */
const DESCRIPTOR_CALLS = {
  fd_read(process, fd, list, count, totalAt) {
    const file = process.file(fd, 'canRead');
    const total = readVector(process, file.node, file.position, list, count);
    file.position += total;
    process.put32(totalAt, total);
  },
  fd_write(process, fd, list, count, totalAt) {
    const file = process.file(fd, 'canWrite');
    if (file.flags & APPEND_FLAG) file.position = file.node.size;
    const total = writeVector(process, file.node, file.position, list, count);
    file.position += total;
    process.put32(totalAt, total);
  },
  fd_pread(process, fd, list, count, offset, totalAt) {
    process.put32(totalAt, readVector(process, process.file(fd, 'canRead').node, fileOffset(offset), list, count));
  },
  fd_pwrite(process, fd, list, count, offset, totalAt) {
    process.put32(totalAt, writeVector(process, process.file(fd, 'canWrite').node, fileOffset(offset), list, count));
  },

  fd_seek(process, fd, offset, whence, at) {
    const file = process.file(fd);
    const position = Number(offset) + [0, file.position, file.node.size][whence];
    if (!(position >= 0 && position <= Number.MAX_SAFE_INTEGER)) throw Errno.INVAL;
    file.position = position;
    process.put64(at, position);
  },
  fd_tell: (process, fd, at) => process.put64(at, process.file(fd).position),

  fd_allocate(process, fd, offset, length) {
    const { node } = process.file(fd, 'canWrite');
    node.resize(Math.max(node.size, fileOffset(offset) + fileOffset(length)));
  },
  fd_filestat_set_size: (process, fd, size) => process.file(fd, 'canWrite').node.resize(fileOffset(size)),
  fd_filestat_set_times(process, fd, accessTime, modifyTime, flags) {
    setFileTimes(process.descriptor(fd).node, accessTime, modifyTime, flags);
  },
  fd_filestat_get: (process, fd, at) => putFileStat(process, process.descriptor(fd).node, at),

  fd_fdstat_get(process, fd, at) {
    const { node, flags, canRead, canWrite } = process.descriptor(fd);
    const denied = (canRead ? 0n : READ_RIGHT) | (canWrite ? 0n : WRITE_RIGHT);
    process.put64(at, node.type | (flags << 16));
    process.put64(at + 8, node instanceof Directory ? DIRECTORY_RIGHTS : ALL_RIGHTS & ~denied);
    process.put64(at + 16, ALL_RIGHTS);
  },
  fd_fdstat_set_flags(process, fd, flags) {
    process.descriptor(fd).flags = flags & 31;
  },
  // As in wasmtime, rights only select reading and writing when a file is opened.
  fd_fdstat_set_rights(process, fd) {
    process.descriptor(fd);
    throw Errno.NOTSUP;
  },

  fd_advise: (process, fd) => void process.file(fd),
  fd_sync: (process, fd) => void process.descriptor(fd),
  fd_datasync: (process, fd) => void process.descriptor(fd),
  fd_close: (process, fd) => process.close(fd),
  fd_renumber(process, from, to) {
    const descriptor = process.descriptor(from);
    if (from === to) return;
    process.close(to);
    process.descriptors[to] = descriptor;
    process.descriptors[from] = undefined;
  },

  fd_prestat_get(process, fd, at) {
    if (!isPreopen(process, fd)) throw Errno.BADF;
    process.put32(at, 0);
    process.put32(at + 4, '/'.length);
  },
  fd_prestat_dir_name(process, fd, at, length) {
    if (!isPreopen(process, fd)) throw Errno.BADF;
    if (length === 0) throw Errno.NAMETOOLONG;
    process.view.setUint8(at, '/'.charCodeAt(0));
  },

  // A buffer that is filled to its end, if need be with part of an entry, tells the program that there is more.
  fd_readdir(process, fd, at, length, cookie, usedAt) {
    const directory = process.directory(fd);
    const descriptor = process.descriptor(fd);
    if (cookie === 0n || descriptor.listing === null) {
      process.fileSystem.lookups?.listed.add(directory);
      descriptor.listing = [['.', directory], ['..', directory.parent], ...directory.entries];
    }
    let used = 0;
    for (let i = fileOffset(cookie); i < descriptor.listing.length && used < length; i += 1) {
      const [name, node] = descriptor.listing[i];
      const entry = utf8Encoder.encode('\0'.repeat(DIRENT_BYTES) + name);
      const header = new DataView(entry.buffer);
      header.setUint32(0, i + 1, true);
      header.setUint32(8, node.number, true);
      header.setUint32(16, entry.length - DIRENT_BYTES, true);
      header.setUint8(20, node.type);
      const part = entry.subarray(0, length - used);
      process.bytes.set(part, at + used);
      used += part.length;
    }
    process.put32(usedAt, used);
  },
};

/**
 * Does not build the file system, because most programs query their preopens at start-up.
 * @type {(process: WasiProcess, fd: number) => boolean}
 */
function isPreopen(process, fd) {
  const descriptor = process.descriptors[fd];
  return descriptor === null ? fd === ROOT_FD : descriptor?.isPreopen === true;
}
