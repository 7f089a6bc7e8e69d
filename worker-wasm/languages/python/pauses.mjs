// @ts-check
// This file changes Pyodide's WebAssembly module, and is under Pyodide's licence: MPL 2.0.
//
// Browsers first run a function as baseline code, and optimise it in the background. V8 and SpiderMonkey use the result
// only from the function's next call, and V8 falls back to baseline code at each indirect call that it has not seen. But
// a whole shard is one call of CPython's bytecode interpreter, whose baseline code takes half as long again. So the
// interpreter regularly *pauses*: it returns between two instructions, and a wrapper calls it again to go on from there.
//
// The offsets and local variables below are those of one build of Pyodide. With another, the patterns are not found, and
// `wasm2wat` shows the new ones in the function's prologue and its cases for RESUME_CHECK and JUMP_BACKWARD_NO_JIT.

import { bodyOf, leb, OPCODES, TYPES } from './wasm-editor.mjs';

const { LOOP, IF, END, BR, RETURN, CALL, LOCAL_GET, LOCAL_SET, LOCAL_TEE, GLOBAL_GET, GLOBAL_SET } = OPCODES;
const { I32_LOAD, I32_LOAD8_U, I32_STORE, I32_CONST, I32_EQZ, I32_EQ, I32_LT_U, I32_GT_S, I32_GT_U } = OPCODES;
const { I32_ADD, I32_SUB, I32_AND, I32_SHL } = OPCODES;
const { VOID } = TYPES;

const EVAL = '_PyEval_EvalFrameDefault';
/** The interpreter's parameters, and its local variables between two instructions. */
const [THREAD, FRAME, THROW_FLAG, NEXT_INSTRUCTION, STACK_TOP, OPARG] = [0, 1, 2, 3, 4, 6];
/** Offsets in `PyThreadState`. */
const [RECURSION_REMAINING, CURRENT_FRAME] = [32, 52];
/** Offsets in `_PyInterpreterFrame`. */
const [INSTR_PTR, STACKPOINTER] = [28, 32];
const MIN_INSTRUMENTED_OPCODE = 234;
/** What the interpreter returns in order to be called again. No object has an odd address. */
const PAUSED = 1;
/**
 * The loop iterations and function calls between two pauses, which take a few milliseconds. It is a prime, so that
 * pauses do not keep falling into one inner call. It must exceed 1, because a paused function's start counts again.
 */
const PAUSE_INTERVAL = 50_021;

const load = (/** @type {number} */ offset) => [I32_LOAD, 2, offset];
const store = (/** @type {number} */ offset) => [I32_STORE, 2, offset];

/** The prologue, where it has linked the frame into the thread's stack, and is about to start it. */
const BEFORE_START = [LOCAL_GET, THROW_FLAG, I32_EQZ, IF, VOID, LOCAL_GET, FRAME, LOCAL_SET, 25];
/** The start of RESUME_CHECK, the first instruction of a Python function. */
const FUNCTION_START = [
  LOCAL_GET, FRAME, LOCAL_GET, NEXT_INSTRUCTION, ...store(INSTR_PTR),
  LOCAL_GET, NEXT_INSTRUCTION, I32_CONST, 2, I32_ADD, LOCAL_SET, 2, I32_CONST, ...leb(3582288),
];
/** The end of JUMP_BACKWARD_NO_JIT, which closes a loop. It is followed by the load of the jump's target. */
const LOOP_END = [
  BR, ...leb(185), END, LOCAL_GET, NEXT_INSTRUCTION, LOCAL_GET, OPARG, I32_CONST, 1, I32_SHL, I32_SUB, LOCAL_TEE, NEXT_INSTRUCTION,
];

/**
 * Adds the pauses. Tests change their interval through the exported globals.
 * @param {import('./wasm-editor.mjs').Editor} module
 */
export function addPauses(module) {
  const at = module.exported(EVAL) - module.importedFunctions;
  const interval = module.addGlobal('pause_interval', PAUSE_INTERVAL);
  const countdown = module.addGlobal('pause_countdown', PAUSE_INTERVAL);

  // A second start would repeat the check of the recursion limit, and would hide from a tracer where the jump came from.
  const canStartAgain = [
    LOCAL_GET, THREAD, ...load(RECURSION_REMAINING), I32_CONST, 0, I32_GT_S,
    LOCAL_GET, NEXT_INSTRUCTION, I32_LOAD8_U, 0, 0, I32_CONST, ...leb(MIN_INSTRUMENTED_OPCODE), I32_LT_U, I32_AND,
  ];
  const pauseIfDue = [
    GLOBAL_GET, ...countdown, I32_CONST, 1, I32_SUB, GLOBAL_SET, ...countdown,
    GLOBAL_GET, ...countdown, I32_EQZ, IF, VOID,
    GLOBAL_GET, ...interval, GLOBAL_SET, ...countdown,
    ...canStartAgain, IF, VOID,
    LOCAL_GET, FRAME, LOCAL_GET, NEXT_INSTRUCTION, ...store(INSTR_PTR),
    LOCAL_GET, FRAME, LOCAL_GET, STACK_TOP, ...store(STACKPOINTER),
    I32_CONST, PAUSED, RETURN,
    END,
    END,
  ];
  // Python functions call each other within one call of the interpreter, so the paused frame may lie above the given
  // one. It arrives in place of the flag, which is otherwise 0 or 1.
  const selectPausedFrame = [
    LOCAL_GET, THROW_FLAG, I32_CONST, 1, I32_GT_U, IF, VOID,
    LOCAL_GET, THREAD, LOCAL_GET, THROW_FLAG, LOCAL_TEE, FRAME, ...store(CURRENT_FRAME),
    I32_CONST, 0, LOCAL_SET, THROW_FLAG,
    END,
  ];
  module.replaceOnce(at, BEFORE_START, [...selectPausedFrame, ...BEFORE_START]);
  module.replaceOnce(at, FUNCTION_START, [...pauseIfDue, ...FUNCTION_START]);
  module.replaceOnce(at, LOOP_END, [...LOOP_END, ...pauseIfDue]);

  const interpreter = leb(module.addFunction(module.typeIndices[at], module.bodies[at]));
  module.bodies[at] = wrapper(interpreter, leb(module.exported('__stack_pointer')));
}

/**
 * Calls the interpreter until it has finished. After a pause, it undoes what the prologue will do again.
 * @param {number[]} interpreter
 * @param {number[]} stackPointer
 */
function wrapper(interpreter, stackPointer) {
  const [callerFrame, callerStack, result] = [3, 4, 5];
  return bodyOf([
    LOCAL_GET, THREAD, ...load(CURRENT_FRAME), LOCAL_SET, callerFrame,
    GLOBAL_GET, ...stackPointer, LOCAL_SET, callerStack,
    LOOP, VOID,
    LOCAL_GET, THREAD, LOCAL_GET, FRAME, LOCAL_GET, THROW_FLAG, CALL, ...interpreter, LOCAL_TEE, result,
    I32_CONST, PAUSED, I32_EQ, IF, VOID,
    LOCAL_GET, THREAD, ...load(CURRENT_FRAME), LOCAL_SET, THROW_FLAG,
    LOCAL_GET, THREAD, LOCAL_GET, callerFrame, ...store(CURRENT_FRAME),
    LOCAL_GET, THREAD, LOCAL_GET, THREAD, ...load(RECURSION_REMAINING), I32_CONST, 1, I32_ADD, ...store(RECURSION_REMAINING),
    LOCAL_GET, callerStack, GLOBAL_SET, ...stackPointer,
    BR, 1,
    END,
    END,
    LOCAL_GET, result,
  ], 3);
}
