// @ts-check
// One `Math` for jobs whose results are compared. The standard lets engines round its transcendental functions as they
// like, but it fixes the arithmetic of WebAssembly, so these come from `worker-wasm/libm/`.

import { base64ToText, Bytes, charCodeAt, libmBase64 } from '../boundary/api.js';

const MATH_LINE = /^math libm$/m;

/**
 * Replaces the functions if a file list asks for it (`shared/src/spec/program.rs`). Must be called before any job code runs,
 * and before `watchTraps`, which wraps the exports of later instances.
 * @param {string} fileList
 */
export function installMath(fileList) {
  if (!MATH_LINE.test(fileList)) return;
  const { Instance, Module } = WebAssembly;
  const { abs, max, sqrt } = Math;
  /** @type {any} */
  const libm = new Instance(new Module(Bytes.from(base64ToText(libmBase64), (it) => charCodeAt(it, 0)))).exports;

  // The exports are installed as they are, since a wrapper would cost half as much as the function. WebAssembly converts
  // the arguments as `Math` does.
  for (const [exported, value] of Object.entries(libm)) {
    const name = /^math_(.+)/.exec(exported)?.[1];
    if (name === undefined) continue;
    Reflect.defineProperty(value, 'name', { value: name });
    Reflect.set(Math, name, value);
  }
  Math.hypot = function hypot(x, y) {
    if (arguments.length === 2) return libm.math_hypot(x, y);
    // The library takes only two. Applying it repeatedly would round each time, and miss exact lengths.
    const sizes = Array.from(arguments, (it) => abs(it));
    if (sizes.includes(Infinity)) return Infinity;
    const largest = sizes.reduce((a, b) => max(a, b), 0);
    if (Number.isNaN(largest)) return NaN;
    // The scale is a power of two, which keeps the squares in range and rounds nothing.
    let scale = 1;
    if (largest > 1e140) scale = libm.math_pow(2, -600);
    else if (largest < 1e-140) scale = libm.math_pow(2, 600);
    return sqrt(sizes.reduce((sum, size) => sum + (size * scale) * (size * scale), 0)) / scale;
  };
}
