// @ts-check
// This file changes Pyodide's WebAssembly module, and is under Pyodide's licence: MPL 2.0.
//
// Exports the private functions of CPython that `generations.rs` and `sums.rs` in `fast-loop/` replace and call.

import { leb, OPCODES } from './wasm-editor.mjs';

/** The function that `PyGC_Collect` calls, and the one in the `PyMethodDef` of `sum`, in one build of Pyodide. */
const [COLLECT, SUM] = [4216, 3780];

/** @param {import('./wasm-editor.mjs').Editor} module */
export function exportInternals(module) {
  module.exportFunction(COLLECT, '_PyGC_Collect');
  module.exportFunction(SUM, 'builtin_sum');

  // This copy of `sum` goes on with an iterator, whose `__iter__` may be missing or may start it again.
  const callOf = (/** @type {string} */ name) => Buffer.from([OPCODES.CALL, ...leb(module.exported(name))]).toString('latin1');
  const at = SUM - module.importedFunctions;
  const parts = module.bodies[at].toString('latin1').split(callOf('PyObject_GetIter'));
  if (parts.length !== 3) throw new Error('`sum` does not have the two expected calls of PyObject_GetIter');
  module.addFunction(module.typeIndices[at], Buffer.from(parts.join(callOf('PyObject_SelfIter')), 'latin1'), 'sum_of_iterator');
}
