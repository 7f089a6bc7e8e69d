// @ts-check
// Rolls Emscripten's file system back to an image, with its descriptors. A node is copied when it is first opened or
// changed, so neither an image nor a rollback costs anything for the files that no code uses.

class FileJournal {
  /** @type {Map<FileNode, FileNode>} Shallow copies of the image's nodes that may have changed. */
  copies = new Map();
  /** @type {Set<FileNode>} The image's nodes that were renamed or removed. */
  displaced = new Set();
  /** @type {Set<FileNode>} The nodes that are not in the image, as long as they exist. */
  added = new Set();
  /** @type {Set<FileNode>} The nodes that were created, written or renamed, as long as they exist. Its user may clear it. */
  changed = new Set();

  /** @param {Pyodide} python */
  constructor({ FS }) {
    const { MEMFS } = FS.filesystems;
    this.FS = FS;
    this.firstNewId = FS.nextInode;
    this.descriptors = FS.streams.map((/** @type {any} */ stream) => stream && { stream, shared: { ...stream.shared } });
    const { dir, file, link, chrdev } = MEMFS.ops_table;
    // Job code may add hooks of its own, as the Python client does. `FS` also has the working directory.
    const owners = [FS, MEMFS, dir.node, file.node, file.stream, link.node, chrdev.node];
    this.withoutHooks = owners.map(keepProperties);

    /** @type {(owner: any, name: string, notice: (...values: any[]) => unknown) => void} */
    const before = (owner, name, notice) => {
      const original = owner[name];
      owner[name] = (/** @type {unknown[]} */ ...values) => (notice(...values), original(...values));
    };
    // Opening a lazy file loads its content.
    before(FS, 'createStream', ({ node }) => node && this.copy(node));
    before(MEMFS, 'createNode', (parent) => parent && this.copy(parent));
    before(FS, 'hashAddNode', (node) => this.noteAddition(node));
    before(FS, 'hashRemoveNode', (node) => this.noteRemoval(node));
    for (const name of ['unlink', 'rmdir']) before(dir.node, name, (parent, entry) => this.keepEntry(parent.contents[entry]));
    before(dir.node, 'rename', (node, target) => (this.isOld(node) ? this.copyEntries(target) : this.copy(target)));
    for (const { node: operations } of [dir, file, link, chrdev]) {
      before(operations, 'setattr', (node, { size }) => {
        this.copy(node);
        if (size !== undefined) this.changed.add(node);
      });
    }
    for (const name of ['write', 'msync']) before(file.stream, name, ({ node }) => this.noteWrite(node));
    this.withHooks = owners.map(keepProperties);
  }

  /** @param {FileNode} node */
  isOld(node) {
    return node.id < this.firstNewId;
  }

  /** @type {(node: FileNode) => FileNode | undefined} */
  copy(node) {
    if (this.isOld(node) && !this.copies.has(node)) this.copies.set(node, { ...node });
    return this.copies.get(node);
  }

  /**
   * Leaves the image's entries of a directory, in their order, to its copy. New entries alone do not need that.
   * @param {FileNode} directory
   */
  copyEntries(directory) {
    const { contents } = directory;
    if (contents === undefined || this.copy(directory)?.contents !== contents) return;
    directory.contents = { ...contents };
    for (const [name, node] of Object.entries(contents)) if (!this.isOld(node)) delete contents[name];
  }

  /** @param {FileNode} node which is about to leave its directory */
  keepEntry(node) {
    if (this.isOld(node)) this.copyEntries(node.parent);
    else this.copy(node.parent);
  }

  /** @param {FileNode} node which is new, or has a new name */
  noteAddition(node) {
    if (!this.isOld(node)) this.added.add(node);
    this.changed.add(node);
  }

  /** @param {FileNode} node which is removed, or is about to get a new name */
  noteRemoval(node) {
    this.keepEntry(node);
    if (this.copy(node) !== undefined) this.displaced.add(node);
    this.added.delete(node);
    this.changed.delete(node);
  }

  /** @param {FileNode} node */
  noteWrite(node) {
    if (this.copy(node)?.contents === node.contents) node.contents = node.contents.slice();
    if (node.parent.contents?.[node.name] === node) this.changed.add(node);
  }

  rollBack() {
    const { FS, copies, displaced } = this;
    for (const undo of this.withHooks) undo();
    for (const node of [...this.added, ...displaced]) {
      FS.hashRemoveNode(node);
      if (!this.isOld(node) && node.parent.contents?.[node.name] === node) delete node.parent.contents[node.name];
    }
    for (const [node, copy] of copies) {
      for (const name of Object.keys(node)) if (!(name in copy)) delete node[name];
      // That is the link within the hash table.
      Object.assign(node, copy, { name_next: node.name_next });
    }
    for (const node of displaced) FS.hashAddNode(node);
    for (const nodes of [copies, displaced, this.changed]) nodes.clear();
    FS.streams = this.descriptors.map((/** @type {any} */ kept, /** @type {number} */ fd) => {
      if (kept) Object.assign(kept.stream.shared, kept.shared);
      return kept && Object.assign(kept.stream, { fd });
    });
  }

  /** Removes the hooks. It must directly follow `rollBack`. */
  close() {
    for (const undo of this.withoutHooks) undo();
  }
}
