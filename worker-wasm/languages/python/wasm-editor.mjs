// @ts-check
// Reads a WebAssembly module, and adds to it. The build uses it to change Pyodide's module.

export const TYPES = { I32: 0x7f, I64: 0x7e, FUNCREF: 0x70, VOID: 0x40 };
export const OPCODES = {
  LOOP: 0x03, IF: 0x04, ELSE: 0x05, END: 0x0b, BR: 0x0c, RETURN: 0x0f, CALL: 0x10, CALL_INDIRECT: 0x11, DROP: 0x1a,
  LOCAL_GET: 0x20, LOCAL_SET: 0x21, LOCAL_TEE: 0x22, GLOBAL_GET: 0x23, GLOBAL_SET: 0x24,
  I32_LOAD: 0x28, I64_LOAD: 0x29, I32_LOAD8_U: 0x2d, I32_STORE: 0x36, I32_CONST: 0x41, I64_CONST: 0x42,
  I32_EQZ: 0x45, I32_EQ: 0x46, I32_LT_U: 0x49, I32_GT_S: 0x4a, I32_GT_U: 0x4b,
  I32_ADD: 0x6a, I32_SUB: 0x6b, I32_AND: 0x71, I32_SHL: 0x74, I64_ADD: 0x7c, I64_XOR: 0x85,
};

const [TYPE, FUNCTION, TABLE, GLOBAL, EXPORT, CODE] = [1, 3, 4, 6, 7, 10];
const { I32, FUNCREF } = TYPES;
const { END, I32_CONST } = OPCODES;

/** LEB128 of a number that is not negative, valid as signed and as unsigned. @returns {number[]} */
export const leb = (/** @type {number} */ value) => (value < 64 ? [value] : [(value & 127) | 128, ...leb(value >>> 7)]);
const sized = (/** @type {Uint8Array | number[]} */ bytes) => Buffer.concat([Buffer.from(leb(bytes.length)), Buffer.from(bytes)]);
/** @type {<T>(count: number, make: (index: number) => T[]) => T[]} */
export const repeat = (count, make) => Array.from({ length: count }, (_, index) => make(index)).flat();

export class Reader {
  at = 0;

  /** @param {Buffer} bytes */
  constructor(bytes) {
    this.bytes = bytes;
  }

  number() {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.bytes[this.at++];
      value += (byte & 127) * 2 ** shift;
      if (byte < 128) return value;
    }
  }

  sized() {
    const length = this.number();
    return this.bytes.subarray(this.at, (this.at += length));
  }

  /** @template T @param {(reader: Reader) => T} read */
  list(read) {
    return Array.from({ length: this.number() }, () => read(this));
  }
}

/** A module that can gain types, functions, tables, globals and exports. Existing ones keep their indices. */
export class Editor {
  /** @type {Map<number, Buffer>} */
  sections = new Map();

  /** @param {Buffer<ArrayBuffer>} binary */
  constructor(binary) {
    this.header = binary.subarray(0, 8);
    const reader = new Reader(binary.subarray(8));
    while (reader.at < reader.bytes.length) {
      const id = reader.number();
      if (this.sections.has(id)) throw new Error(`section ${id} occurs twice`);
      this.sections.set(id, reader.sized());
    }
    const imports = WebAssembly.Module.imports(new WebAssembly.Module(binary));
    this.importedFunctions = imports.filter((it) => it.kind === 'function').length;
    this.importedGlobals = imports.filter((it) => it.kind === 'global').length;
    this.types = this.read(TYPE).list((it) => (it.number(), { parameters: it.sized(), results: it.sized() }));
    this.typeIndices = this.read(FUNCTION).list((it) => it.number());
    this.bodies = this.read(CODE).list((it) => it.sized());
    this.exports = new Map(this.read(EXPORT).list((it) => [it.sized().toString(), (it.number(), it.number())]));
  }

  /** @param {number} id */
  read(id) {
    return new Reader(this.sections.get(id) ?? Buffer.alloc(1));
  }

  /** @param {string} name */
  exported(name) {
    const index = this.exports.get(name);
    if (index === undefined) throw new Error(`Pyodide does not export ${name}`);
    return index;
  }

  /** @type {(id: number, entry: number[]) => number} Returns the entry's position in its section. */
  append(id, entry) {
    const reader = this.read(id);
    const count = reader.number();
    this.sections.set(id, Buffer.concat([Buffer.from(leb(count + 1)), reader.bytes.subarray(reader.at), Buffer.from(entry)]));
    return count;
  }

  /** @type {(parameters: number, results: number[]) => number} */
  addType(parameters, results) {
    return this.append(TYPE, [0x60, ...sized(repeat(parameters, () => [I32])), ...sized(results)]);
  }

  /** @type {(type: number, body: Buffer, name?: string) => number} */
  addFunction(type, body, name) {
    const index = this.importedFunctions + this.append(FUNCTION, leb(type));
    this.bodies.push(body);
    if (name) this.exportFunction(index, name);
    return index;
  }

  /** @type {(index: number, name: string) => void} */
  exportFunction(index, name) {
    this.append(EXPORT, [...sized(Buffer.from(name)), 0, ...leb(index)]);
  }

  /** @type {(name: string, value?: number) => number[]} Adds a mutable `i32`, and returns its encoded index. */
  addGlobal(name, value = 0) {
    const index = leb(this.importedGlobals + this.append(GLOBAL, [I32, 1, I32_CONST, ...leb(value), END]));
    this.append(EXPORT, [...sized(Buffer.from(name)), 3, ...index]);
    return index;
  }

  /** @type {(name: string, slots: number) => void} Adds an exported table of functions. The module must import none. */
  addTable(name, slots) {
    const index = this.append(TABLE, [FUNCREF, 1, ...leb(slots), ...leb(slots)]);
    this.append(EXPORT, [...sized(Buffer.from(name)), 1, ...leb(index)]);
  }

  /** @type {(at: number, code: number[]) => void} Inserts code at the start of `bodies[at]`. */
  prepend(at, code) {
    const body = this.bodies[at];
    const start = codeStart(body);
    this.bodies[at] = Buffer.concat([body.subarray(0, start), Buffer.from(code), body.subarray(start)]);
  }

  /** @type {(at: number, from: number[], to: number[]) => void} Replaces code that occurs exactly once in `bodies[at]`. */
  replaceOnce(at, from, to) {
    const body = this.bodies[at];
    const pattern = Buffer.from(from);
    const start = body.indexOf(pattern);
    if (start < 0 || start !== body.lastIndexOf(pattern)) throw new Error(`not exactly once in Pyodide: ${pattern.toString('hex')}`);
    this.bodies[at] = Buffer.concat([body.subarray(0, start), Buffer.from(to), body.subarray(start + pattern.length)]);
  }

  encode() {
    this.sections.set(CODE, Buffer.concat([Buffer.from(leb(this.bodies.length)), ...this.bodies.map(sized)]));
    return Buffer.concat([this.header, ...[...this.sections].flatMap(([id, bytes]) => [Buffer.from([id]), sized(bytes)])]);
  }
}

/** @type {(code: number[], locals?: number) => Buffer} A body with so many local variables of the type `i32`. */
export const bodyOf = (code, locals = 0) => Buffer.from([...(locals > 0 ? [1, locals, I32] : [0]), ...code, END]);

/** @param {Buffer} body */
export function codeStart(body) {
  const locals = new Reader(body);
  locals.list((it) => [it.number(), it.number()]);
  return locals.at;
}
