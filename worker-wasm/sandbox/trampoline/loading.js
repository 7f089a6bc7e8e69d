// @ts-check
// JavaScript modules that have run in this executor. The next job of the session reuses one with all that it has loaded.

const MAX_MODULES = 4;
const PACK_PREFIX = '.cluster/packs/';
const REPEATS_FILE = '.cluster/repeats.json';

/** The number of equal items before an item, by its index (`crates/cli/src/job/incremental.rs`). @type {object | null} */
let itemRepeats = null;

/** @type {(index: number) => number} */
const repeatsBefore = (index) => (itemRepeats && getOwnPropertyDescriptor(itemRepeats, index)?.value) ?? 0;

/**
 * Gives a repeated item other random numbers than the equal ones before it, whose generator state is the same.
 * @type {(table: Float64Array, row: number) => void}
 */
function varyRepeatedSeed(table, row) {
  let mixed = repeatsBefore(table[row + 1]);
  if (mixed === 0) return;
  for (let at = row + 5; at < row + 9; at += 1) {
    mixed = imul(mixed ^ table[at], 0x2c1b3c6d);
    mixed = imul(mixed ^ (mixed >>> 15), 0x297a2d39);
    table[at] = mixed ^= mixed >>> 15;
  }
}

/** @typedef {{ code: string, fileList: string, main: unknown, seed: number | null }} LoadedModule */

/** @type {Record<number, LoadedModule | undefined>} */
const loadedModules = Object.create(null);
let nextModule = 0;

/**
 * Whether a file's content is a range of a pack. A blob for each would take seconds to create.
 * @param {object} content
 */
const isPacked = (content) => getPrototypeOf(content) === null;

/**
 * Returns the position in its pack at which reading a packed file ends.
 * @type {(content: { from: number, size: number }, to?: number) => number}
 */
const endInPack = ({ from, size }, to = size) => from + (to < size ? to : size);

/**
 * Replaces each pack among a job's files by the files in it (`crates/cli/src/job/program/packs.rs`). A pack that is
 * malformed stays a file of its own.
 * @param {{ files: any[], hashes?: string[] }} load Its `files` alternate between name and content.
 */
function unpackFiles(load) {
  const listed = load.files;
  itemRepeats = null;
  /** @type {any[]} */
  const list = [];
  /** @type {string[]} */
  const hashes = [];
  /** @type {Record<string, boolean>} */
  const isTaken = { __proto__: /** @type {any} */ (null) };
  /** @type {(name: string, content: unknown, hash: string) => void} */
  const add = (name, content, hash) => {
    isTaken[name] = true;
    if (name === REPEATS_FILE) {
      try {
        itemRepeats = { ...parse(fileOf(content, hash).text()) };
        return;
      } catch {
        // It is a file of the user's own.
      }
    }
    define(list, list.length, name, true);
    define(list, list.length, content, true);
    define(hashes, hashes.length, hash, true);
  };
  for (let i = 0; i < listed.length; i += 2) isTaken[listed[i]] = true;
  for (let i = 0; i < listed.length; i += 2) {
    const pack = listed[i + 1];
    try {
      if (indexOf(listed[i], PACK_PREFIX) === 0) {
        let from = 8 + +textIn(pack, 0, 8);
        const members = parse(textIn(pack, 8, from));
        for (let m = 0; m < members.length; m += 1) {
          const { 0: name, 1: size, 2: hash } = members[m];
          // The server vouches for names with a colon, and caches that all keys share are derived from those files.
          if (typeof name === 'string' && name[0] !== ':' && !isTaken[name]) add(name, { __proto__: null, pack, from, size }, hash);
          from += size;
        }
        continue;
      }
    } catch {
      // The program finds the pack in place of the files that it expects.
    }
    add(listed[i], pack, load.hashes?.[i / 2] ?? listed[i]);
  }
  define(load, 'files', list, true);
  define(load, 'hashes', hashes, true);
}

/** Makes `Math.random` follow from the job alone, as it must while a module loads. */
function seedForLoading() {
  seedRandom([job.seed | 0, 1, 2, 3], 0);
  setRandom(job.isSeeded ? seededRandom : nativeRandom);
}

/** Compiles the job's code. If it is a module, runs its top level, so that no shard's time limit applies to that. */
async function loadProgram() {
  for (let i = 0; i < MAX_MODULES; i += 1) {
    const known = loadedModules[i];
    if (known === undefined || known.code !== job.code || known.fileList !== job.fileList) continue;
    if (known.seed !== null && known.seed !== job.seed) continue;
    ({ main } = known);
    isModule = true;
    return;
  }
  await awaitable(compileJob());
  // A top level that reads the shard's data runs with the first shard.
  if (!isModule || indexOf(job.code, '__BRAIN__') >= 0) return;
  seedForLoading();
  try {
    main = (await supervised(awaitable(body()))).value;
  } catch {
    // The first shard runs it again, and reports the error.
    linesWritten = 0;
    return;
  }
  // A fresh executor would hit the same trap, for example in feature detection.
  trapMessage = null;
  const hasDrawn = rng[1] !== 1 || rng[2] !== 2 || rng[3] !== 3;
  loadedModules[nextModule] = { code: job.code, fileList: job.fileList, main, seed: hasDrawn ? job.seed : null };
  nextModule = (nextModule + 1) % MAX_MODULES;
}
