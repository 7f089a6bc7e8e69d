// Values as they travel: what JSON has no form for, and what is said of it.
//
// Programs exchange `{"$bytes":"<base64>"}` and infinities in both directions, and get `{"$file":"<hash>"}` in items. What
// cannot be sent is an error to them. Scripts get what `JSON.stringify` makes of it, and a note.

import {
  base64ToText, bufferLength, Bytes, define, eachOfMap, eachOfSet, freeze, getOwnPropertyDescriptor, getPrototypeOf,
  getter, indexOf, isArray, keys, kindOf, listLength, match, NativeTypeError, ObjectPrototype, parse, readBytes,
  reader, readText, sliceFile, sliceText, sortList, stringify, textOf,
} from '../boundary/api.js';
import { referenceTo } from './binary.js';
import { job } from './job.js';
import { describe } from './look.js';
import { copyCodes, decoderOf, isValidText } from './text.js';

// Stored files come as blobs, which take no memory here. WebKit lets no executor read one, so there they come as buffers.
function isBuffer(file) {
  try {
    return bufferLength(file) >= 0;
  } catch {
    return false;
  }
}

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

// A copy; up to the end without `to`.
export function bytesIn(file, from, to) {
  if (isPacked(file)) return bytesIn(file.pack, file.from + from, endInPack(file, to));
  if (!isBuffer(file)) return new Bytes(readBytes(reader, sliceFile(file, from, to)));
  return new Bytes(new Bytes(file, from, (to ?? bufferLength(file)) - from));
}

const DECODERS = { __proto__: null, 0xfffe: decoderOf('utf-16le'), 0xfeff: decoderOf('utf-16be'), 0: decoderOf('utf-8') };

// In UTF-8, unless a byte order mark says otherwise.
export function textIn(file, from, to) {
  if (isPacked(file)) return textIn(file.pack, file.from + from, endInPack(file, to));
  if (!isBuffer(file)) return readText(reader, sliceFile(file, from, to));
  const bytes = bytesIn(file, from, to);
  return (DECODERS[(bytes[0] << 8) | bytes[1]] ?? DECODERS[0])(bytes);
}

// The same for a whole file, but bytes that are no text are an error, where a decoder replaces them with U+FFFD.
function exactTextIn(file) {
  const text = textIn(file, 0);
  const replaced = indexOf(text, '\ufffd');
  if (replaced < 0) return text;
  const bytes = bytesIn(file, 0);
  const mark = (bytes[0] << 8) | bytes[1];
  const encoding = mark === 0xfffe ? 'UTF-16LE' : mark === 0xfeff ? 'UTF-16BE' : 'UTF-8';
  if (isValidText(bytes, encoding)) return text;
  let line = 1;
  for (let at = indexOf(text, '\n'); at >= 0 && at < replaced; at = indexOf(text, '\n', at + 1)) line += 1;
  throw new NativeTypeError('line ' + line + ' of the file is not valid ' + encoding
    + "; name its encoding, as in new TextDecoder('windows-1252').decode(file.bytes())");
}

// A stored file as job code reads it.
export const blobSize = getter(Blob.prototype, 'size');
export function fileOf(file, hash) {
  let known = null;
  const text = () => {
    if (known === null) known = exactTextIn(file);
    return known;
  };
  const size = isPacked(file) ? file.size : isBuffer(file) ? bufferLength(file) : blobSize(file);
  return freeze({ text, json: () => parse(text()), bytes: () => bytesIn(file, 0), size, hash });
}

// Files by their names or hashes, which stand before each in the list.
export function filesOf(list, hashes, wrap = fileOf) {
  const files = { __proto__: null };
  for (let i = 0; i < list.length; i += 2) define(files, list[i], wrap(list[i + 1], hashes?.[i / 2] ?? list[i]), false);
  return freeze(files);
}

// Those that items of the message name.
export let itemFiles = null; // per message

export function setItemFiles(list) {
  itemFiles = filesOf(list);
}

function revived(name, value) {
  if (typeof value !== 'object' || value === null) return value;
  const hash = getOwnPropertyDescriptor(value, '$file');
  if (hash !== undefined) {
    const file = itemFiles[hash.value];
    const path = getOwnPropertyDescriptor(value, 'name');
    return file === undefined || path === undefined ? file ?? value : freeze({ ...file, name: path.value });
  }
  const base64 = getOwnPropertyDescriptor(value, '$bytes');
  if (base64 === undefined) return value;
  if (typeof base64.value?.bytes === 'function') return base64.value.bytes();
  const text = base64ToText(base64.value);
  const bytes = new Bytes(text.length);
  copyCodes(text, bytes, 0, text.length);
  return bytes;
}

const SIXTEEN_DIGITS = /(?:^|[^\d."])\d{16}/;
const JSON_TOKEN = /\\.|"|-?(\d+)([.eE][\d.eE+-]*)?/g;
// 2^53, above which numbers skip integers.
const LARGEST_EXACT = '9007199254740992';

// Puts quotes around the integers that a number would round. They are ids, and arrive as text from a CSV file too.
function quoteLongIntegers(json) {
  let quoted = '';
  let copied = 0;
  let isInString = false;
  JSON_TOKEN.lastIndex = 0;
  for (let token = match(JSON_TOKEN, json); token !== null; token = match(JSON_TOKEN, json)) {
    if (token[0] === '"') isInString = !isInString;
    const digits = isInString || token[2] !== undefined ? '' : token[1] ?? '';
    if (digits.length > 16 || (digits.length === 16 && digits > LARGEST_EXACT)) {
      quoted += sliceText(json, copied, token.index) + '"' + token[0] + '"';
      copied = JSON_TOKEN.lastIndex;
    }
  }
  return quoted + sliceText(json, copied);
}

export function parseValue(text) {
  const json = match(SIXTEEN_DIGITS, text) === null ? text : quoteLongIntegers(text);
  return indexOf(json, '"$') < 0 ? parse(json) : parse(json, revived);
}

export const MAX_DEPTH = 128;

// The same for most of what is in lists and tables; asked first, it takes a fifth of the time.
export const isCommon = (value) => typeof value === 'string' || (typeof value === 'number' && value - value === 0 && value !== 0);

// Whether JSON has a form for all of it that says everything, as for most results. These are written by the native
// function alone, which takes ten times as long as to ask.
function isPlain(value, room) {
  if (value === null || typeof value === 'boolean' || isCommon(value)) return true;
  if (value === 0) return 1 / value > 0;
  if (typeof value !== 'object' || room === 0) return false;
  if (isArray(value)) {
    const { length } = value;
    for (let i = 0; i < length; i += 1) {
      const member = value[i];
      if (!isCommon(member) && member !== undefined && !isPlain(member, room - 1)) return false;
    }
    return true;
  }
  if (getPrototypeOf(value) !== ObjectPrototype) return false;
  for (const name in value) {
    const member = value[name];
    if (!isCommon(member) && member !== undefined && !isPlain(member, room - 1)) return false;
  }
  return true;
}

// The objects around the value that is written, the names under which they were found, and what is to be said.
let holders = null; // per value
let names = null; // per value
let depth = 0; // per value
export let changes = ''; // per value
// Of a million numbers each may be the same.
let lastChanged = ''; // per value
export let loss = ''; // per value

export const NO_AWAIT = '; an await is missing';
const BIGINT_CAST = '; return String(value), which is exact, or Number(value), which is exact up to 2^53';

// What has no form at all.
function lose(name, type) {
  let place = 'result';
  for (let i = 2; i <= depth; i += 1) place += '.' + names[i];
  if (depth > 0) place += '.' + name;
  loss = place + ' is of type ' + type + ', which cannot be sent';
  if (type === 'Promise') loss += NO_AWAIT;
  if (job.isProgram && (type === 'bigint' || type === 'BigInt')) loss += BIGINT_CAST;
  if (job.isProgram || type === 'bigint') throw new NativeTypeError(loss);
}

function change(from, to) {
  if (from === lastChanged) return;
  lastChanged = from;
  const what = from + ' to ' + to;
  if (indexOf(changes, ' ' + what) < 0) changes += (changes === '' ? 'Changed in the result: ' : ', ') + what;
}

function listOfSet(set) {
  const list = [];
  eachOfSet(set, (member) => define(list, list.length, member, true));
  return sortList(list, (a, b) => (a < b ? -1 : +(a > b)));
}

function objectOfMap(map, name) {
  const object = { __proto__: null };
  eachOfMap(map, (value, key) => {
    if (typeof key !== 'string' && typeof key !== 'number') lose(name, 'Map with keys that are no texts');
    else if (key in object) lose(name, 'Map with two keys that are the same as text');
    else define(object, key, value, true);
  });
  return object;
}

function listOfNumbers(numbers) {
  const list = [];
  for (let i = 0; i < listLength(numbers); i += 1) define(list, i, numbers[i], true);
  return list;
}

function formOfBytes(bytes, kind) {
  if (job.isProgram) return { __proto__: null, $bytes: referenceTo(bytes) };
  change(kind, 'a list');
  return listOfNumbers(bytes);
}

// What is written for an object.
function shapeOf(object, name) {
  const kind = sliceText(kindOf(object), 8, -1);
  switch (kind) {
    case 'Object': case 'Array': return object;
    case 'Uint8Array': case 'Uint8ClampedArray': return formOfBytes(object, kind);
    case 'ArrayBuffer': return formOfBytes(new Bytes(object), kind);
    case 'Blob': case 'File': return formOfBytes(new Bytes(readBytes(reader, object)), kind);
    case 'Set': change(kind, 'a sorted list'); return listOfSet(object);
    case 'Map': change(kind, 'an object'); return objectOfMap(object, name);
    case 'Error': case 'RegExp': change(kind, 'a text'); return describe(object);
    default:
  }
  if (sliceText(kind, -5) === 'Array') {
    change(kind, 'a list');
    return listOfNumbers(object);
  }
  if (keys(object).length === 0) lose(name, kind);
  return object;
}

// Stands for an infinity until the text is written, because `JSON.stringify` would write `null`.
const INFINITY_MARK = 'infinity 6f1c9e52d7a4';

// JSON has no word for an infinity, but parsers read a number that is too large as one.
function withInfinities(json) {
  let text = '';
  let copied = 0;
  for (let at = indexOf(json, INFINITY_MARK); at >= 0; at = indexOf(json, INFINITY_MARK, copied)) {
    text += sliceText(json, copied, at - '"+'.length) + (json[at - 1] === '-' ? '-1e999' : '1e999');
    copied = at + INFINITY_MARK.length + '"'.length;
  }
  return text + sliceText(json, copied);
}

// `JSON.stringify` asks it for what to write, as a method of the object around.
function written(name, value) {
  while (depth > 0 && holders[depth] !== this) depth -= 1;
  const type = typeof value;
  if (job.isProgram && (value === 1 / 0 || value === -1 / 0)) return (value < 0 ? '-' : '+') + INFINITY_MARK;
  if (type === 'number' && !isPlain(value)) change(value === 0 ? '-0' : textOf(value), value === 0 ? '0' : 'null');
  if (type === 'function' || type === 'symbol' || type === 'bigint') lose(name, type);
  // A date comes as what its own method made of it.
  const isText = type === 'string';
  if ((isText || value === null) && kindOf(this[name]) === '[object Date]') change('Date', isText ? 'a text' : 'null');
  if (type !== 'object' || value === null) return value;
  // Likewise Node's Buffer, which is a Uint8Array.
  const isNodeBuffer = job.isProgram && getOwnPropertyDescriptor(value, 'type')?.value === 'Buffer'
    && kindOf(this[name]) === '[object Uint8Array]';
  const shape = shapeOf(isNodeBuffer ? this[name] : value, name);
  depth += 1;
  holders[depth] = shape;
  names[depth] = name;
  return shape;
}

export function writeValue(value) {
  changes = '';
  lastChanged = '';
  loss = '';
  if (isPlain(value, MAX_DEPTH)) return stringify(value);
  holders = { __proto__: null };
  names = { __proto__: null };
  depth = 0;
  const json = stringify(value, written);
  return json === undefined ? json : withInfinities(json);
}
