// @ts-check
// The exact, closed format of JavaScript checkpoints: the length of a JSON text in four bytes, that text, and raw
// buffers.
//
// A value that JSON cannot represent becomes a list that starts with its type. This runs on job code's behalf and
// handles only its data, so it may use built-ins that job code can replace.

import {
  Bytes, encode, G, getPrototypeOf, kindOf, NativeTypeError, ObjectPrototype, parse, stringify, textOf,
} from '../boundary/api.js';
import { utf8 } from '../values/text.js';
import { isCommon, MAX_DEPTH } from '../values/values.js';

const BINARY_TYPE = /^(ArrayBuffer|(Uint8Clamped|(Big)?(Ui|I)nt\d+|Float\d+)Array)$/;

/** @param {unknown} root */
export function encodeCheckpoint(root) {
  /** @type {Uint8Array[]} */
  const buffers = [];
  let size = 0;
  /** @type {(value: any, depth: number) => unknown} */
  const tree = (value, depth) => {
    const type = typeof value;
    if (value === null || type === 'boolean' || isCommon(value) || Object.is(value, 0)) return value;
    if (type === 'number' || type === 'bigint' || type === 'undefined') return [type, value === 0 ? '-0' : textOf(value)];
    if (depth === MAX_DEPTH) throw new NativeTypeError('a checkpoint cannot contain itself, or nest deeper than ' + MAX_DEPTH);
    const kind = kindOf(value).slice(8, -1);
    const members = (/** @type {Iterable<unknown>} */ all) => [kind, Array.from(all, (it) => tree(it, depth + 1))];
    if (kind === 'Array' || kind === 'Map' || kind === 'Set') return members(value);
    if (kind === 'Object' && (getPrototypeOf(value) ?? ObjectPrototype) === ObjectPrototype) return members(Object.entries(value));
    if (kind === 'Date') return members([+value]);
    if (!BINARY_TYPE.test(kind)) {
      throw new NativeTypeError('a checkpoint cannot hold a ' + (value.constructor?.name || type) + '; save its data as a plain object');
    }
    buffers.push(new Bytes(value.buffer ?? value, value.byteOffset, value.byteLength));
    return [kind, size, (size += value.byteLength)];
  };
  const json = encode(utf8, stringify(tree(root, 0)));
  const bytes = new Bytes(4 + json.length + size);
  new DataView(bytes.buffer).setUint32(0, json.length);
  let at = 4;
  for (const part of [json, ...buffers]) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** @param {Uint8Array} bytes from any device */
export function decodeCheckpoint(bytes) {
  const end = 4 + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
  /** @type {(tree: any) => any} */
  const value = (tree) => {
    if (tree === null || typeof tree !== 'object') return tree;
    const [kind, data, to] = tree;
    if (kind === 'undefined') return undefined;
    if (kind === 'number') return Number(data);
    if (kind === 'bigint') return BigInt(data);
    if (BINARY_TYPE.test(kind)) {
      const { buffer } = bytes.slice(end + data, end + to);
      return kind === 'ArrayBuffer' ? buffer : new (/** @type {any} */ (G)[kind])(buffer);
    }
    const members = data.map(value);
    if (kind === 'Object') return Object.fromEntries(members);
    if (kind === 'Map') return new Map(members);
    if (kind === 'Set') return new Set(members);
    return kind === 'Date' ? new Date(members[0]) : members;
  };
  return value(parse(new TextDecoder().decode(bytes.subarray(4, end))));
}
