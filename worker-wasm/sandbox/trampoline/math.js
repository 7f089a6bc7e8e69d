// @ts-check
// One `Math` for jobs whose results are compared. The standard lets engines round its transcendental functions as they
// like, but it fixes the arithmetic of WebAssembly, so these come from `worker-wasm/libm/`.

const MATH_LINE = /^math libm$/m;
// The module in base64, which the page builder fills in.
const LIBM = '{{libm}}';

/**
 * Replaces the functions if a file list asks for it (`shared/src/spec/program.rs`). Must be called before any job code runs.
 * @param {string} fileList
 */
function installMath(fileList) {
  if (!MATH_LINE.test(fileList)) return;
  const { Instance, Module } = WebAssembly;
  const { abs, max, sqrt } = Math;
  /** @type {any} */
  let libm = null;
  // Browsers limit the number of WebAssembly memories, so only a program that calls these functions gets one.
  const load = () => (libm = new Instance(new Module(Bytes.from(base64ToText(LIBM), (it) => charCodeAt(it, 0)))).exports);

  // Each function is written out, so that engines optimise each call for its one target. WebAssembly converts the
  // arguments as `Math` does.
  /** @type {Record<string, (...values: number[]) => number>} */
  const functions = {
    acos: (x) => (libm ?? load()).math_acos(x),
    acosh: (x) => (libm ?? load()).math_acosh(x),
    asin: (x) => (libm ?? load()).math_asin(x),
    asinh: (x) => (libm ?? load()).math_asinh(x),
    atan: (x) => (libm ?? load()).math_atan(x),
    atan2: (y, x) => (libm ?? load()).math_atan2(y, x),
    atanh: (x) => (libm ?? load()).math_atanh(x),
    cbrt: (x) => (libm ?? load()).math_cbrt(x),
    cos: (x) => (libm ?? load()).math_cos(x),
    cosh: (x) => (libm ?? load()).math_cosh(x),
    exp: (x) => (libm ?? load()).math_exp(x),
    expm1: (x) => (libm ?? load()).math_expm1(x),
    log: (x) => (libm ?? load()).math_log(x),
    log10: (x) => (libm ?? load()).math_log10(x),
    log1p: (x) => (libm ?? load()).math_log1p(x),
    log2: (x) => (libm ?? load()).math_log2(x),
    pow: (x, y) => (libm ?? load()).math_pow(x, y),
    sin: (x) => (libm ?? load()).math_sin(x),
    sinh: (x) => (libm ?? load()).math_sinh(x),
    tan: (x) => (libm ?? load()).math_tan(x),
    tanh: (x) => (libm ?? load()).math_tanh(x),
    hypot(x, y) {
      if (arguments.length === 2) return (libm ?? load()).math_hypot(x, y);
      // The library takes only two. Applying it repeatedly would round each time, and miss exact lengths.
      const sizes = Array.from(arguments, (it) => abs(it));
      if (sizes.includes(Infinity)) return Infinity;
      const largest = sizes.reduce((a, b) => max(a, b), 0);
      if (Number.isNaN(largest)) return NaN;
      // The scale is a power of two, which keeps the squares in range and rounds nothing.
      let scale = 1;
      if (largest > 1e140) scale = functions.pow(2, -600);
      else if (largest < 1e-140) scale = functions.pow(2, 600);
      return sqrt(sizes.reduce((sum, size) => sum + (size * scale) * (size * scale), 0)) / scale;
    },
  };
  Object.assign(Math, functions);
}
