// @ts-check
// Prepares a shared library for Emscripten's linker, which calls `prepareLibrary` through a hook of `linking.mjs`.
//
// V8 charges each iteration of a loop with the distance of its backward jump, and optimises a function once that adds up.
// In the function that initialises a Cython module, LLVM puts nearly all code inside one short loop over the module's
// strings. V8 would spend two seconds on optimising those functions of pandas, which never run again.

/** With less code in them, loops over a module's strings do not make V8 optimise. */
const LONG_LOOP_BYTES = 8 << 10;

/**
 * Returns the test of a loop that starts as `loop; local.get; i32.const; i32.eq; if`.
 * @param {Uint8Array} code what follows the instruction `loop`
 */
function counterTest(code) {
  const reader = new WasmReader(code);
  if (![OPCODE.localGet, OPCODE.constant, OPCODE.equals].every((it) => reader.instruction() === it)) return undefined;
  return code[reader.at] === OPCODE.if && code[reader.at + 1] === NO_RESULT ? code.subarray(0, reader.at) : undefined;
}

/**
 * Returns the step of a loop that ends as `STEP; br_if 0; end`, if that has neither a block nor a jump.
 * @param {Uint8Array} code what follows the `if` at the start of the loop
 */
function straightStep(code) {
  const reader = new WasmReader(code);
  for (let at = 0; ; at = reader.at) {
    const opcode = reader.instruction();
    if (opcode === OPCODE.branchIf && code[at + 1] === 0 && code[at + 2] === OPCODE.end) return code.subarray(0, at);
    if (opcode < OPCODE.call || opcode === OPCODE.delegate) return undefined;
  }
}

/**
 * Gives the step of a long loop a short loop of its own. Returns `undefined` if the function has no loop of this form:
 *
 *     loop { if (TEST) { LONG }  if (STEP) continue }
 *     loop { if (TEST) { LONG }  loop { if (STEP) { if (TEST) continue outer; continue } } }
 *
 * Both do the same, because the test has no effect.
 * @param {Uint8Array} body
 */
function withShortLoop(body) {
  const { block, branch, branchIf, delegate, end, loop } = OPCODE;
  const reader = new WasmReader(body);
  reader.list((it) => (it.number(), expectKnown(it.byte() >= FIRST_PLAIN_TYPE)));
  /** @type {({ test: Uint8Array, from: number } | undefined)[]} The open blocks. The `if` of such a loop has an entry. */
  const open = [];
  /** @type {Uint8Array | undefined} */
  let test;
  while (reader.at < body.length) {
    const opcode = reader.instruction();
    if (opcode > delegate) continue;
    if (opcode === loop) {
      open.push(undefined);
      test = body[reader.at - 1] === NO_RESULT ? counterTest(body.subarray(reader.at)) : undefined;
    } else if (opcode === block || opcode === OPCODE.if || opcode === OPCODE.try) {
      open.push(test && { test, from: reader.at });
      test = undefined;
    } else if (opcode === OPCODE.else) {
      open[open.length - 1] = undefined;
    } else if (opcode === end || opcode === delegate) {
      const { at } = reader;
      const closed = open.pop();
      const step = closed && at - closed.from >= LONG_LOOP_BYTES ? straightStep(body.subarray(at)) : undefined;
      if (closed === undefined || step === undefined) continue;
      const inner = [loop, NO_RESULT, ...step, OPCODE.if, NO_RESULT, ...closed.test, branchIf, 2, branch, 1, end, end];
      return joinedBytes([body.subarray(0, at), inner, body.subarray(at + step.length + 2)]);
    }
  }
  return undefined;
}

/**
 * Returns an equivalent binary, and whether it exports only constants. Otherwise the linker finds that out by provoking
 * an exception for each exported global.
 * @param {Uint8Array} binary
 */
function prepareLibrary(binary) {
  const prepared = { binary, exportsOnlyConstants: false };
  try {
    const module = new SideModule(binary);
    const { bodies } = module;
    prepared.exportsOnlyConstants = module.exportsOnlyConstants();
    // That is the one which initialises a Cython module.
    const largest = bodies.reduce((best, body, position) => (body.length > bodies[best].length ? position : best), 0);
    const edited = bodies[largest]?.length > LONG_LOOP_BYTES ? withShortLoop(bodies[largest]) : undefined;
    if (edited !== undefined) {
      bodies[largest] = edited;
      prepared.binary = module.encode();
    }
  } catch (error) {
    if (!(error instanceof UnknownModule)) throw error;
  }
  return prepared;
}
