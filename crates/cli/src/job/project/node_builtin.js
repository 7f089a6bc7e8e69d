// @ts-check
// Stand-ins for Node's built-in modules, for libraries that import one and do not need it in a browser.
// A few helpers work, because libraries call them while loading. Every other member throws when it is called.

/** What to do instead, by module. @type {Record<string, string | undefined>} */
const ADVICE = {
  crypto: '`npm install crypto@npm:crypto-browserify` provides it',
  fs: "Return a file's content instead of writing it",
  os: '`npm install os@npm:os-browserify` provides it',
};

/** @param {string} name */
const unavailable = (name) => function () {
  const advice = ADVICE[name.split(/[./]/)[0]] ?? 'Use code that supports browsers';
  throw new Error(`${name} is part of Node.js, and jobs run in browsers. ${advice}`);
};

export const pathOfUrl = (/** @type {string | URL} */ url) => decodeURIComponent(new URL(url).pathname);

const same = (/** @type {unknown} */ value) => value;
/** @type {(ms: number, value: unknown) => Promise<unknown>} */
const delayed = (ms, value) => new Promise((resolve) => setTimeout(resolve, ms, value));

/** @param {string} path */
function normalize(path) {
  const isAbsolute = path.startsWith('/');
  /** @type {string[]} */
  const parts = [];
  for (const part of path.split('/')) {
    if (part === '' || part === '.') continue;
    if (part !== '..') parts.push(part);
    else if (parts.length > 0 && parts.at(-1) !== '..') parts.pop();
    else if (!isAbsolute) parts.push(part);
  }
  if (parts.length === 0 && isAbsolute) return '/';
  return (isAbsolute ? '/' : '') + (parts.join('/') || '.') + (path.endsWith('/') ? '/' : '');
}

// The POSIX flavour. The working directory is the root of the job's files.
function pathModule() {
  const trimmed = (/** @type {string} */ path) => path.replace(/([^/])\/+$/, '$1');
  const resolve = (/** @type {string[]} */ ...paths) =>
    trimmed(normalize(paths.reduce((base, path) => (path.startsWith('/') ? path : `${base}/${path}`), '/')));
  /** @type {(path: string, suffix?: string) => string} */
  const basename = (path, suffix = '') => {
    const name = trimmed(path).replace(/^[^]*\//, '');
    return suffix !== '' && name.endsWith(suffix) && (name !== suffix || path === suffix) ? name.slice(0, -suffix.length) : name;
  };
  const path = {
    sep: '/',
    delimiter: ':',
    normalize,
    resolve,
    basename,
    join: (/** @type {string[]} */ ...paths) => normalize(paths.filter(Boolean).join('/')),
    isAbsolute: (/** @type {string} */ name) => name.startsWith('/'),
    dirname: (/** @type {string} */ name) => trimmed(name).replace(/\/?[^/]*$/, '') || (name.startsWith('/') ? '/' : '.'),
    extname: (/** @type {string} */ name) => /^(?!\.\.$)[^]+(\.[^.]*)$/.exec(basename(name))?.[1] ?? '',
    /** @type {(from: string, to: string) => string} */
    relative(from, to) {
      const [up, down] = [from, to].map((it) => resolve(it).split('/').filter(Boolean));
      let common = 0;
      while (common < up.length && up[common] === down[common]) common += 1;
      return [...up.slice(common).fill('..'), ...down.slice(common)].join('/');
    },
  };
  return Object.assign(path, { posix: path });
}

/** @type {Record<string, () => object>} */
const WORKING = {
  crypto: () => ({
    webcrypto: crypto,
    subtle: crypto.subtle,
    getRandomValues: crypto.getRandomValues.bind(crypto),
    randomUUID: crypto.randomUUID?.bind(crypto),
  }),
  module: () => ({ createRequire: () => unavailable('require') }),
  path: pathModule,
  'path/posix': pathModule,
  perf_hooks: () => ({ performance }),
  process: () => ({
    env: {}, argv: [], versions: {}, browser: true,
    nextTick: (/** @type {Function} */ call, /** @type {unknown[]} */ ...given) => queueMicrotask(() => call(...given)),
  }),
  os: () => ({ EOL: '\n', tmpdir: () => '/tmp' }),
  'stream/web': () => ({ ReadableStream, WritableStream, TransformStream }),
  timers: () => ({
    setTimeout, clearTimeout, setInterval, clearInterval,
    setImmediate: (/** @type {Function} */ call, /** @type {unknown[]} */ ...given) => setTimeout(call, 0, ...given),
    clearImmediate: clearTimeout,
  }),
  'timers/promises': () => ({ setTimeout: delayed, setImmediate: (/** @type {unknown} */ value) => delayed(0, value) }),
  url: () => ({ URL, URLSearchParams, fileURLToPath: pathOfUrl }),
  util: () => ({
    TextDecoder,
    TextEncoder,
    debuglog: () => same,
    deprecate: same,
    inherits: (/** @type {Function} */ child, /** @type {Function} */ parent) =>
      Object.setPrototypeOf(child.prototype, parent.prototype),
    inspect: Object.assign(unavailable('util.inspect'), { custom: Symbol.for('nodejs.util.inspect.custom') }),
    promisify: (/** @type {Function} */ call) => (/** @type {unknown[]} */ ...given) =>
      new Promise((resolve, reject) => {
        call(...given, (/** @type {unknown} */ error, /** @type {unknown} */ value) => (error ? reject(error) : resolve(value)));
      }),
  }),
  worker_threads: () => ({ isMainThread: true, parentPort: null }),
};

export const workingMembers = (/** @type {string} */ module) => WORKING[module]?.();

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
  return Object.setPrototypeOf(Object.assign(unavailable(module), workingMembers(module)), members);
}

/**
 * The sandbox's record of what the program lacks. A `Worker` has none.
 * @type {{ lack: (kind: string, name?: string) => void, variables: (given: object) => object } | undefined}
 */
export const misses = Reflect.get(globalThis, '__clusterMisses');
