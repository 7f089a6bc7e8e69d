// @ts-check
// System calls on paths.

const FOLLOW_SYMLINKS = 1;
const OpenFlag = Object.freeze({ CREATE: 1, DIRECTORY: 2, EXCLUSIVE: 4, TRUNCATE: 8 });

/** @type {(process: WasiProcess, fd: number, at: number, length: number, lookup?: number, isWanted?: boolean) => ResolvedPath} */
function resolvePath(process, fd, at, length, lookup, isWanted) {
  const base = process.directory(fd);
  const path = process.path(at, length);
  // Calls without lookup flags act on a symbolic link itself.
  const follow = lookup !== undefined && ((lookup & FOLLOW_SYMLINKS) !== 0 || path.endsWith('/'));
  return process.fileSystem.resolve(base, path, follow, isWanted);
}

/** @param {ResolvedPath} path */
function existingNode({ node, hasSlash }) {
  if (node === undefined) throw Errno.NOENT;
  if (hasSlash && !(node instanceof Directory)) throw Errno.NOTDIR;
  return node;
}

/**
 * Like `existingNode`, but also finds the implied `/dev`. For calls that only read.
 * @param {ResolvedPath} path
 */
const visibleNode = (path) => path.node === undefined && path.implied !== undefined ? path.implied : existingNode(path);

/**
 * Checks that a link can be created at a path.
 * @param {ResolvedPath} path
 */
function vacantPath(path) {
  if (path.node !== undefined) throw Errno.EXIST;
  if (path.hasSlash) throw Errno.NOENT;
  return path;
}

/** @type {SystemCalls} */
const PATH_CALLS = {
  path_open(process, fd, lookup, at, length, how, rights, _inheritedRights, flags, fdAt) {
    const isExclusive = how & OpenFlag.CREATE && how & OpenFlag.EXCLUSIVE;
    const path = resolvePath(process, fd, at, length, isExclusive ? 0 : lookup, !isExclusive && !(how & OpenFlag.TRUNCATE));
    const opened = process.freeDescriptor();
    if (how & OpenFlag.CREATE) {
      if (how & OpenFlag.DIRECTORY) throw Errno.INVAL;
      if (path.node !== undefined && isExclusive) throw Errno.EXIST;
      if (path.hasSlash) throw Errno.ISDIR;
      path.node ??= process.fileSystem.createFile(path.parent, path.name);
    }
    const node = process.checkpoint.load(visibleNode(path));
    if (how & OpenFlag.DIRECTORY && !(node instanceof Directory || node instanceof Symlink)) throw Errno.NOTDIR;
    if (node instanceof StreamLink) {
      process.descriptors[opened] = process.reopen(node.fd);
      return process.put32(fdAt, opened);
    }
    const canWrite = (rights & WRITE_RIGHT) !== 0n;
    if (node instanceof Symlink) throw Errno.LOOP;
    if (node instanceof RegularFile || node instanceof Device) {
      if (how & OpenFlag.TRUNCATE) node.resize(0);
    } else if (canWrite || how & (OpenFlag.CREATE | OpenFlag.TRUNCATE)) {
      throw Errno.ISDIR;
    }
    const descriptor = new Descriptor(node, !canWrite || (rights & READ_RIGHT) !== 0n, canWrite);
    descriptor.flags = flags & 31;
    process.descriptors[opened] = descriptor;
    process.put32(fdAt, opened);
  },

  path_filestat_get(process, fd, lookup, at, length, statAt) {
    const node = process.checkpoint.load(visibleNode(resolvePath(process, fd, at, length, lookup, true)));
    putFileStat(process, node instanceof StreamLink ? process.descriptor(node.fd).node : node, statAt);
  },
  path_filestat_set_times(process, fd, lookup, at, length, accessTime, modifyTime, flags) {
    setFileTimes(existingNode(resolvePath(process, fd, at, length, lookup)), accessTime, modifyTime, flags);
  },

  path_create_directory(process, fd, at, length) {
    const { parent, name, node } = resolvePath(process, fd, at, length);
    if (node !== undefined) throw Errno.EXIST;
    process.fileSystem.createDirectory(parent, name);
  },
  path_remove_directory(process, fd, at, length) {
    const path = resolvePath(process, fd, at, length);
    const node = existingNode(path);
    if (!(node instanceof Directory)) throw Errno.NOTDIR;
    if (path.name === '.') throw Errno.INVAL;
    if (node.entries.size > 0) throw Errno.NOTEMPTY;
    process.fileSystem.unlink(path.parent, path.name, node);
  },
  path_unlink_file(process, fd, at, length) {
    const path = resolvePath(process, fd, at, length);
    const node = existingNode(path);
    if (node instanceof Directory) throw Errno.ISDIR;
    process.fileSystem.unlink(path.parent, path.name, node);
  },

  path_rename(process, fromFd, fromAt, fromLength, toFd, toAt, toLength) {
    const from = resolvePath(process, fromFd, fromAt, fromLength);
    const to = resolvePath(process, toFd, toAt, toLength);
    const { fileSystem } = process;
    const node = existingNode(from);
    if (from.name === '.' || to.name === '.') throw Errno.INVAL;
    if (to.node === node) return;
    if (node instanceof Directory) {
      for (let above = to.parent; above !== fileSystem.root; above = above.parent) if (above === node) throw Errno.INVAL;
      if (to.node instanceof Directory && to.node.entries.size > 0) throw Errno.NOTEMPTY;
      if (to.node !== undefined && !(to.node instanceof Directory)) throw Errno.NOTDIR;
    } else if (to.node instanceof Directory) {
      throw Errno.ISDIR;
    } else if (to.hasSlash) {
      throw Errno.NOTDIR;
    }
    if (to.node !== undefined) fileSystem.unlink(to.parent, to.name, to.node);
    fileSystem.link(to.parent, to.name, node);
    fileSystem.unlink(from.parent, from.name, node);
    if (to.parent === fileSystem.root && to.name === CHECKPOINT_NAME && node instanceof RegularFile) {
      process.flushLogs();
      process.checkpoint.save(node);
    }
  },

  path_link(process, fromFd, lookup, fromAt, fromLength, toFd, toAt, toLength) {
    const node = existingNode(resolvePath(process, fromFd, fromAt, fromLength, lookup));
    const { parent, name } = vacantPath(resolvePath(process, toFd, toAt, toLength));
    if (node instanceof Directory) throw Errno.PERM;
    process.fileSystem.link(parent, name, node);
  },
  path_symlink(process, targetAt, targetLength, fd, at, length) {
    const target = process.path(targetAt, targetLength);
    if (target === '') throw Errno.NOENT;
    if (target.startsWith('/')) throw Errno.PERM;
    const { parent, name } = vacantPath(resolvePath(process, fd, at, length));
    const { fileSystem } = process;
    fileSystem.link(parent, name, new Symlink(fileSystem.nextNumber++, target));
  },
  path_readlink(process, fd, at, length, bufferAt, bufferLength, usedAt) {
    const node = visibleNode(resolvePath(process, fd, at, length));
    if (!(node instanceof Symlink)) throw Errno.INVAL;
    const part = node.target.subarray(0, bufferLength);
    process.bytes.set(part, bufferAt);
    process.put32(usedAt, part.length);
  },
};
