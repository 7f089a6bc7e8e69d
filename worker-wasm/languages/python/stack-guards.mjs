// @ts-check
// This file changes Pyodide's WebAssembly module, and is under Pyodide's licence: MPL 2.0.
//
// CPython watches its stack in linear memory, but each C call also takes space on the engine's own stack, which is a
// twentieth as large and whose overflow is fatal. So every function that has CPython's recursion check gets a guard in
// front: once the stack pointer is below a boundary, it passes its call to `stack.js`, which finds stack space for it.

import { bodyOf, codeStart, leb, OPCODES, Reader, repeat, TYPES } from './wasm-editor.mjs';

const { IF, ELSE, END, RETURN, CALL, CALL_INDIRECT, DROP, LOCAL_GET, GLOBAL_GET, GLOBAL_SET, I64_LOAD, I32_CONST, I64_CONST } = OPCODES;
const { I32_EQ, I32_LT_U, I32_ADD, I32_SUB, I64_ADD, I64_XOR } = OPCODES;
const { I32, I64, VOID } = TYPES;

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

/** @type {(body: Buffer, stackPointer: number[]) => number} The linear memory that a function's prologue reserves. */
function frameBytes(body, stackPointer) {
  const prologue = Buffer.from([GLOBAL_GET, ...stackPointer, I32_CONST]);
  const code = body.subarray(codeStart(body));
  return code.subarray(0, prologue.length).equals(prologue) ? new Reader(code.subarray(prologue.length)).number() : 0;
}

/**
 * Adds the guards, and the exports that `stack.js` describes.
 * @param {import('./wasm-editor.mjs').Editor} module
 */
export function addStackGuards(module) {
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
    module.prepend(at, guard);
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
}
