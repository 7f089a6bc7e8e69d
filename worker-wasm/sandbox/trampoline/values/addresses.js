// @ts-check
// The addresses under which job code finds the job's files.

import { textOf } from '../boundary/api.js';
import { MAX_TEXT } from './text.js';

// A job file is at this address plus its name. The top-level domain is reserved, and never resolves.
export const JOB_URL = 'https://job.invalid/';

export const addressOf = (/** @type {string} */ name) => new URL(name.replace(/[%?#]/g, encodeURIComponent), JOB_URL).href;
export const withoutFragment = (/** @type {string} */ url) => url.replace(/#[^]*/, '');

/**
 * Returns an address without query and fragment, and relative if it is below `JOB_URL`.
 * @param {string} url
 */
export function shortAddress(url) {
  const address = url.replace(/[?#][^]*/, '');
  if (!address.startsWith(JOB_URL)) return address.slice(0, address.startsWith('data:') ? 40 : MAX_TEXT);
  return address.slice(JOB_URL.length).replace(/(?:%[\da-f]{2})+/gi, (escapes) => new URLSearchParams('=' + escapes).get('') ?? '');
}

/** The last address that was spelled with a leading `..`, which its URL may have lost. */
let climbing = { url: '', text: '' }; // per executor

/** Returns the path that a job file's address stands for on the submitter's machine. @param {string} url */
export const spelledPath = (url) => shortAddress(url === climbing.url ? JOB_URL + climbing.text : url);

/** @type {(address: unknown, base: string) => string} */
export function resolveUrl(address, base) {
  const text = textOf(address);
  try {
    const url = new URL(text, base).href;
    if (base === JOB_URL && text[0] === '.' && text[1] === '.') climbing = { url, text };
    return url;
  } catch {
    throw new DOMException(text + ' is not a valid URL', 'SyntaxError');
  }
}
