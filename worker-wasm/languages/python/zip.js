// @ts-check
// A reader for ZIP archives that inflates single members on demand.

/** @typedef {{ path: string, size: number, read: (python: Pyodide) => Uint8Array }} ZipMember */

const ZIP_END = 0x06054b50;
const ZIP_ENTRY = 0x02014b50;
const ZIP_STORED = 0;
const ZIP_DEFLATED = 8;
/** The record at the end of an archive, with the longest comment. */
const ZIP_MAX_END_BYTES = 22 + 0xffff;

/** @param {Uint8Array} bytes */
function littleEndian(bytes) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return { u16: (/** @type {number} */ at) => view.getUint16(at, true), u32: (/** @type {number} */ at) => view.getUint32(at, true) };
}

/**
 * Returns an archive's bytes from its central directory on.
 * @param {Source} archive
 */
function zipDirectory(archive) {
  const tail = archive.read(Math.max(0, archive.size - ZIP_MAX_END_BYTES), archive.size);
  const { u32 } = littleEndian(tail);
  let end = tail.length - 22;
  while (end >= 0 && u32(end) !== ZIP_END) end -= 1;
  if (end < 0) throw new Error('the wheel is not a ZIP archive');
  return archive.read(u32(end + 16), archive.size);
}

/**
 * Lists the files of an archive.
 * @param {Source} archive
 * @returns {ZipMember[]}
 */
function zipMembers(archive) {
  const directory = zipDirectory(archive);
  const { u16, u32 } = littleEndian(directory);
  const decoder = new TextDecoder();
  const members = [];
  for (let at = 0; u32(at) === ZIP_ENTRY; at += 46 + u16(at + 28) + u16(at + 30) + u16(at + 32)) {
    const extras = at + 46 + u16(at + 28);
    const path = decoder.decode(directory.subarray(at + 46, extras));
    if (path.endsWith('/')) continue;
    const method = u16(at + 10);
    if (method !== ZIP_STORED && method !== ZIP_DEFLATED) {
      throw new Error(`${path} uses ZIP compression method ${method}: rebuild the wheel with deflate`);
    }
    // ZIP64 moves these fields, in this order, to the extra field with the ID 1.
    let wide = extras;
    while (wide < extras + u16(at + 30) && u16(wide) !== 1) wide += 4 + u16(wide + 2);
    wide -= 4;
    const [size, packedSize, header] = [24, 20, 42].map((field) => u32(u32(at + field) === 0xffffffff ? (wide += 8) : at + field));
    const read = (/** @type {Pyodide} */ python) => {
      const lengths = littleEndian(archive.read(header + 26, header + 30));
      const start = header + 30 + lengths.u16(0) + lengths.u16(2);
      const packed = archive.read(start, start + packedSize);
      return method === ZIP_STORED ? packed.slice() : inflate(python, packed, size);
    };
    members.push({ path, size, read });
  }
  return members;
}

/**
 * Inflates with the interpreter's zlib, because the browser's decompressor is asynchronous.
 * @param {Pyodide} python
 * @param {Uint8Array} packed
 * @param {number} size
 * @returns {Uint8Array}
 */
function inflate({ _module: wasm, FS, ERRNO_CODES }, packed, size) {
  const STREAM_BYTES = 56;
  const [RAW_DEFLATE, FINISH, STREAM_END] = [-15, 4, 1];
  const total = STREAM_BYTES + packed.length + size;
  const stream = total < 2 ** 31 ? wasm._malloc(total) >>> 0 : 0;
  if (stream === 0) throw new FS.ErrnoError(ERRNO_CODES.ENOMEM);
  const input = stream + STREAM_BYTES;
  const output = input + packed.length;
  try {
    wasm.HEAPU8.fill(0, stream, input).set(packed, input);
    // z_stream: next_in, avail_in, total_in, next_out, avail_out, total_out.
    wasm.HEAPU32.set([input, packed.length, 0, output, size], stream / 4);
    wasm._inflateInit2_(stream, RAW_DEFLATE, wasm._zlibVersion(), STREAM_BYTES);
    const isWhole = wasm._inflate(stream, FINISH) === STREAM_END && wasm.HEAPU32[stream / 4 + 5] === size;
    wasm._inflateEnd(stream);
    if (!isWhole) throw new FS.ErrnoError(ERRNO_CODES.EIO);
    return wasm.HEAPU8.slice(output, output + size);
  } finally {
    wasm._free(stream);
  }
}
