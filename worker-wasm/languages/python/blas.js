// @ts-check
// Redirects the BLAS and LAPACK routines in the server's NumPy and SciPy to `numpy-loops/src/blas.rs`.
//
// Both wheels contain a generic BLAS and call it directly, so their modules are edited when they are first opened. This
// file only finds candidates. The library compares each with its own routine before it takes over a call, and passes
// all other calls back. A module that is not recognised stays as it is.

const NUMPY_LAPACK = /^numpy\/linalg\/_umath_linalg\.[^/]+\.so$/;
const SCIPY_OPENBLAS = /^scipy\.libs\/lib[^/]*openblas[^/]*\.so$/;
const BLAS_NAME = /^[sdcz](gem[mv]|gerc?|(sy|he)(mv|rk|r2k)|tr[ms]m|getr[fs]|gesv|potrf|trtrs)$/;

const hasBlas = (/** @type {string} */ path) => NUMPY_LAPACK.test(path) || SCIPY_OPENBLAS.test(path);

/** @typedef {{ name: string, position: number }} BlasCandidate */

/**
 * Returns the content of a file of one of the server's wheels, edited if it has a BLAS.
 * @param {Pyodide} python
 * @param {string} sitePath
 * @param {string} path below site-packages
 * @param {Uint8Array} content
 */
function withFastBlas(python, sitePath, path, content) {
  if (!hasBlas(path)) return content;
  try {
    const module = new SideModule(content);
    const candidates = NUMPY_LAPACK.test(path) ? routinesByErrorText(module) : routinesByExport(module);
    /** @type {Record<string, (...values: number[]) => number>} */
    const library = {};
    python._module.loadDynamicLibrary(`${sitePath}/_cluster/numpy-loops.so`, { global: false, nodelete: true }, library);
    redirectRoutines(python, library, module, candidates);
    return module.encode();
  } catch (error) {
    // Any other failure, such as exhausted memory, must fail the import: this device would round unlike the others.
    if (error instanceof UnknownModule) return content;
    throw error;
  }
}

/**
 * OpenBLAS exports its routines under their Fortran names, such as `dgemm_`.
 * @param {SideModule} module
 * @returns {BlasCandidate[]}
 */
function routinesByExport(module) {
  const short = module.exportedFunctions().filter(({ name }) => name.length <= 'dsyr2k_'.length && name.at(-1) === '_'.charCodeAt(0));
  const named = short.map(({ name, position }) => ({ name: String.fromCharCode(...name.subarray(0, -1)), position }));
  return named.filter(({ name }) => BLAS_NAME.test(name));
}

/**
 * NumPy's routines have no symbols, but each passes its name, such as `DGEMM `, to the error handler. A function that
 * mentions several names has had others inlined, and is left out.
 * @param {SideModule} module
 * @returns {BlasCandidate[]}
 */
function routinesByErrorText(module) {
  /** @type {Map<number, string>} */
  const texts = new Map();
  for (const match of new TextDecoder('latin1').decode(module.data()).matchAll(/([SDCZ][A-Z\d ]{5})\0/g)) {
    texts.set(match.index, match[1].trim().toLowerCase());
  }
  return module.bodies.flatMap((body, position) => {
    const names = [...textsUsedBy(body, texts)];
    return names.length === 1 && BLAS_NAME.test(names[0]) ? [{ name: names[0], position }] : [];
  });
}

/**
 * Returns the texts whose offsets a function adds to a base, which is how it computes their addresses.
 * @param {Uint8Array} body
 * @param {Map<number, string>} texts by their offset in the static data
 */
function textsUsedBy(body, texts) {
  const { constant, add } = OPCODE;
  /** @type {Set<string>} */
  const used = new Set();
  for (let at = 0; at < body.length - 4; at += 1) {
    // Offsets take two or three bytes. Smaller constants are mostly something else.
    if (body[at] !== constant || body[at + 1] < 128) continue;
    const isLong = body[at + 2] >= 128;
    if (body[at + (isLong ? 4 : 3)] !== add) continue;
    const text = texts.get((body[at + 1] & 127) | ((body[at + 2] & 127) << 7) | (isLong ? body[at + 3] << 14 : 0));
    if (text !== undefined) used.add(text);
  }
  return used;
}

/**
 * Replaces each candidate that has the right signature, and is the only one of its name, with a call of the library.
 * @param {Pyodide} python
 * @param {Record<string, (...values: number[]) => number>} library
 * @param {SideModule} module
 * @param {BlasCandidate[]} candidates
 */
function redirectRoutines({ _module: wasm, FS, ERRNO_CODES }, library, module, candidates) {
  const { call, callIndirect, constant, drop, end, load, localGet, store } = OPCODE;
  /** @type {(run: (text: number) => number, name: string) => number} */
  const withText = (run, name) => wasm.withStackSave(() => run(wasm.stringToUTF8OnStack(name)));
  const bodyOf = (/** @type {number[]} */ code) => Uint8Array.from([0, ...code, end]);
  const fitting = candidates.filter(({ name, position }) => {
    const { parameters, results } = module.typeOf(position);
    const count = withText(library.blas_argument_count, name);
    return count > 0 && parameters.length === count && results.length <= 1 && [...parameters, ...results].every((it) => it === I32);
  });
  const unique = fitting.filter((it) => !fitting.some((other) => other !== it && (other.name === it.name || other.position === it.position)));
  expectKnown(unique.length > 0);

  const takesPointer = module.append(SECTION.type, [FUNCTION_TYPE, 1, I32, 0]);
  const entry = wasm.addFunction(library.blas_call);
  for (const { name, position } of unique) {
    const { parameters, results } = module.typeOf(position);
    const eachArgument = (/** @type {(index: number, access: number[]) => number[]} */ code) =>
      [...parameters.keys()].flatMap((index) => code(index, [2, ...leb128(4 * index)]));
    const slot = wasm.wasmTable.grow(1);
    const site = withText((text) => library.blas_site(text, slot), name);
    if (site === 0) throw new FS.ErrnoError(ERRNO_CODES.ENOMEM);

    // The library calls the original with an array of arguments. These are subroutines: a declared result is unused.
    const original = module.addFunction(module.typeIndices[position], module.bodies[position]);
    const unpack = eachArgument((_, access) => [localGet, 0, load, ...access]);
    module.addToTable(slot, module.addFunction(takesPointer, bodyOf([...unpack, call, ...leb128(original), ...results.map(() => drop)])));
    const address = [constant, ...leb128(site)];
    module.bodies[position] = bodyOf([
      ...eachArgument((index, access) => [...address, localGet, index, store, ...access]),
      ...address, constant, ...leb128(entry), callIndirect, ...leb128(takesPointer), 0,
      ...(results.length > 0 ? [constant, 0] : []),
    ]);
  }
}
