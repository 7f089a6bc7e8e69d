// @ts-check
// The files that `cluster` adds to a job: packs of small files, and the list of repeated items.

import { define, getOwnPropertyDescriptor, imul, indexOf, parse } from '../boundary/api.js';
import { fileOf, textIn } from '../values/values.js';

const PACK_PREFIX = '.cluster/packs/';
const REPEATS_FILE = '.cluster/repeats.json';

/** The number of equal items before an item, by its index (`crates/cli/src/job/incremental.rs`). @type {object | null} */
let itemRepeats = null; // per job

/** @type {(index: number) => number} */
export const repeatsBefore = (index) => (itemRepeats && getOwnPropertyDescriptor(itemRepeats, index)?.value) ?? 0;

/**
 * Gives a repeated item other random numbers than the equal ones before it, whose generator state is the same.
 * @type {(table: Float64Array, row: number) => void}
 */
export function varyRepeatedSeed(table, row) {
  let mixed = repeatsBefore(table[row + 1]);
  if (mixed === 0) return;
  for (let at = row + 5; at < row + 9; at += 1) {
    mixed = imul(mixed ^ table[at], 0x2c1b3c6d);
    mixed = imul(mixed ^ (mixed >>> 15), 0x297a2d39);
    table[at] = mixed ^= mixed >>> 15;
  }
}

/**
 * Replaces each pack among a job's files by the files in it (`crates/cli/src/job/program/packs.rs`). A pack that is
 * malformed stays a file of its own.
 * @param {{ files: any[], hashes?: string[] }} load Its `files` alternate between name and content.
 */
export function unpackFiles(load) {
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
