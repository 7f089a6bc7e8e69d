// @ts-check
// The Python runtime bundle in Node, called as an executor's trampoline calls it.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { brotliDecompressSync } from 'node:zlib';

const root = join(import.meta.dirname, '../../..');
const pack = brotliDecompressSync(readFileSync(process.env.PYTHON_PACK ?? join(root, 'dist/python.pack')));
const mirror = process.env.PYTHON_WHEELS ?? join(root, 'target/python-wheels');
/** The directory with the mirror's wheels as a server edits them. */
export const served = process.env.SERVED_WHEELS ?? join(mirror, 'served');
export const nativePython = join(mirror, '../python-client/bin/python');
/** NumPy's loops for AVX-512 are no reference: with them, `power.reduce` and `arctan2.reduce` skip elements. */
const nativeVariables = { ...process.env, NPY_DISABLE_CPU_FEATURES: 'X86_V4' };

// Pyodide must not see that this is Node, and a channel of its scheduler would keep the process alive.
for (const name of ['process', 'MessageChannel']) Reflect.deleteProperty(globalThis, name);

/** @type {Set<WebAssembly.Module>} V8 compiles the interpreter only once while its module is held, as a device's frame does. */
const held = new Set();

/** @typedef {Record<string, string | Uint8Array>} Contents */

/** @param {Buffer} data */
const storedFile = (data) => ({
  size: data.length,
  bytes: () => new Uint8Array(data),
  read: (/** @type {number} */ from, /** @type {number} */ to) => new Uint8Array(data.subarray(from, to)),
});

/** @param {Contents} contents */
function filesOf(contents) {
  const entries = Object.entries(contents).map(([name, content]) => {
    const data = Buffer.from(content);
    const hash = createHash('sha256').update(data).digest('hex');
    return /** @type {const} */ ([name, { ...storedFile(data), hash }]);
  });
  return Object.fromEntries(entries);
}

/**
 * Returns wheels of the test mirror, under the names that the server gives them.
 * @param {string[]} names
 */
export function wheels(...names) {
  const files = readdirSync(served).filter((file) => names.includes(file.split('-')[0]));
  return Object.fromEntries(files.map((file) => [`:wheels/${file.split('-')[0]}.whl`, readFileSync(join(served, file))]));
}

export const scientificWheels = () => wheels('numpy', 'scipy', 'pandas', 'scikit_learn', 'joblib', 'threadpoolctl', 'python_dateutil', 'pytz', 'six', 'tzdata');

/**
 * Returns a wheel with these files.
 * @param {Record<string, string>} members
 */
export function wheel(members) {
  const script = `import io, json, sys, zipfile
data = io.BytesIO()
with zipfile.ZipFile(data, 'w') as archive:
    for name, text in json.load(sys.stdin).items(): archive.writestr(zipfile.ZipInfo(name), text, zipfile.ZIP_DEFLATED)
sys.stdout.buffer.write(data.getvalue())`;
  return execFileSync(nativePython, ['-S', '-c', script], { input: JSON.stringify(members) });
}

/** Returns NumPy's own browser wheel, which is newer than Pyodide's build. No server applies the profile to it. */
export function numpyFromPypi(hasProfile = false) {
  const directory = join(hasProfile ? served : mirror, 'pypi');
  return { ':wheels/numpy.whl': readFileSync(join(directory, readdirSync(directory)[0])) };
}

/**
 * Returns the source of a job in this directory.
 * @param {string} name
 */
export const program = (name) => readFileSync(join(import.meta.dirname, name), 'utf8');

/**
 * Runs a script of this directory in the Python client's test environment, and parses its output.
 * @param {string} name
 * @param {string[]} args
 */
export function nativeResult(name, ...args) {
  const output = execFileSync(nativePython, [join(import.meta.dirname, name), ...args], { env: nativeVariables, maxBuffer: Infinity });
  return JSON.parse(output.toString());
}

/**
 * @param {string} code
 * @param {{ files?: Contents, args?: unknown, seed?: number, hasItems?: boolean, isRepeatable?: boolean }} options
 */
export function job(code, { files: contents = {}, args = {}, seed = 1, hasItems = false, isRepeatable = false } = {}) {
  const files = filesOf(contents);
  const filesKey = Object.entries(files).map(([name, file]) => name + file.hash).join();
  return { code, args: JSON.stringify(args), seed, hasItems, isRepeatable, files, filesKey };
}

/**
 * Starts an executor that keeps no snapshots. Its `compile` takes a turn for a job, and returns the bytecode that has grown.
 * @param {Record<string, Uint8Array>} cache the device's bytecode
 * @param {boolean} hasUnsafeWasmGc whether the device is like iOS 18
 * @param {object} members further ones of the host
 */
export async function startExecutor(cache = {}, hasUnsafeWasmGc = false, members = {}) {
  /** @type {string[]} */
  const lines = [];
  /** @type {Uint8Array[]} */
  const buffers = [];
  /** @type {string[]} Each entry of the record of misses, as `KIND NAME`. */
  const misses = [];
  let itemFiles = filesOf({});
  const host = {
    console: {
      log: (/** @type {string} */ line) => lines.push(line),
      warn: (/** @type {string} */ line) => lines.push(`warn: ${line}`),
    },
    hasUnsafeWasmGc,
    hold: (/** @type {WebAssembly.Module} */ module) => held.add(module),
    lack: (/** @type {string} */ kind, name = '') => void misses.push(`${kind} ${name}`),
    restartClock() {},
    // This process's globals are also those of the tests.
    keepRealm: () => () => true,
    itemFiles: () => itemFiles,
    bytesJson: (/** @type {Uint8Array} */ bytes) => `{"$bytes":${buffers.push(bytes.slice()) - 1}}`,
    cached: (/** @type {string} */ name) => cache[name] && storedFile(Buffer.from(cache[name])),
    ...members,
  };
  const end = 8 + Number(pack.toString('latin1', 0, 8));
  const start = new Function('pack', 'host', `"use strict"; return (async () => {${pack.toString('utf8', 8, end)}\n})()`);
  const runtime = await start(new Uint8Array(pack.buffer, pack.byteOffset + end, pack.length - end), host);

  /**
   * Loads a job and runs one shard. Returns its value, or `{ error, stack }`.
   * @param {ReturnType<typeof job>} loaded
   * @param {unknown} [item]
   * @param {Contents} named the files that the item names
   */
  async function call(loaded, item, named = {}) {
    lines.length = buffers.length = 0;
    const run = await runtime.load(loaded);
    itemFiles = filesOf(named);
    /** @type {string} */
    const reply = run(item === undefined ? null : JSON.stringify(item), 0, 1, 0);
    if (reply[0] === '=') return JSON.parse(reply.slice(reply.indexOf('\n')));
    const [error, stack] = JSON.parse(reply.slice(1));
    return { error, stack };
  }

  /** @param {ReturnType<typeof job>} first */
  async function compile(first) {
    const grown = {};
    const turn = { maxSnapshotBytes: 0, useUpload() {}, cache: (/** @type {object} */ entries) => Object.assign(grown, entries), end() {} };
    await runtime.preload(first, async () => turn);
    return grown;
  }
  return { runtime, call, compile, lines, buffers, misses };
}

/** @typedef {{ bytecode: Record<string, Buffer>, snapshots: Record<string, Buffer>, maxSnapshotBytes: number }} Device */

/** @returns {Device} */
export const newDevice = (maxSnapshotBytes = 256 << 20) => ({ bytecode: {}, snapshots: {}, maxSnapshotBytes });

/**
 * Starts an executor for a job with what a device has, and stores what it derives. `events` lists the steps of its turn.
 * @param {Device} device
 * @param {ReturnType<typeof job>} first
 * @param {object} members further ones of the host
 */
export async function startOn(device, first, members = {}) {
  const cached = (/** @type {string} */ name) => device.bytecode[name] && storedFile(device.bytecode[name]);
  const executor = await startExecutor({}, false, { cached, ...members });
  /** @type {string[]} */
  const events = [];
  /** @type {Set<string>} The uploads that take part. */
  const used = new Set();
  let common = '';
  const keyOf = (/** @type {Iterable<string>} */ uploads) => [common, ...[...uploads].sort().map((name) => first.files[name].hash)].join(' ');
  await executor.runtime.preload(first, async (/** @type {string} */ recipe) => {
    const names = Object.keys(first.files).filter((name) => name.startsWith(':wheels/'));
    const uploads = names.filter((name) => /[0-9a-f]{64}/.test(name));
    common = recipe + names.filter((name) => !uploads.includes(name)).map((name) => name + first.files[name].hash);
    const subsets = uploads.reduce((all, name) => all.flatMap((it) => [it, [...it, name]]), /** @type {string[][]} */ ([[]]));
    const found = subsets.sort((a, b) => b.length - a.length).find((it) => device.snapshots[keyOf(it)]);
    for (const name of found ?? []) used.add(name);
    return {
      useUpload: (/** @type {string} */ name) => used.add(name),
      snapshot: found && storedFile(device.snapshots[keyOf(found)]),
      maxSnapshotBytes: device.maxSnapshotBytes,
      cache(/** @type {Record<string, Uint8Array>} */ entries) {
        for (const [name, bytes] of Object.entries(entries)) device.bytecode[name] = Buffer.from(bytes);
        if (Object.keys(entries).length > 0) events.push('bytecode');
      },
      end: () => events.push('end'),
    };
  });
  /** @type {Buffer[]} */
  const parts = [];
  if (await executor.runtime.snapshot((/** @type {Uint8Array} */ part) => parts.push(Buffer.from(part)))) {
    device.snapshots[keyOf(used)] = Buffer.concat(parts);
    events.push(parts.length > 2 ? 'snapshot' : 'record');
  }
  return { ...executor, events, key: keyOf(used) };
}
