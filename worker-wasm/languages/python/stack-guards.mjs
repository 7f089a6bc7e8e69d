// @ts-check
// This file changes Pyodide's WebAssembly module, and is under Pyodide's licence: MPL 2.0.
//
// CPython watches its stack in linear memory, but each C call also takes space on the engine's own stack, which is a
// twentieth as large and whose overflow is fatal. So every function that has CPython's recursion check gets a guard in
// front: once the stack pointer is below a boundary, it passes its call to `stack.js`, which finds stack space for it.

const [TYPE, FUNCTION, GLOBAL, EXPORT, CODE] = [1, 3, 6, 7, 10];
const [I32, I64, VOID] = [0x7f, 0x7e, 0x40];
const [IF, ELSE, END, RETURN, CALL, CALL_INDIRECT, DROP] = [0x04, 0x05, 0x0b, 0x0f, 0x10, 0x11, 0x1a];
const [LOCAL_GET, GLOBAL_GET, GLOBAL_SET, I64_LOAD, I32_CONST, I64_CONST] = [0x20, 0x23, 0x24, 0x29, 0x41, 0x42];
const [I32_EQ, I32_LT_U, I32_ADD, I32_SUB, I64_ADD, I64_XOR] = [0x46, 0x49, 0x6a, 0x6b, 0x7c, 0x85];

/** `i32.load` of the thread state's `c_stack_soft_limit`, which every inlined check has. */
const READS_LIMIT = Buffer.from([0x28, 2, 0xc8, 0x05]);
/** These functions only check and return, so their callers are guarded instead. */
const CHECKS = ['Py_EnterRecursiveCall', '_Py_CheckRecursiveCall', '_Py_ReachedRecursionLimitWithMargin'];
/** The maximum size of an out-of-line copy of the inline check. The callers of such copies are guarded too. */
const MAX_CHECK_BYTES = 80;
const EVAL = '_PyEval_EvalFrameDefault';
const DEALLOCATE = '_Py_Dealloc';
/** Functions that recurse over nested data take little or no linear memory. Padding makes their depth show there. */
const PADDING_BYTES = 64;
const MAX_ARGUMENTS = 8;
/** Values of `stack_status`, as in `stack.js`. */
const [RUNNING, RETURNED] = [1, 2];
/** In each frame of the probe, this many 64-bit values are live across its call, whatever the engine optimises. */
const PROBE_VALUES = 16;

/** A text of `pyodide.asm.mjs` and its replacement, which leaves it to `stack.js` to install the call trampoline. */
export const EXPOSED_TRAMPOLINE = ['addOnPreRun(function setEmscriptenTrampoline(){', 'void(Module.setTrampoline=function(){'];

/** LEB128 of a number that is not negative, valid as signed and as unsigned. @returns {number[]} */
const leb = (/** @type {number} */ value) => (value < 64 ? [value] : [(value & 127) | 128, ...leb(value >>> 7)]);
const sized = (/** @type {Uint8Array | number[]} */ bytes) => Buffer.concat([Buffer.from(leb(bytes.length)), Buffer.from(bytes)]);
/** @type {<T>(count: number, make: (index: number) => T[]) => T[]} */
const repeat = (count, make) => Array.from({ length: count }, (_, index) => make(index)).flat();

class Reader {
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

/** A module that can gain types, functions, globals and exports. Existing ones keep their indices. */
class Editor {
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
    if (name) this.append(EXPORT, [...sized(Buffer.from(name)), 0, ...leb(index)]);
    return index;
  }

  /** @type {(name: string) => number[]} Adds a mutable `i32`, and returns its encoded index. */
  addGlobal(name) {
    const index = leb(this.importedGlobals + this.append(GLOBAL, [I32, 1, I32_CONST, 0, END]));
    this.append(EXPORT, [...sized(Buffer.from(name)), 3, ...index]);
    return index;
  }

  encode() {
    this.sections.set(CODE, Buffer.concat([Buffer.from(leb(this.bodies.length)), ...this.bodies.map(sized)]));
    return Buffer.concat([this.header, ...[...this.sections].flatMap(([id, bytes]) => [Buffer.from([id]), sized(bytes)])]);
  }
}

/** A body without local variables. */
const bodyOf = (/** @type {number[]} */ code) => Buffer.from([0, ...code, END]);

/** @param {Buffer} body */
function codeStart(body) {
  const locals = new Reader(body);
  locals.list((it) => [it.number(), it.number()]);
  return locals.at;
}

/** @type {(body: Buffer, stackPointer: number[]) => number} The linear memory that a function's prologue reserves. */
function frameBytes(body, stackPointer) {
  const prologue = Buffer.from([GLOBAL_GET, ...stackPointer, I32_CONST]);
  const code = body.subarray(codeStart(body));
  return code.subarray(0, prologue.length).equals(prologue) ? new Reader(code.subarray(prologue.length)).number() : 0;
}

/**
 * Adds the guards, and the exports that `stack.js` describes.
 * @param {Buffer<ArrayBuffer>} binary
 */
export function withStackGuards(binary) {
  const module = new Editor(binary);
  const { bodies, importedFunctions } = module;
  const position = (/** @type {string} */ name) => module.exported(name) - importedFunctions;
  const stackPointer = leb(module.exported('__stack_pointer'));
  const [evalBoundary, boundary, handler, status, result] = ['evalBoundary', 'boundary', 'handler', 'status', 'result']
    .map((name) => module.addGlobal(`stack_${name}`));
  const handlerType = module.addType(1 + MAX_ARGUMENTS, [I32]);

  const isCopyOfCheck = (/** @type {number} */ at) => bodies[at].length <= MAX_CHECK_BYTES && bodies[at].includes(READS_LIMIT);
  const checks = [...CHECKS.map(position), ...[...bodies.keys()].filter(isCopyOfCheck)];
  const callOf = (/** @type {number} */ at) => Buffer.from([CALL, ...leb(importedFunctions + at)]);
  const patterns = [READS_LIMIT, ...checks.map(callOf)];
  const guarded = [...bodies.keys()].filter((at) => !checks.includes(at) && patterns.some((it) => bodies[at].includes(it)));
  // Functions that are only called through pointers, such as methods, always have the interpreter in their cycle.
  const padded = guarded.filter((at) => frameBytes(bodies[at], stackPointer) < PADDING_BYTES
    && guarded.some((caller) => bodies[caller].includes(callOf(at))));
  if (!guarded.includes(position(EVAL)) || !padded.includes(position(DEALLOCATE))) {
    throw new Error('the recursion checks of this Pyodide were not recognised');
  }

  /** @type {number[]} */
  const resume = [];
  for (const at of guarded) {
    const { parameters, results } = module.types[module.typeIndices[at]];
    if (parameters.length > MAX_ARGUMENTS || [...parameters, ...results].some((type) => type !== I32)) continue;
    const passOn = (/** @type {number} */ first) => repeat(parameters.length, (index) => [LOCAL_GET, first + index]);
    if (padded.includes(at)) {
      const move = (/** @type {number} */ operator) => [GLOBAL_GET, ...stackPointer, I32_CONST, ...leb(PADDING_BYTES), operator, GLOBAL_SET, ...stackPointer];
      const inner = module.addFunction(module.typeIndices[at], bodies[at]);
      bodies[at] = bodyOf([...move(I32_SUB), ...passOn(0), CALL, ...leb(inner), ...move(I32_ADD)]);
    }
    const id = leb(at === position(DEALLOCATE) ? 0 : 1 + at);
    const guard = [
      GLOBAL_GET, ...stackPointer, GLOBAL_GET, ...(at === position(EVAL) ? evalBoundary : boundary), I32_LT_U, IF, VOID,
      I32_CONST, ...id, ...passOn(0), ...repeat(MAX_ARGUMENTS - parameters.length, () => [I32_CONST, 0]),
      GLOBAL_GET, ...handler, CALL_INDIRECT, ...leb(handlerType), 0, ...(results.length > 0 ? [] : [DROP]), RETURN, END,
    ];
    const start = codeStart(bodies[at]);
    bodies[at] = Buffer.concat([bodies[at].subarray(0, start), Buffer.from(guard), bodies[at].subarray(start)]);
    resume.push(
      LOCAL_GET, 0, I32_CONST, ...id, I32_EQ, IF, VOID, ...passOn(1), CALL, ...leb(importedFunctions + at),
      ...(results.length > 0 ? [] : [I32_CONST, 0]), GLOBAL_SET, ...result, I32_CONST, RETURNED, GLOBAL_SET, ...status, RETURN, END,
    );
  }
  const started = [I32_CONST, RUNNING, GLOBAL_SET, ...status];
  module.addFunction(module.addType(1 + MAX_ARGUMENTS, []), bodyOf([...started, ...resume]), 'stack_resume');

  const probe = [
    ...repeat(PROBE_VALUES, (index) => [I32_CONST, 0, I64_LOAD, 3, ...leb(8 * index)]),
    LOCAL_GET, 0, IF, I64, LOCAL_GET, 0, I32_CONST, 1, I32_SUB, CALL, ...leb(importedFunctions + bodies.length),
    ELSE, I64_CONST, 0, END, ...repeat(PROBE_VALUES / 2, () => [I64_ADD, I64_XOR]),
  ];
  module.addFunction(module.addType(1, [I64]), bodyOf(probe), 'stack_probe');
  return module.encode();
}
