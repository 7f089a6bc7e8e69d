// @ts-check
// The process of a Node script that runs as a command (`docs/dev/COMMAND_LINES.md`). The whole bundle, with this file first, is
// evaluated again for each item, so no module keeps state. After each item, the sandbox restores the globals and the built-in objects.

import { builtin, misses } from './node_builtin.js';
import { directoryAt, lackPath, mount, requestFile, watchMisses } from './node_fs.js';
import { mountTree, treeOf } from './node_tree.js';

/**
 * @typedef {Record<string, any>} Module
 * @typedef {import('./node_fs.js').StoredFile} StoredFile
 * @typedef {{ argv: string[], stdin?: string, files: Record<string, string | Uint8Array | StoredFile> } & Layout} CommandLine
 * @typedef {{ directories: string[], modified: Record<string, number> }} Layout
 * @typedef {{ command: Layout & Module, tree: import('./node_tree.js').Tree }} SharedInput
 */

const MAX_STREAM_BYTES = 256 << 20;
// `O_EXCL` and `O_TRUNC`.
const REPLACING_FLAGS = 0o1200;
// Node's exit code for a top-level `await` that nothing can settle.
const UNSETTLED_CODE = 13;
/** Thrown by `process.exit`, to leave the code that has called it. */
const EXIT = new Error('process.exit() was called');

/** @type {(content: string | Uint8Array | StoredFile) => StoredFile} */
function fileOf(content) {
  const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : content;
  return bytes instanceof Uint8Array ? { size: bytes.length, bytes: () => bytes } : bytes;
}

/** Reads what all items of the job have. @returns {SharedInput} */
function readSharedInput() {
  const files = Reflect.get(globalThis, 'files');
  const [command, paths] = ['command', 'paths'].map((name) => files[`.cluster/${name}.json`].json());
  return { command, tree: treeOf(command.directories, Object.entries(paths).map(([path, name]) => [path, files[name]])) };
}

/**
 * Puts the files of a command line in place. Returns a function that reports what the script did to them.
 * @type {(polyfill: Module, line: CommandLine, shared: SharedInput) => () => object}
 */
function mountFiles(polyfill, line, { command, tree }) {
  const { vol } = polyfill;
  /** @type {Map<string, Module>} */
  const unchanged = new Map();
  /** @type {(path: string, node: Module) => void} */
  const watch = (path, node) => {
    unchanged.set(path, node);
    node.mtime = new Date(line.modified[path] ?? command.modified[path]);
    node.on('change', () => unchanged.delete(path));
  };
  mountTree(polyfill, vol.root, '', tree, watch);
  for (const path of line.directories) directoryAt(vol, path.split('/').filter(Boolean));
  const own = Object.keys(line.files);
  for (const path of own) watch(path, mount(polyfill, path, fileOf(line.files[path])));
  /** @type {Set<string>} */
  const missed = new Set();
  const isOfPackage = (/** @type {string} */ path) => path.startsWith('/node_modules/');
  /** @type {Set<string>} The paths that the script has filled before it looked for them. */
  const replaced = new Set();
  watchMisses(polyfill, (path) => (isOfPackage(path) ? requestFile(polyfill, path) : replaced.has(path) || missed.add(path)));
  const openFile = vol.openFile.bind(vol);
  vol.openFile = (/** @type {string} */ name, /** @type {number} */ flags, /** @type {unknown[]} */ ...rest) => {
    if (flags & REPLACING_FLAGS) replaced.add(builtin('path').resolve(name));
    return openFile(name, flags, ...rest);
  };
  return () => {
    /** @type {Map<string, Module>} */
    const nodes = new Map();
    const pending = [{ path: '', link: vol.root }];
    for (const { path, link } of pending) {
      nodes.set(path, link.getNode());
      // The files of a renamed directory are new ones.
      if (link.treePath !== path) link.mountAll?.();
      for (const [name, child] of Object.entries(link.children)) {
        if (name !== '.' && name !== '..') pending.push({ path: `${path}/${name}`, link: child });
      }
    }
    const written = [...nodes].filter(([path, node]) =>
      node.isFile() && unchanged.get(path) !== node && !/^\/dev\/(std|null)/.test(path) && !(isOfPackage(path) && Object.hasOwn(node, 'getSize')));
    // What the script wants from a directory is recorded by itself.
    const isOwn = (/** @type {string} */ path) => nodes.get(path)?.isDirectory() || (nodes.has(path) && /^\/tmp\/[^/]+$/.test(path));
    for (const path of missed) if (!isOwn(path)) lackPath('paths', path);
    return {
      written: Object.fromEntries(written.map(([path, node]) => [path, new Uint8Array(node.buf ?? [])])),
      removed: own.filter((path) => !nodes.has(path)),
    };
  };
}

/** @type {(owner: object, name: string, value: unknown) => void} */
const replace = (owner, name, value) => void Reflect.defineProperty(owner, name, { value, writable: true, configurable: true });

/** Counts what would keep Node's event loop alive, through replacements of the functions that start it. */
class EventLoop {
  /** @type {Set<unknown>} */
  #pending = new Set();
  #isDrained = false;
  #isClosed = false;
  #setTimeout = setTimeout.bind(globalThis);
  #onIdle = () => {};

  constructor() {
    for (const name of ['Timeout', 'Interval']) {
      const [start, clear] = [`set${name}`, `clear${name}`].map((it) => Reflect.get(globalThis, it).bind(globalThis));
      replace(globalThis, `set${name}`, this.#timer(start, name === 'Interval'));
      replace(globalThis, `clear${name}`, (/** @type {unknown} */ timer) => {
        clear(Number(timer));
        this.#end(Number(timer));
      });
    }
    replace(globalThis, 'setImmediate', (/** @type {Function} */ call, /** @type {unknown[]} */ ...given) => setTimeout(call, 0, ...given));
    replace(globalThis, 'clearImmediate', clearTimeout);
    const bodies = ['arrayBuffer', 'blob', 'bytes', 'json', 'text'];
    this.#track(globalThis, ['fetch', 'createImageBitmap']);
    this.#track(WebAssembly, ['compile', 'instantiate', 'compileStreaming', 'instantiateStreaming']);
    this.#track(crypto.subtle, ['decrypt', 'deriveBits', 'deriveKey', 'digest', 'encrypt', 'exportKey', 'generateKey', 'importKey', 'sign', 'verify']);
    for (const { prototype } of [Blob, Response]) this.#track(prototype, bodies);
  }

  /** @type {(start: Function, repeats: boolean) => (call: Function, ms: number, ...given: unknown[]) => object} */
  #timer(start, repeats) {
    return (call, ms, ...given) => {
      const id = start(() => {
        if (!repeats) this.#end(id);
        if (!this.#isClosed) call(...given);
      }, ms);
      const timer = { ref: () => (this.#pending.add(id), timer), unref: () => (this.#end(id), timer), [Symbol.toPrimitive]: () => id };
      return timer.ref();
    };
  }

  /** @type {(owner: Module | undefined, names: string[]) => void} */
  #track(owner = {}, names) {
    for (const name of names.filter((it) => it in owner)) {
      replace(owner, name, new Proxy(owner[name], {
        apply: (call, self, given) => {
          const promise = Reflect.apply(call, self, given);
          this.#pending.add(promise);
          return promise.finally(() => (this.#isClosed ? new Promise(() => {}) : this.#end(promise)));
        },
      }));
    }
  }

  /** @param {unknown} work */
  #end(work) {
    if (this.#pending.delete(work) && this.#pending.size === 0) this.#onIdle();
  }

  /** Resolves once nothing is pending, and the browser has had the time to report unhandled rejections. */
  async drained() {
    for (let quiet = 0; quiet < 2; quiet = this.#pending.size > 0 ? 0 : quiet + 1) {
      if (this.#pending.size > 0) await new Promise((resolve) => (this.#onIdle = () => resolve(undefined)));
      await new Promise((resolve) => this.#setTimeout(resolve, 0));
    }
    this.#isDrained = true;
  }

  /** Ends all callbacks. Resolves once the browser has reported the last rejections, which would else fail the next item. */
  async close() {
    this.#isClosed = true;
    for (let turn = 0; turn < 2 && !this.#isDrained; turn += 1) await new Promise((resolve) => this.#setTimeout(resolve, 0));
  }
}

/**
 * Connects descriptors 0 to 2 and `process.stdin`, `stdout` and `stderr`. Returns the chunks written to the last two.
 * @type {(modules: Module, input: StoredFile) => Uint8Array[][]}
 */
function connectStreams({ polyfill, process, stream }, input) {
  const { vol, Buffer } = polyfill;
  vol.fds[0].node.buf = Buffer.from(input.bytes());
  mount(polyfill, '/dev/null', fileOf(''));
  let stdin = /** @type {unknown} */ (undefined);
  Object.defineProperty(process, 'stdin', { get: () => (stdin ??= Object.assign(vol.createReadStream('/dev/stdin'), { fd: 0 })), configurable: true });
  return ['stdout', 'stderr'].map((name, index) => {
    /** @type {Uint8Array[]} */
    const chunks = [];
    let size = 0;
    const keep = (/** @type {Uint8Array} */ bytes) => {
      if ((size += bytes.length) > MAX_STREAM_BYTES) throw new RangeError(`the script printed more than ${MAX_STREAM_BYTES >> 20} MiB`);
      chunks.push(bytes);
      return bytes.length;
    };
    const { node } = vol.fds[index + 1];
    node.removeAllListeners().write = (/** @type {Uint8Array} */ bytes, offset = 0, length = bytes.length) =>
      keep(Buffer.from(bytes.subarray(offset, offset + length)));
    const write = (/** @type {Uint8Array} */ chunk, /** @type {string} */ _encoding, /** @type {() => void} */ done) => (keep(Buffer.from(chunk)), done());
    process[name] = Object.assign(new stream.Writable({ write, highWaterMark: MAX_STREAM_BYTES }), { fd: index + 1 });
    return chunks;
  });
}

/**
 * Sets up the process. Returns the function that waits for the script's end, and resolves with the item's result.
 * @param {CommandLine} line
 * @param {Module} modules Node's modules by name, and the `polyfill` of `fs`.
 * @param {{ input?: SharedInput }} kept Lasts from item to item, so that none pays for the files that it does not use.
 * @returns {(evaluated: Promise<unknown>) => Promise<object>}
 */
export function startProcess(line, modules, kept) {
  const { polyfill, process, events, path, util } = modules;
  const { Buffer } = polyfill;
  const shared = (kept.input ??= readSharedInput());
  const { command } = shared;
  const fileChanges = mountFiles(polyfill, line, shared);
  const streams = connectStreams(modules, fileOf(line.files[line.stdin ?? ''] ?? ''));
  const loop = new EventLoop();
  const emitter = new events.EventEmitter();
  for (const name of ['on', 'once', 'off', 'addListener', 'removeListener', 'emit']) process[name] = emitter[name].bind(emitter);

  /** @type {(name: string) => (...values: unknown[]) => void} */
  const printer = (name) => (...values) => void process[name].write(`${util.format(...values)}\n`);
  const [log, error] = [printer('stdout'), printer('stderr')];
  const dir = (/** @type {unknown} */ value, /** @type {object} */ options) => log(util.inspect(value, options));
  const unsupported = (/** @type {string} */ name) => () => {
    throw new Error(`${name} is not available on devices`);
  };
  const { table, group, count } = Object.fromEntries(['table', 'group', 'count'].map((name) => [name, unsupported(`console.${name}`)]));
  const assert = (/** @type {unknown} */ holds, /** @type {unknown[]} */ ...values) => holds || error(['Assertion failed', util.format(...values)].filter(Boolean).join(': '));
  replace(globalThis, 'console', { ...console, log, info: log, debug: log, error, warn: error, trace: error, dir, assert, table, group, count });
  replace(globalThis, 'process', process);
  replace(globalThis, 'Buffer', Buffer);
  performance.clearMarks();
  performance.clearMeasures();

  /** @type {(result: object) => void} */
  let resolve;
  const result = new Promise((settle) => (resolve = settle));
  let hasEnded = false;
  const end = () => {
    if (hasEnded) return;
    hasEnded = true;
    try {
      emitter.emit('exit', process.exitCode ?? 0);
    } catch (thrown) {
      fail(thrown);
    }
    const [stdout, stderr] = streams.map((chunks) => new Uint8Array(Buffer.concat(chunks)));
    const exit = Number(process.exitCode ?? 0) & 0xff;
    if (!command.okExit.includes(exit)) misses?.lack('failedCommands');
    resolve({ exit, stdout, stderr, ...fileChanges() });
  };
  /** @type {(thrown: unknown, event?: string) => void} */
  const fail = (thrown, event = 'uncaughtException') => {
    if (thrown === EXIT || (!hasEnded && emitter.emit(event, thrown))) return;
    error(thrown);
    process.exitCode = 1;
    end();
  };
  const variables = { ...command.env };
  Object.assign(process, {
    argv: ['node', path.resolve(command.argv0), ...line.argv],
    env: misses?.variables(variables),
    chdir: unsupported('process.chdir'),
    exit(code = process.exitCode) {
      process.exitCode = code;
      end();
      throw EXIT;
    },
  });
  const onError = (/** @type {ErrorEvent} */ event) => fail(event.error ?? event.message);
  const onRejection = (/** @type {PromiseRejectionEvent} */ event) => fail(event.reason, 'unhandledRejection');
  // The script may replace the global.
  const stopListening = removeEventListener;
  addEventListener('error', onError);
  addEventListener('unhandledrejection', onRejection);

  return async (evaluated) => {
    let isEvaluated = false;
    void evaluated.catch(fail).then(() => (isEvaluated = true));
    void loop.drained().then(() => {
      if (!isEvaluated && !hasEnded) {
        error('Warning: the script awaits a promise that nothing settles');
        process.exitCode ??= UNSETTLED_CODE;
      }
      end();
    });
    await result;
    await loop.close();
    stopListening('error', onError);
    stopListening('unhandledrejection', onRejection);
    return result;
  };
}
