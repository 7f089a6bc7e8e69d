// @ts-check
// Stubs that stand in the function table for the functions of libraries that are not instantiated yet. An indirect call
// checks the callee's type, so each stub needs that of its function.

/** @typedef {{ slot: number, type: string, library: number }} Stub The type is its encoding, with a character for each byte. */

/**
 * Returns the type of each function of a library by its index, and the index of the function in each of its table slots.
 * @param {Uint8Array} binary
 * @param {number} tableBase
 */
function functionsOf(binary, tableBase) {
  /** @type {Map<number, WasmReader>} */
  const sections = new Map();
  const reader = new WasmReader(binary.subarray(WASM_HEADER.length));
  while (reader.at < reader.bytes.length) sections.set(reader.byte(), new WasmReader(reader.sized()));
  /** @type {<T>(id: number, read: (reader: WasmReader) => T) => T[]} */
  const entries = (id, read) => sections.get(id)?.list(read) ?? [];

  const signatures = entries(SECTION.type, (it) => {
    const from = it.at;
    expectKnown(it.byte() === FUNCTION_TYPE && it.sized() && it.sized());
    return String.fromCharCode(...it.bytes.subarray(from, it.at));
  });
  const imported = entries(SECTION.import, (it) => it.importEntry()).filter(({ kind }) => kind === KIND.function);
  const types = [...imported.map(({ first }) => first), ...entries(SECTION.function, (it) => it.number())].map((it) => signatures[it]);
  /** @type {Map<number, number>} */
  const slots = new Map();
  entries(SECTION.element, (it) => {
    const [flags, opcode, operand] = [it.number(), it.byte(), it.number()];
    expectKnown(flags === 0 && (opcode === OPCODE.globalGet || opcode === OPCODE.constant) && it.byte() === OPCODE.end);
    // `blas.js` adds segments with constant offsets.
    const first = opcode === OPCODE.constant ? operand : tableBase;
    for (const [offset, index] of it.list((item) => item.number()).entries()) slots.set(first + offset, index);
  });
  return { types, slots };
}

/** Writes a module in one pass. With arrays of numbers, the 32,000 stubs of scikit-learn would take a second. */
class WasmWriter {
  at = 0;

  /** @param {number} maxBytes */
  constructor(maxBytes) {
    this.bytes = new Uint8Array(maxBytes);
  }

  /** @param {number} value */
  byte(value) {
    this.bytes[this.at++] = value;
    return this;
  }

  /** @param {number} value not negative, and written so that it is valid as signed and as unsigned */
  number(value) {
    for (; value >= 64; value >>>= 7) this.byte((value & 127) | 128);
    return this.byte(value);
  }

  /** @param {string} text with a character for each byte */
  codes(text) {
    for (let at = 0; at < text.length; at += 1) this.byte(text.charCodeAt(at));
    return this;
  }

  /** @param {() => void} write Its bytes are preceded by their number, which is padded to four bytes. */
  sized(write) {
    const from = (this.at += 4);
    write();
    const size = this.at - from;
    for (let at = 0; at < 4; at += 1) this.bytes[from - 4 + at] = ((size >>> (7 * at)) & 127) | (at < 3 ? 128 : 0);
  }

  /** @type {<T>(id: number, entries: T[], write: (entry: T) => void) => void} */
  section(id, entries, write) {
    this.byte(id).sized(() => {
      this.number(entries.length);
      entries.forEach(write);
    });
  }
}

/**
 * Returns a module that fills the stubs' slots of `env.table`. A stub calls `env.load` with its library, which replaces
 * the stub, and then passes its arguments on to what the slot holds.
 * @param {Stub[]} stubs
 */
function stubModule(stubs) {
  const { call, callIndirect, constant, end, localGet } = OPCODE;
  const [FUNCREF, LOAD, MAX_FIXED_BYTES] = [0x70, 0, 64];
  const sorted = [...stubs].sort((a, b) => a.slot - b.slot);
  const types = [...new Set([String.fromCharCode(FUNCTION_TYPE, 1, I32, 0), ...sorted.map((it) => it.type)])];
  const typeIndices = new Map(types.map((type, index) => [type, index]));
  expectKnown(types.every((type) => type.charCodeAt(1) < 128));
  /** @type {{ first: number, count: number }[]} Runs of stubs in adjacent slots. */
  const segments = [];
  for (const [position, { slot }] of sorted.entries()) {
    if (sorted[position - 1]?.slot !== slot - 1) segments.push({ first: position, count: 0 });
    segments[segments.length - 1].count += 1;
  }

  const out = new WasmWriter(sorted.reduce((sum, { type }) => sum + MAX_FIXED_BYTES + 3 * type.length, 2 * MAX_FIXED_BYTES));
  out.codes(String.fromCharCode(...WASM_HEADER));
  out.section(SECTION.type, types, (type) => out.codes(type));
  out.section(SECTION.import, ['load', 'table'], (name) => {
    out.number(3).codes('env').number(name.length).codes(name);
    if (name === 'load') out.byte(KIND.function).number(0);
    else out.byte(KIND.table).byte(FUNCREF).number(0).number(0);
  });
  out.section(SECTION.function, sorted, ({ type }) => out.number(typeIndices.get(type) ?? 0));
  out.section(SECTION.element, segments, ({ first, count }) => {
    out.number(0).byte(constant).number(sorted[first].slot).byte(end).number(count);
    for (let position = first; position < first + count; position += 1) out.number(LOAD + 1 + position);
  });
  out.section(SECTION.code, sorted, ({ slot, type, library }) => out.sized(() => {
    out.number(0).byte(constant).number(library).byte(call).number(LOAD);
    for (let index = 0; index < type.charCodeAt(1); index += 1) out.byte(localGet).byte(index);
    out.byte(constant).number(slot).byte(callIndirect).number(typeIndices.get(type) ?? 0).byte(0).byte(end);
  }));
  return out.bytes.subarray(0, out.at);
}
