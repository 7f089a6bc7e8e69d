// @ts-check
// Stored bytes that are read in parts: wheels, bytecode and snapshots.

/** @typedef {{ bytes: () => Uint8Array, size: number, read: (from: number, to: number) => Uint8Array }} StoredFile */
/** @typedef {StoredFile & { hash: string }} JobFile */
/** @typedef {Record<string, JobFile>} JobFiles */

/** Each read of a Blob asks another process, so a file that is read this often is copied into memory. */
const READS_BEFORE_COPY = 32;

/** A restored interpreter reads little of its wheels, and a cold one most. */
class Source {
  reads = 0;
  /** @type {Uint8Array | undefined} */
  copy;

  /** @param {StoredFile | Uint8Array} file */
  constructor(file) {
    if (ArrayBuffer.isView(file)) this.copy = file;
    else this.file = file;
    this.size = ArrayBuffer.isView(file) ? file.length : file.size;
  }

  /** @type {(from: number, to: number) => Uint8Array} The result must not be changed. */
  read(from, to) {
    const { file } = this;
    if (this.copy === undefined && file !== undefined && (this.reads += 1) < READS_BEFORE_COPY) return file.read(from, Math.min(to, this.size));
    this.copy ??= /** @type {StoredFile} */ (file).bytes();
    return this.copy.subarray(from, to);
  }

  /** Frees the copy until the file is read often again. */
  release() {
    if (this.file !== undefined) [this.copy, this.reads] = [undefined, 0];
  }

  get memoryBytes() {
    return this.copy?.length ?? 0;
  }
}
