// @ts-check
// The import guard keeps `import()` from job code in WebKit before Safari 17.2, whose workers do not apply the policy to it.
//
// The keyword cannot be deleted like a global, but it does nothing unless it is compiled. So the guard replaces every
// function that compiles text, and job code never gets a native one. The rule of `primordials.js` applies.

import { defineProperty, G, getPrototypeOf, indexOf, sliceText } from './primordials.js';

// The functions that compile text, which the guard replaces before job code runs.
export let AsyncFunctionCompiler = /** @type {FunctionConstructor} */ ((async () => {}).constructor); // per executor
export let FunctionCompiler = Function; // per executor
export let globalEval = eval; // per executor
export let hasImportGuard = false; // per executor
/** @type {(text: string) => unknown} */
let prepareText = (text) => text; // per executor

/** Sets a change to make to each text before the guard sees it. The guard does not rely on it. @param {(text: string) => string} prepare */
export function prepareGuardedText(prepare) {
  prepareText = prepare;
}

// In a script, the keyword is valid only before `(` or `.`, with whitespace or comments between. Before any of these
// characters it is a syntax error, or not the keyword at all.
const HARMLESS_AFTER_IMPORT = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_$"\'\x60{}[])*,:;=';

/**
 * Escapes a letter of each `import` that could be a call. The word then means the same in a name, a string, a regular
 * expression and a comment, but is a syntax error as a keyword. The sandbox relies on this function, which therefore
 * does not parse the text.
 * @type {(text: string) => string}
 */
function escapeImports(text) {
  let escaped = '';
  let done = 0;
  for (let at = indexOf(text, 'import'); at >= 0; at = indexOf(text, 'import', at + 1)) {
    let next = at + 'import'.length;
    while (next < text.length && text[next] === ' ') next += 1;
    if (next < text.length && indexOf(HARMLESS_AFTER_IMPORT, text[next]) >= 0) continue;
    // The second letter, because a backslash may precede the first.
    escaped += sliceText(text, done, at) + 'i\\u006d';
    done = at + 'im'.length;
  }
  return escaped + sliceText(text, done);
}

/** The conversion yields a primitive string, which reads the same for the guard and the engine. @type {(source: unknown) => string} */
const guardedText = (source) => escapeImports(`${prepareText(`${source}`)}`);

/**
 * Replaces a function constructor. A proxy would not do, because its prototype would be the native `Function`.
 * @type {(native: any) => FunctionConstructor}
 */
function guardConstructor(native) {
  const { construct, setPrototypeOf } = Reflect;
  /** @type {any} */
  const guarded = function () {
    for (let i = 0; i < arguments.length; i += 1) arguments[i] = guardedText(arguments[i]);
    // A subclass is not passed on, so that the native constructor never calls job code.
    const compiled = construct(native, arguments);
    const prototype = new.target?.prototype;
    if (typeof prototype === 'object' || typeof prototype === 'function') setPrototypeOf(compiled, prototype);
    return compiled;
  };
  defineProperty(guarded, 'name', { value: native.name });
  defineProperty(guarded, 'length', { value: native.length });
  defineProperty(guarded, 'prototype', { value: native.prototype, writable: false });
  defineProperty(native.prototype, 'constructor', { value: guarded });
  return guarded;
}

/** The constructors of all kinds of function, as job code finds them. @type {() => any[]} */
const functionConstructors = () => [function () {}, async function () {}, function* () {}, async function* () {}].map((it) => it.constructor);

/** Must run before any job code, and after `removeGlobals`. */
export function guardImports() {
  const [plain, ...others] = functionConstructors().map(guardConstructor);
  for (const other of others) Reflect.setPrototypeOf(other, plain);
  G.Function = FunctionCompiler = plain;
  [AsyncFunctionCompiler] = others;

  const nativeEval = globalEval;
  G.eval = globalEval = { eval: (/** @type {unknown} */ source) => (typeof source === 'string' ? nativeEval(guardedText(source)) : source) }.eval;
  hasImportGuard = true;
}

/**
 * Whether every function that compiles text rejects the keyword. The self-test calls this; it imports nothing.
 * @type {() => boolean}
 */
export function isImportGuarded() {
  const constructors = functionConstructors();
  const compilers = [G.eval, globalEval, G.Function, FunctionCompiler, AsyncFunctionCompiler, ...constructors, ...constructors.slice(1).map(getPrototypeOf)];
  /** @type {(compiler: Function, callee: string) => boolean} */
  const compiles = (compiler, callee) => {
    try {
      // The scanner takes the slash for the start of a regular expression, and so renames nothing.
      compiler('(() => ({} / ' + callee + '("") / 1))');
      return true;
    } catch {
      return false;
    }
  };
  return compilers.every((it) => compiles(it, 'other') && !compiles(it, 'import') && !compiles(it, '\\u0069mport'));
}
