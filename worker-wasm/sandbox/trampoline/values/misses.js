// @ts-check
// The record of what the running shard has lacked (`shared/src/wire/misses.rs`). Every runtime fills it through `lack`.

import { getOwnPropertyDescriptor, indexOf, keys, stringify } from '../boundary/api.js';
import { excerpt, MAX_TEXT } from './text.js';

/** @typedef {'paths' | 'directories' | 'lost' | 'variables' | 'failedCommands'} MissKind */
/** @typedef {Record<string, Record<string, true>>} Names The names of each kind, as JSON. */

// The worker makes patterns of similar paths, so it takes far more than it passes on.
const MAX_CHARS = 4_000_000;
const MAX_LASTING = 64;

/** @type {Names | null} */
let shardMisses = null; // per shard
let missChars = 0; // per shard
/** The first misses of a JavaScript program, which may have kept a default in a variable for later shards. @type {Names | null} */
let lastingMisses = null; // per executor
let lastingCount = 0; // per executor
let hasState = false; // per job
let isOfCommand = false; // per job

/** @type {(to: Names, kind: string, json: string) => boolean} Returns whether the name is new. */
function addMiss(to, kind, json) {
  const ofKind = (to[kind] ??= /** @type {{}} */ ({ __proto__: null }));
  return ofKind[json] !== true && (ofKind[json] = true);
}

const noNames = () => /** @type {Names} */ (/** @type {{}} */ ({ __proto__: null }));

/**
 * Must precede the loading of each job.
 * @param {boolean} isForeign Whether a language runtime keeps the program's state.
 * @param {boolean} isCommand Whether each shard is a fresh process.
 * @param {boolean} isSameProgram Whether the program may have the state of the previous job.
 */
export function beginMisses(isForeign, isCommand, isSameProgram) {
  hasState = !isForeign && !isCommand;
  isOfCommand = isCommand;
  shardMisses = null;
  missChars = 0;
  if (hasState && isSameProgram) return;
  lastingMisses = null;
  lastingCount = 0;
}

/** Job code can call this too, which only puts its own job in doubt. @type {(kind: MissKind, name?: string) => void} */
export function lack(kind, name = '') {
  const isList = kind === 'paths' || kind === 'directories' || kind === 'lost' || kind === 'variables';
  if (typeof name !== 'string' || !(isList || kind === 'failedCommands') || (isList && missChars > MAX_CHARS)) return;
  const json = stringify(excerpt(name, MAX_TEXT));
  if (addMiss((shardMisses ??= noNames()), kind, json)) missChars += json.length;
  if (hasState && isList && lastingCount < MAX_LASTING && addMiss((lastingMisses ??= noNames()), kind, json)) lastingCount += 1;
}

const NativeProxy = Proxy;

/** @type {(read: (files: any, name: string | symbol) => any) => (files: object, name: string | symbol) => any} */
const notingFile = (read) => (files, name) => {
  if (typeof name === 'string' && !(name in files) && indexOf(name, '.cluster/') !== 0) lack('paths', name);
  return read(files, name);
};

const FILE_TRAPS = {
  __proto__: null,
  get: notingFile((files, name) => files[name]),
  has: notingFile((files, name) => name in files),
  getOwnPropertyDescriptor: notingFile(getOwnPropertyDescriptor),
};

/** Returns the `files` of a JavaScript program, which records the names that it lacks. @param {object} files */
export const watchedFiles = (files) => new NativeProxy(files, FILE_TRAPS);

/** Returns the shard's record as a field of its reply, and begins the next one. */
export function takeMisses() {
  if (shardMisses === null && lastingMisses === null) return '';
  const own = shardMisses ?? noNames();
  let text = '\tx{"isOfCommand":' + isOfCommand + ',"isFull":' + (missChars > MAX_CHARS);
  for (const kind in lastingMisses) {
    for (const json in lastingMisses[kind]) addMiss(own, kind, json);
  }
  for (const kind in own) {
    const all = keys(own[kind]);
    let list = '';
    for (let i = 0; i < all.length; i += 1) list += (i === 0 ? '' : ',') + all[i];
    text += ',"' + kind + '":' + (kind === 'failedCommands' ? '1' : '[' + list + ']');
  }
  shardMisses = null;
  missChars = 0;
  return text + '}';
}
