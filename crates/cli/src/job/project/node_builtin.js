// @ts-check
// Stand-ins for Node's built-in modules, for libraries that import one and do not need it in a browser.
// A few helpers work, because libraries call them while loading. Every other member throws when it is called.

/** @param {string} name */
const unavailable = (name) => function () {
  throw new Error(
    `${name} is part of Node.js, and jobs run in browsers. Read job files with files or fetch; ` +
      'for buffer, events, path and the like, install the npm package of that name',
  );
};

const same = (/** @type {unknown} */ value) => value;

/** @type {Record<string, () => object>} */
const WORKING = {
  crypto: () => ({
    webcrypto: crypto,
    subtle: crypto.subtle,
    getRandomValues: crypto.getRandomValues.bind(crypto),
    randomUUID: crypto.randomUUID?.bind(crypto),
  }),
  module: () => ({ createRequire: () => unavailable('require') }),
  perf_hooks: () => ({ performance }),
  process: () => ({ env: {}, argv: [], versions: {}, browser: true }),
  url: () => ({ URL, URLSearchParams, fileURLToPath: (/** @type {string} */ url) => new URL(url).pathname }),
  util: () => ({
    TextDecoder,
    TextEncoder,
    debuglog: () => same,
    deprecate: same,
    inherits: (/** @type {Function} */ child, /** @type {Function} */ parent) =>
      Object.setPrototypeOf(child.prototype, parent.prototype),
    inspect: Object.assign((/** @type {unknown} */ value) => String(value), { custom: Symbol.for('nodejs.util.inspect.custom') }),
    promisify: (/** @type {Function} */ call) => (/** @type {unknown[]} */ ...given) =>
      new Promise((resolve, reject) => {
        call(...given, (/** @type {unknown} */ error, /** @type {unknown} */ value) => (error ? reject(error) : resolve(value)));
      }),
  }),
  worker_threads: () => ({ isMainThread: true, parentPort: null }),
};

/** @param {string} module */
export function builtin(module) {
  // The catch-all is the prototype, because that is what survives esbuild's conversion to an ES module.
  const members = new Proxy(Function.prototype, {
    get(inherited, name, receiver) {
      if (typeof name === 'symbol' || name in inherited) return Reflect.get(inherited, name, receiver);
      if (name === 'then' || name === '__esModule') return undefined;
      if (name === 'promises') return builtin(`${module}.promises`);
      return unavailable(`${module}.${name}`);
    },
  });
  return Object.setPrototypeOf(Object.assign(unavailable(module), WORKING[module]?.()), members);
}
