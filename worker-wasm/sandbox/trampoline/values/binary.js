// @ts-check
// Binary parts of results. Each buffer is a message of its own, ahead of the reply that refers to it by index.

import {
  bufferLength, byteLength, Bytes, Codes, encode, getter, kindOf, postBytes, round, stringify, textToBase64,
  TypedArray,
} from '../boundary/api.js';
import { job } from './job.js';
import { decodeUtf16, utf8Bytes } from './text.js';

/** Smaller buffers stay in the JSON as base64. */
const MIN_BINARY_BYTES = 4096;
const MAX_BUFFERS = 1000;
/** What an envelope takes beside its value, error, notes and console lines. */
export const ENVELOPE_BYTES = 640;

export const viewBuffer = getter(/** @type {Function} */ (TypedArray).prototype, 'buffer');

// The buffers posted for the running shard, and their size.
export let bufferCount = 0; // per shard
let bufferBytes = 0; // per shard
/** How the buffers reach the server: `b` in a frame, `u` as files, `j` as files of which the last has the JSON. */
export let delivery = 'b'; // per shard

/** The limit of a value in its envelope. */
export const mostBytes = () => job.budget - ENVELOPE_BYTES;

export const excess = (/** @type {number} */ bytes) => 'it has ' + bytes + ' bytes, and ' + mostBytes() + ' are allowed';

/** The limit of a result with its files. Hosts that take no binary data set no `maxOutput`. */
export const maxOutputBytes = () => (job.maxOutput > mostBytes() ? job.maxOutput : mostBytes());

/** The size of the buffers as base64. */
export const inlineBytes = () => round((bufferBytes * 4) / 3) + 4 * bufferCount;

/** @param {number} bytes */
function tooLarge(bytes) {
  const advice = job.maxOutput > 0 ? ' (RESULT_MAX_BYTES); return less for each item' : '';
  return 'it has ' + bytes + ' bytes, and ' + maxOutputBytes() + ' are allowed' + advice;
}

/** @param {Uint8Array} bytes */
export function postBuffer(bytes) {
  const buffer = viewBuffer(bytes);
  const isWhole = kindOf(buffer) === '[object ArrayBuffer]' && bufferLength(buffer) === byteLength(bytes);
  // Posting copies the whole buffer, and that of a view may be all of a program's memory.
  postBytes(isWhole ? buffer : viewBuffer(new Bytes(bytes)));
  bufferCount += 1;
}

/** The native function takes a character for each byte. @param {Uint8Array} bytes */
const toBase64 = (bytes) => textToBase64(decodeUtf16(new Codes(bytes)));

/**
 * Returns the value of `$bytes` for these bytes: an index or base64.
 * @param {Uint8Array} bytes
 * @returns {number | string}
 */
export function referenceTo(bytes) {
  const length = byteLength(bytes);
  if (job.maxOutput === undefined || length < MIN_BINARY_BYTES || bufferCount === MAX_BUFFERS) return toBase64(bytes);
  bufferBytes += length;
  // Beyond the limit buffers are only counted, for the error.
  if (bufferBytes <= maxOutputBytes()) postBuffer(bytes);
  return bufferCount - 1;
}

/** @param {Uint8Array} bytes */
export const bytesJson = (bytes) => '{"$bytes":' + stringify(referenceTo(bytes)) + '}';

/**
 * Chooses the delivery of a program's result.
 * @param {string} json
 * @returns {string | null} why it is too large
 */
export function deliverResult(json) {
  if (json.length * 3 + inlineBytes() <= mostBytes()) return null;
  const jsonBytes = json.length > maxOutputBytes() ? json.length : utf8Bytes(json);
  if (jsonBytes + inlineBytes() <= mostBytes()) return null;
  if (!(job.maxOutput > 0)) return excess(jsonBytes + inlineBytes());
  if (jsonBytes + bufferBytes > maxOutputBytes()) return tooLarge(jsonBytes + bufferBytes);
  delivery = jsonBytes > mostBytes() ? 'j' : 'u';
  if (delivery === 'j') postBuffer(encode(resultEncoder, json));
  return null;
}

const resultEncoder = new TextEncoder();

/** Returns the reply field that refers to the posted buffers, and resets them for the next shard. */
export function takeBuffers() {
  const field = bufferCount === 0 ? '' : '\t' + delivery + bufferCount;
  bufferCount = bufferBytes = 0;
  delivery = 'b';
  return field;
}
