// @ts-check
// Shared mappings of files, which behave as an operating system's do.
//
// Emscripten maps a copy, and writes it back only through the descriptor that was mapped, which NumPy closes at once.
// Here a mapping stays in step with the file and with its other mappings, whatever happens to that descriptor.

/** @typedef {{ node: FileNode, address: number, position: number, length: number, isWritable: boolean }} Mapping */

const PROT_WRITE = 2;
const MAP_PRIVATE = 2;

class MappedFiles {
  /** @type {Map<number, Mapping>} By address. Apart from its own unsaved changes, each has the content of its file. */
  mappings = new Map();

  /**
   * The hooks end when an earlier image is restored.
   * @param {Pyodide} python
   */
  constructor({ FS, _module: module }) {
    this.module = module;
    const { node: nodeOperations, stream: operations } = FS.filesystems.MEMFS.ops_table.file;
    const { mmap, read, write } = operations;
    const { setattr } = nodeOperations;
    this.operations = operations;
    /** @type {(stream: any, length: number, position: number, protection: number, flags: number) => unknown} */
    operations.mmap = (stream, length, position, protection, flags) => {
      const { node } = stream;
      this.save(node, position, length);
      const mapped = mmap(stream, length, position, protection, flags);
      const address = mapped.ptr >>> 0;
      if (!(flags & MAP_PRIVATE)) this.mappings.set(address, { node, address, position, length, isWritable: (protection & PROT_WRITE) !== 0 });
      return mapped;
    };
    /** @type {(stream: any, buffer: Int8Array, offset: number, length: number, position: number) => number} */
    operations.read = (stream, buffer, offset, length, position) => {
      this.save(stream.node, position, length);
      return read(stream, buffer, offset, length, position);
    };
    /** @type {(stream: any, buffer: Int8Array, offset: number, length: number, position: number, canOwn?: boolean) => number} */
    operations.write = (stream, buffer, offset, length, position, canOwn) => {
      const written = write(stream, buffer, offset, length, position, canOwn);
      for (const { mapped, stored } of this.overlaps(stream.node, position, written)) mapped.set(stored);
      return written;
    };
    nodeOperations.setattr = (/** @type {FileNode} */ node, /** @type {{ size?: number }} */ attributes) => {
      const { size = Infinity } = attributes;
      for (const { mapped } of this.overlaps(node, size, Infinity)) mapped.fill(0);
      setattr(node, attributes);
    };
    // `linking.mjs` calls this for `msync` and `munmap`.
    FS.saveMapping = (/** @type {number} */ address, /** @type {boolean} */ isLast) => {
      const mapping = this.mappings.get(address);
      if (mapping !== undefined) this.save(mapping.node, mapping.position, mapping.length);
      if (isLast) this.mappings.delete(address);
      return mapping !== undefined;
    };
  }

  /**
   * Yields the parts of mappings that show a range of a file, each with the file's own bytes.
   * @param {FileNode} node
   * @param {number} position
   * @param {number} length
   */
  *overlaps(node, position, length) {
    for (const mapping of this.mappings.values()) {
      const from = Math.max(position, mapping.position);
      const to = Math.min(position + length, mapping.position + mapping.length, node.usedBytes);
      if (mapping.node !== node || from >= to) continue;
      /** @type {Uint8Array} */
      const mapped = this.module.HEAPU8.subarray(mapping.address + from - mapping.position, mapping.address + to - mapping.position);
      const stored = new Uint8Array(node.contents.buffer, node.contents.byteOffset + from, to - from);
      yield { from, mapped, stored, isWritable: mapping.isWritable };
    }
  }

  /**
   * Writes what mappings have changed in a range of a file.
   * @type {(node: FileNode, position: number, length: number) => void}
   */
  save(node, position, length) {
    for (const { from, mapped, stored, isWritable } of this.overlaps(node, position, length)) {
      if (!isWritable) continue;
      // Other mappings may have unsaved changes where this one has none.
      const hasRivals = [...this.overlaps(node, from, mapped.length)].filter((it) => it.isWritable).length > 1;
      for (let start = 0; start < mapped.length; start += 1) {
        if (mapped[start] === stored[start]) continue;
        let end = hasRivals ? start : mapped.length;
        while (end < mapped.length && mapped[end] !== stored[end]) end += 1;
        this.operations.write({ node }, mapped, start, end - start, from + start);
        start = end;
      }
    }
  }

  /** Saves and forgets all mappings, as the end of a process does. */
  close() {
    for (const { node, position, length } of this.mappings.values()) this.save(node, position, length);
    this.mappings.clear();
  }
}
