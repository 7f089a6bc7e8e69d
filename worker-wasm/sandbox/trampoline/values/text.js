// Texts: cutting them, measuring them, and keeping them well formed.

import { byteLength, charCodeAt, Codes, decode, encode, textOf } from '../boundary/api.js';

export const MAX_TEXT = 4096;
const scratch = new Codes(MAX_TEXT);
const scratchBuffer = scratch.buffer;
// In Safari 16 to 18, a decoder throws once it has decoded 2 GB in all.
const MAX_DECODED_BYTES = 1e9;
const Decoder = TextDecoder;

// Returns the function that decodes a typed array in this encoding.
export function decoderOf(encoding, ignoreBOM) {
  let decoder = null;
  let total = 0;
  return (view) => {
    total += byteLength(view);
    if (decoder === null || total > MAX_DECODED_BYTES) {
      decoder = new Decoder(encoding, { __proto__: null, ignoreBOM });
      total = byteLength(view);
    }
    return decode(decoder, view);
  };
}

export function isValidText(bytes, encoding) {
  try {
    decode(new Decoder(encoding, { __proto__: null, fatal: true }), bytes);
    return true;
  } catch {
    return false;
  }
}

// Replaces lone surrogates, so that what it makes can be decoded as UTF-8 text anywhere.
export const decodeUtf16 = decoderOf('utf-16le', true);
export const utf8 = new TextEncoder();

export function copyCodes(text, into, at, most) {
  const length = text.length < most ? text.length : most;
  for (let i = 0; i < length; i += 1) into[at + i] = charCodeAt(text, i);
  return length;
}

// Like `copyCodes`, but a text that does not fit ends in an ellipsis, which never splits a surrogate pair.
export function copyMarked(text, into, at, most) {
  if (text.length <= most) return copyCodes(text, into, at, most);
  const splitsPair = (charCodeAt(text, most - 2) & 0xfc00) === 0xd800;
  const length = copyCodes(text, into, at, splitsPair ? most - 2 : most - 1);
  into[at + length] = 0x2026;
  return length + 1;
}

export const decoded = (buffer, at, length) => decodeUtf16(new Codes(buffer, at * 2, length));

// The first `most` characters, well formed, and without a reference to the whole.
export function excerpt(text, most, copy = copyMarked) {
  return decoded(scratchBuffer, 0, copy(text, scratch, 0, most < MAX_TEXT ? most : MAX_TEXT));
}

// Each call of an encoder or decoder allocates, which costs more than a scan of a short text.
const MAX_SCANNED = 1024;

export function isShortAscii(text) {
  if (text.length > MAX_SCANNED) return false;
  for (let i = 0; i < text.length; i += 1) if (charCodeAt(text, i) > 0x7f) return false;
  return true;
}

export const utf8Bytes = (text) => (isShortAscii(text) ? text.length : byteLength(encode(utf8, text)));

export function printed(value) {
  try {
    return textOf(value);
  } catch {
    return 'unprintable value';
  }
}
