// @ts-check
// The format of a snapshot: parts of bytes, a header in JSON that refers to them, and the header's length and checksum
// as two 32-bit numbers. The header comes last, so that the parts can be written one by one.

/** @typedef {[from: number, to: number, checksum: number]} SnapshotPart */

/**
 * Detects accidental damage only. The code of a snapshot's own wheels can write any file, with its checksums.
 * @param {Uint8Array} bytes at a multiple of four in their buffer
 */
function checksumOf(bytes) {
  const words = new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length >>> 2);
  let sum = bytes.length;
  for (let at = 0; at < words.length; at += 1) sum = Math.imul(((sum << 13) | (sum >>> 19)) ^ words[at], 0x2c1b3c6d);
  return bytes.subarray(4 * words.length).reduce((all, byte) => Math.imul(all ^ byte, 0x297a2d39), sum);
}

class SnapshotWriter {
  size = 0;

  /** @param {(part: Uint8Array) => void} write copies the bytes */
  constructor(write) {
    this.write = write;
  }

  /** @type {(bytes: Uint8Array) => SnapshotPart} */
  add(bytes) {
    this.write(bytes);
    return [this.size, (this.size += bytes.length), checksumOf(bytes.byteOffset % 4 === 0 ? bytes : bytes.slice())];
  }

  /** @param {SnapshotHeader} header */
  end(header) {
    const [from, to, checksum] = this.add(new TextEncoder().encode(JSON.stringify(header)));
    this.write(new Uint8Array(Int32Array.of(to - from, checksum).buffer));
  }
}

class SnapshotReader {
  /**
   * Throws if the header is damaged.
   * @param {StoredFile} file
   */
  constructor(file) {
    this.file = file;
    const end = file.size - 8;
    const [length, checksum] = new Int32Array(this.file.read(end, file.size).buffer);
    /** @type {SnapshotHeader} */
    this.header = JSON.parse(new TextDecoder().decode(this.read([end - length, end, checksum])));
  }

  /** @param {SnapshotPart} part */
  read([from, to, checksum]) {
    const bytes = this.file.read(from, to);
    if (checksumOf(bytes) !== checksum) throw new Error('the snapshot is damaged');
    return bytes;
  }
}
