// @ts-check
// The job's files by address, `data:` and `blob:` URLs, and the record of missing files that a program requested.

import { base64ToText, Bytes, keys, match, parse } from '../../boundary/api.js';
import { JOB_URL, shortAddress, spelledPath, withoutFragment } from '../../values/addresses.js';
import { lack } from '../../values/misses.js';
import { copyCodes, excerpt } from '../../values/text.js';
import { blobSize, textIn } from '../../values/values.js';
import { warn } from '../console.js';

/** @typedef {{ content: Blob | ArrayBuffer, type: string }} Resource */

// Maps other addresses, and names that a job file cannot have, to the names of job files.
const ADDRESSES_FILE = '.cluster/addresses.json';
// Maps the paths that the user typed to the names of job files.
const PATHS_FILE = '.cluster/paths.json';
const MEDIA_TYPES = /** @type {Record<string, string>} */ ({
  cjs: 'text/javascript', css: 'text/css', csv: 'text/csv', gif: 'image/gif', html: 'text/html', jpeg: 'image/jpeg',
  jpg: 'image/jpeg', js: 'text/javascript', json: 'application/json', mjs: 'text/javascript', pdf: 'application/pdf',
  png: 'image/png', svg: 'image/svg+xml', txt: 'text/plain', wasm: 'application/wasm', webp: 'image/webp',
  xml: 'application/xml',
});
export const HTTP_TOKEN = /^[-!#$%&'*+.^\x60|~\w]+$/;
const PACKAGE_FILE = /node_modules\/|^https:..(?:\w+.jsdelivr.net|unpkg.com)\/|^https:.*@v?\d[^/]*\//;
const MAX_REQUESTS_LISTED = 20000;
const MAX_MISSING_NAMED = 3;
// The limit per shard, whose log holds 160 lines.
const MAX_MISSING_LOGGED = 50;

/** Names and contents, alternating. @type {any[]} */
let jobFileList = []; // per job
/** @type {{ contents: Record<string, Blob | ArrayBuffer>, aliases: Record<string, string> } | null} */
let jobFileIndex = null; // per job
/** The addresses that this job has requested, and whether each was found. @type {Map<string, boolean> | null} */
let webRequests = null; // per job
/** The addresses without a file since the last result, as keys. @type {Record<string, true> | null} */
let newlyMissing = null; // per shard
/** A library may cache a failed load, so later results in this executor are in doubt too. @type {string | null} */
let missedPackageFile = null; // per job
/** @type {Map<string, Blob>} */
const objectUrls = new Map();
let objectUrlCount = 0; // per executor

/** @param {any[]} list */
export function serveFiles(list) {
  jobFileList = list;
  jobFileIndex = webRequests = newlyMissing = missedPackageFile = null;
}

/**
 * Parses a MIME type as the MIME Sniffing Standard does; `null` if it is invalid.
 * @param {string} text
 */
export function parseMediaType(text) {
  const [, kind = '', subtype = '', rest = ''] = /^([^/]*)\/([^;]*?)[\t\n\r ]*(;[^]*|)$/.exec(text.trim()) ?? [];
  if (!HTTP_TOKEN.test(kind) || !HTTP_TOKEN.test(subtype)) return null;
  /** @type {Map<string, string>} */
  const parameters = new Map();
  let serialized = (kind + '/' + subtype).toLowerCase();
  for (const [, key, inQuotes, bare] of rest.matchAll(/;[\t\n\r ]*([^;=]*)(?:=(?:"((?:[^"\\]|\\[^]?)*)"?[^;]*|([^;]*)))?/g)) {
    const name = key.toLowerCase();
    const value = inQuotes?.replace(/\\([^])/g, '$1') ?? (bare?.trimEnd() || undefined);
    if (value === undefined || !HTTP_TOKEN.test(name) || /[^\t -~\x80-\xff]/.test(value) || parameters.has(name)) continue;
    parameters.set(name, value);
    serialized += ';' + name + '=' + (HTTP_TOKEN.test(value) ? value : '"' + value.replace(/["\\]/g, '\\$&') + '"');
  }
  return { serialized, charset: parameters.get('charset') };
}

/** @type {(url: string) => Resource | undefined} */
function decodeDataUrl(url) {
  const [head, label] = /^data:([^,]*),/.exec(url) ?? [];
  if (head === undefined || label === undefined) return undefined;
  const type = label.trim().replace(/; *base64$/i, '');
  let binary = unescape(url.slice(head.length).replace(/%u/g, '%25u'));
  try {
    if (type !== label.trim()) binary = base64ToText(binary);
  } catch {
    return undefined;
  }
  const bytes = new Bytes(binary.length);
  copyCodes(binary, bytes, 0, binary.length);
  return { content: bytes.buffer, type: parseMediaType(type.replace(/^;/, 'text/plain;'))?.serialized ?? 'text/plain;charset=US-ASCII' };
}

/** @param {string} address */
function jobFileAt(address) {
  if (jobFileIndex === null) {
    const contents = Object.create(null);
    for (let i = 0; i < jobFileList.length; i += 2) contents[jobFileList[i]] = jobFileList[i + 1];
    const aliases = Object.assign(Object.create(null), contents[ADDRESSES_FILE] && parse(textIn(contents[ADDRESSES_FILE], 0)));
    const paths = contents[PATHS_FILE] ? parse(textIn(contents[PATHS_FILE], 0)) : {};
    for (const path of keys(paths)) if (!(path.slice(1) in contents)) aliases[path.slice(1)] ??= paths[path];
    jobFileIndex = { contents, aliases };
  }
  const { contents, aliases } = jobFileIndex;
  const named = (/** @type {string} */ name) => contents[aliases[name] ?? name];
  let content = named(address);
  // A package's file may be given by the end of its path: `--file node_modules/pdfjs-dist/cmaps` is called `cmaps`.
  if (address.startsWith('node_modules/')) {
    for (let at = address.indexOf('/'); !content && at >= 0; at = address.indexOf('/', at + 1)) content = named(address.slice(at + 1));
  }
  return /** @type {Blob | ArrayBuffer | undefined} */ (content);
}

/** Looks an address up, and records the request. @type {(url: string) => Resource | undefined} */
export function findFile(url) {
  if (url.startsWith('data:')) return decodeDataUrl(withoutFragment(url));
  if (url.startsWith('blob:') || url.startsWith('about:')) {
    const blob = objectUrls.get(withoutFragment(url));
    return blob && { content: blob, type: blob.type };
  }
  const address = shortAddress(url);
  const content = jobFileAt(address);
  webRequests ??= new Map();
  if (webRequests.size < MAX_REQUESTS_LISTED) webRequests.set(address, content !== undefined);
  if (content === undefined) {
    lack('paths', spelledPath(url));
    (newlyMissing ??= Object.create(null))[address || '/'] = true;
    return undefined;
  }
  return { content, type: MEDIA_TYPES[/\.(\w{1,4})$/.exec(address)?.[1].toLowerCase() ?? ''] ?? 'application/octet-stream' };
}

/** @param {Blob} blob */
export function createObjectUrl(blob) {
  // Throws unless the argument is a blob.
  blobSize(blob);
  objectUrlCount += 1;
  const url = 'blob:' + JOB_URL + objectUrlCount;
  objectUrls.set(url, blob);
  return url;
}

/** @param {string} url */
export const revokeObjectUrl = (url) => void objectUrls.delete(url);

export const listRequests = () => [...webRequests ?? []];

// Returns a suffix for the message of a failed shard, since libraries rarely name the missing file.
export function missingFiles() {
  if (webRequests === null) return '';
  try {
    const missing = [...webRequests].filter(([, isFound]) => !isFound).map(([address]) => address);
    return missing.length === 0 ? '' : ' (404, not among the job\'s files: ' + missing.slice(-MAX_MISSING_NAMED).join(', ') + ')';
  } catch {
    return '';
  }
}

/**
 * Logs the line that docs/JAVASCRIPT.md promises for each file that the shard lacked, and returns a note for its result.
 * The lines come last, so that no other output displaces them. Uses only captured built-ins.
 */
export function reportMissingFiles() {
  if (newlyMissing === null) {
    return missedPackageFile === null ? null : 'The job lacks ' + missedPackageFile + ', which an earlier item on this device asked for';
  }
  const missing = keys(newlyMissing);
  newlyMissing = null;
  for (let i = 0; i < missing.length && i < MAX_MISSING_LOGGED; i += 1) warn('Missing file: ' + missing[i]);
  for (let i = 0; i < missing.length; i += 1) {
    if (match(PACKAGE_FILE, missing[i]) !== null) missedPackageFile = excerpt(missing[i], 160);
  }
  const others = missing.length > 1 ? ' and ' + (missing.length - 1) + ' more' : '';
  const name = excerpt(missing[0], 160);
  return 'The job lacks ' + name + others + ', which the program asked for; if it is needed, send it with --file';
}
