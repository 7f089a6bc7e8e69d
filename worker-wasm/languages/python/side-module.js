// @ts-check
// A reader and editor for the WebAssembly modules in wheels. It adds entries, and existing ones keep their indices.

const SECTION = { type: 1, import: 2, function: 3, global: 6, export: 7, element: 9, code: 10, data: 11 };
const KIND = { function: 0, table: 1, memory: 2, global: 3, tag: 4 };
const OPCODE = {
  block: 0x02, loop: 0x03, if: 0x04, else: 0x05, try: 0x06, end: 0x0b, branch: 0x0c, branchIf: 0x0d, delegate: 0x18,
  call: 0x10, callIndirect: 0x11, drop: 0x1a, localGet: 0x20, globalGet: 0x23,
  load: 0x28, store: 0x36, constant: 0x41, equals: 0x46, add: 0x6a,
};
const I32 = 0x7f;
const NO_RESULT = 0x40;
/** Types below this byte have further bytes. */
const FIRST_PLAIN_TYPE = 0x69;
const FUNCTION_TYPE = 0x60;
const WASM_HEADER = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];

/**
 * A module is not of the kind that Emscripten emits, or has a state that cannot be saved. Unlike other errors, this one
 * is the same on every device.
 */
class UnknownModule extends Error {}

/** @type {(condition: unknown) => asserts condition} */
const expectKnown = (condition) => {
  if (!condition) throw new UnknownModule();
};

/** Signed LEB128 of 32 bits. For a number that is not negative, it is also valid as unsigned. @returns {number[]} */
function leb128(/** @type {number} */ value) {
  return value >= -64 && value < 64 ? [value & 127] : [(value & 127) | 128, ...leb128(value >> 7)];
}

/** @type {(parts: ArrayLike<number>[]) => number} */
const lengthOf = (parts) => parts.reduce((sum, part) => sum + part.length, 0);

/** @param {ArrayLike<number>[]} parts */
function joinedBytes(parts) {
  const bytes = new Uint8Array(lengthOf(parts));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

class WasmReader {
  at = 0;

  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.bytes = bytes;
  }

  byte() {
    expectKnown(this.at < this.bytes.length);
    return this.bytes[this.at++];
  }

  number() {
    let value = 0;
    for (let shift = 0, byte = 128; byte >= 128; shift += 7) {
      byte = this.byte();
      value |= (byte & 127) << shift;
    }
    return value >>> 0;
  }

  sized() {
    const length = this.number();
    expectKnown(this.at + length <= this.bytes.length);
    return this.bytes.subarray(this.at, (this.at += length));
  }

  /** @template T @param {(reader: WasmReader) => T} read */
  list(read) {
    const items = [];
    for (let left = this.number(); left > 0; left -= 1) items.push(read(this));
    return items;
  }

  /** Reads an instruction, and returns its opcode. It knows no SIMD, atomics, tables or garbage collection. */
  instruction() {
    const opcode = this.byte();
    if (opcode >= 0x45 && opcode <= 0xc4) return opcode;
    if (opcode >= 0x28 && opcode <= 0x3e) {
      // A larger alignment announces the index of a memory.
      expectKnown(this.number() < 64);
      this.number();
      return opcode;
    }
    switch (opcode) {
      case 0x00: case 0x01: case 0x05: case 0x0b: case 0x0f: case 0x19: case 0x1a: case 0x1b:
        break;
      case 0x02: case 0x03: case 0x04: case 0x06: {
        const type = this.byte();
        expectKnown(type <= NO_RESULT || (type >= FIRST_PLAIN_TYPE && type < 128));
        break;
      }
      case 0x07: case 0x08: case 0x09: case 0x0c: case 0x0d: case 0x10: case 0x18:
      case 0x20: case 0x21: case 0x22: case 0x23: case 0x24: case 0x41: case 0x42:
        this.number();
        break;
      case 0x0e:
        this.list((it) => it.number());
        this.number();
        break;
      case 0x11:
        this.number();
        this.number();
        break;
      case 0x43: case 0x44:
        this.at += opcode === 0x43 ? 4 : 8;
        break;
      default: {
        // Saturating conversions, `memory.copy` and `memory.fill`.
        const operation = opcode === 0xfc ? this.number() : Infinity;
        expectKnown(operation < 8 || operation === 10 || operation === 11);
        if (operation >= 10) this.number();
        if (operation === 10) this.number();
      }
    }
    return opcode;
  }

  /** Reads an entry of the import section, and returns its kind and its first number, which is a function's type. */
  importEntry() {
    const kind = (this.sized(), this.sized(), this.byte());
    if (kind === KIND.table) this.byte();
    const first = this.number();
    const hasMaximum = (kind === KIND.table || kind === KIND.memory) && first & 1;
    if (kind !== KIND.function) this.number();
    if (hasMaximum) this.number();
    return { kind, first };
  }
}

/** Functions are identified by their position in the code section, which does not count imported ones. */
class SideModule {
  /** @type {{ id: number, bytes: Uint8Array, added: number[][] }[]} */
  sections = [];

  /** @param {Uint8Array} binary */
  constructor(binary) {
    const reader = new WasmReader(binary);
    expectKnown(WASM_HEADER.every((byte) => reader.byte() === byte));
    while (reader.at < binary.length) this.sections.push({ id: reader.byte(), bytes: reader.sized(), added: [] });
    const kinds = this.read(SECTION.import).list((it) => it.importEntry().kind);
    expectKnown(kinds.includes(KIND.table) && kinds.includes(KIND.memory) && this.section(SECTION.element));
    this.importedFunctions = kinds.filter((kind) => kind === KIND.function).length;
    this.importedGlobals = kinds.filter((kind) => kind === KIND.global).length;
    this.types = this.read(SECTION.type).list((it) => {
      expectKnown(it.byte() === FUNCTION_TYPE);
      return { parameters: it.sized(), results: it.sized() };
    });
    this.typeIndices = this.read(SECTION.function).list((it) => it.number());
    this.bodies = this.read(SECTION.code).list((it) => it.sized());
    expectKnown(this.bodies.length === this.typeIndices.length && this.typeIndices.every((it) => it < this.types.length));
  }

  /** @param {number} id */
  section(id) {
    const section = this.sections.find((it) => it.id === id);
    expectKnown(section);
    return section;
  }

  /** @param {number} id */
  read(id) {
    return new WasmReader(this.section(id).bytes);
  }

  /** @param {number} position */
  typeOf(position) {
    return this.types[this.typeIndices[position]];
  }

  /** The names and positions of the exported functions. */
  exportedFunctions() {
    const exports = this.read(SECTION.export).list((it) => ({ name: it.sized(), kind: it.byte(), position: it.number() - this.importedFunctions }));
    return exports.filter(({ kind, position }) => kind === KIND.function && position in this.bodies);
  }

  /** Whether each exported global is immutable, and so an address in the module's static data. */
  exportsOnlyConstants() {
    const hasGlobals = this.sections.some((it) => it.id === SECTION.global);
    const areConstant = (hasGlobals ? this.read(SECTION.global) : new WasmReader(Uint8Array.of(0))).list((it) => {
      expectKnown(it.byte() >= FIRST_PLAIN_TYPE);
      const isConstant = it.byte() === 0;
      while (it.instruction() !== OPCODE.end);
      return isConstant;
    });
    const exports = this.read(SECTION.export).list((it) => ({ kind: (it.sized(), it.byte()), index: it.number() }));
    return exports.every(({ kind, index }) => kind !== KIND.global || areConstant[index - this.importedGlobals]);
  }

  /** The static data, which starts at `__memory_base`. */
  data() {
    const reader = this.read(SECTION.data);
    expectKnown(reader.number() === 1 && reader.number() === 0 && reader.byte() === OPCODE.globalGet);
    reader.number();
    expectKnown(reader.byte() === OPCODE.end);
    return reader.sized();
  }

  /** @type {(id: number, entry: number[]) => number} Returns the entry's position in its section. */
  append(id, entry) {
    return this.read(id).number() + this.section(id).added.push(entry) - 1;
  }

  /** @type {(type: number, body: Uint8Array) => number} Returns the index by which the function is called. */
  addFunction(type, body) {
    this.bodies.push(body);
    return this.importedFunctions + this.append(SECTION.function, leb128(type));
  }

  /** @type {(slot: number, index: number) => void} Makes the module put a function into the shared table when it is loaded. */
  addToTable(slot, index) {
    this.append(SECTION.element, [0, OPCODE.constant, ...leb128(slot), OPCODE.end, 1, ...leb128(index)]);
  }

  encode() {
    /** @type {ArrayLike<number>[][]} */
    const sections = this.sections.map(({ id, bytes, added }) => {
      /** @type {ArrayLike<number>[]} */
      let content = [bytes];
      if (id === SECTION.code) {
        content = [leb128(this.bodies.length), ...this.bodies.flatMap((body) => [leb128(body.length), body])];
      } else if (added.length > 0) {
        const reader = new WasmReader(bytes);
        content = [leb128(reader.number() + added.length), bytes.subarray(reader.at), ...added];
      }
      return [[id, ...leb128(lengthOf(content))], ...content];
    });
    return joinedBytes([WASM_HEADER, ...sections.flat()]);
  }
}
