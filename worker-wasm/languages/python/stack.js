// @ts-check
// Engine stack space for Python's deep recursion through C, as under `lru_cache`.
//
// The guards of `stack_guards.rs` hand a call over when it leaves the current segment of CPython's stack. With stack
// switching (JSPI), each segment gets a new stack of the engine. Without it, segments share the one stack for as long
// as a probe finds free space, and then CPython is made to raise `RecursionError`.

/**
 * @typedef {object} StackExports
 * @property {WebAssembly.Global} __stack_pointer
 * @property {WebAssembly.Global} stack_boundary the end of the segment; 0 turns the guards off
 * @property {WebAssembly.Global} stack_evalBoundary the same for the bytecode interpreter
 * @property {WebAssembly.Global} stack_handler the table index of the function that guards call
 * @property {WebAssembly.Global} stack_status of the innermost `stack_resume`
 * @property {WebAssembly.Global} stack_result
 * @property {(...call: number[]) => void} stack_resume makes the call that a guard has handed over
 * @property {(thread: number) => void} _PyTrash_thread_destroy_chain frees what CPython has deferred
 * @property {(frames: number) => bigint} stack_probe recurses, with more than 128 bytes in each frame
 */

// Segment sizes, in bytes of linear memory. Each such byte takes up to 6 on the engine's stack, which has 500 KB in a
// Chromium worker, and 1 MB if it is newly created.
const FIRST_SEGMENT_BYTES = 48 << 10;
const SWITCHED_SEGMENT_BYTES = 96 << 10;
const PROBED_SEGMENT_BYTES = 2 << 10;
/** About 96 KB: a probed segment, and a reserve at its end. V8 needs 40 KB to compile a function at its first call. */
const PROBE_FRAMES = 600;
/** CPython raises `RecursionError` this far above the start of the stack that it was given. */
const SOFT_LIMIT_BYTES = 16 << 10;
/** With no more than this left, CPython defers the deallocation of a container, so that long chains need no stack. */
const TRASHCAN_BYTES = 12 << 10;
/** The function number that the guard of `_Py_Dealloc` passes. */
const DEALLOCATION = 0;
/** Values of `stack_status`. */
const [NOT_STARTED, RUNNING, RETURNED] = [0, 1, 2];

/**
 * @param {Pyodide} python
 * @param {StackExports} wasm
 * @param {boolean} hasUnsafeWasmGc
 */
function guardStack({ _module: module }, wasm, hasUnsafeWasmGc) {
  const { __stack_pointer: pointer, stack_boundary: boundary, stack_evalBoundary: evalBoundary, stack_status: status } = wasm;
  /** @type {((...call: number[]) => Promise<void>) | undefined} It runs synchronously, since nothing suspends it. */
  const resumeOnNewStack = Reflect.get(WebAssembly, 'promising')?.(wasm.stack_resume);

  /** @param {number} bytes */
  function startSegment(bytes) {
    boundary.value = pointer.value - bytes;
    // The interpreter leaves first. Otherwise a Python loop at the boundary would cross it with each builtin that it calls.
    evalBoundary.value = pointer.value - bytes * 0.75;
  }

  /** @type {(call: number[]) => boolean} False if the engine has no further stack. */
  function callOnNewStack(call) {
    if (resumeOnNewStack === undefined) return false;
    startSegment(SWITCHED_SEGMENT_BYTES);
    status.value = NOT_STARTED;
    let outcome;
    try {
      outcome = resumeOnNewStack(...call);
    } catch (error) {
      if (status.value !== NOT_STARTED) throw error;
    }
    if (status.value === RETURNED) return true;
    outcome?.catch(() => {});
    if (status.value === NOT_STARTED) return false;
    throw new Error('Python was aborted in a deeply nested call');
  }

  function hasRoom() {
    try {
      wasm.stack_probe(PROBE_FRAMES);
      return true;
    } catch {
      return false;
    }
  }

  /** @param {number} bytes below the stack pointer, where CPython's own checks begin to fail */
  function setLimit(bytes) {
    const start = pointer.value - bytes - SOFT_LIMIT_BYTES;
    const size = module._emscripten_stack_get_base() - start;
    module._PyUnstable_ThreadState_SetStackProtection(module._PyThreadState_GetUnchecked(), start, size);
    boundary.value = evalBoundary.value = 0;
  }

  let isFreeingDeferred = false;

  /** CPython would wait for its next deallocation, and so run finalisers late. This must not nest in a long chain. */
  function freeDeferred() {
    if (isFreeingDeferred) return;
    isFreeingDeferred = true;
    wasm._PyTrash_thread_destroy_chain(module._PyThreadState_GetUnchecked());
    isFreeingDeferred = false;
  }

  /** @param {number[]} call the number of a function, and its arguments */
  function handle(...call) {
    const outer = [boundary.value, evalBoundary.value];
    if (call[0] === DEALLOCATION || !callOnNewStack(call)) {
      if (call[0] === DEALLOCATION) setLimit(TRASHCAN_BYTES);
      else if (hasRoom()) startSegment(PROBED_SEGMENT_BYTES);
      else setLimit(-16);
      wasm.stack_resume(...call);
    }
    if (boundary.value === 0) module._PyUnstable_ThreadState_ResetStackProtection(module._PyThreadState_GetUnchecked());
    [boundary.value, evalBoundary.value] = outer;
    if (call[0] === DEALLOCATION) freeDeferred();
    // The status is now that of the enclosing call.
    status.value = RUNNING;
    return wasm.stack_result.value;
  }

  // The snapshot must work on every engine, so its trampoline sends CPython's calls of C functions through JavaScript.
  // That is slow, and returns to the engine's first stack. The faster trampoline needs WebAssembly GC.
  if (resumeOnNewStack !== undefined || !hasUnsafeWasmGc) module.setTrampoline();
  wasm.stack_handler.value = module.addFunction(handle, 'i'.repeat(10));
  startSegment(FIRST_SEGMENT_BYTES);
}
