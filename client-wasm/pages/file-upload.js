// @ts-check
// Storing a file on the server, with the uploader of the volunteer's page.

import { checkedRequest, errorOf } from '{{sibling:requests.js}}';
import { Uplink, Upload } from '{{sibling:uploads.js}}';

/** The statuses of a proxy whose server is away for a moment, and 0 for no response. */
const PASSING_STATUSES = [0, 408, 502, 503, 504];
/** The failures in a row after which an upload is given up. Their pauses add up to 45 s. */
const MAX_FAILURES = 9;

/** How often a file is sent if the server's hash of it cannot be confirmed. */
const MAX_TRIES = 3;

const uplink = new Uplink();

/**
 * @param {Blob} body
 * @returns {Promise<string | undefined>} its SHA-256; nothing over plain HTTP, where browsers cannot hash
 */
const hashOf = async (body) => {
  const digest = await crypto.subtle?.digest('SHA-256', await body.arrayBuffer());
  return digest && Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, '0')).join('');
};

/**
 * Returns the text of the server's response. Throws as `sendRequest` does.
 * @param {string} key
 * @param {Blob} body
 * @param {'file' | 'rows'} kind how to search it for secrets
 * @param {(sent: number) => void} onProgress
 */
export const storeFile = async (key, body, kind, onProgress) => {
  const { url, headers } = await checkedRequest(key, 'api/files', { method: 'POST', body }, kind);
  const isFinal = (/** @type {number} */ status, /** @type {number} */ failures) => !PASSING_STATUSES.includes(status) || failures >= MAX_FAILURES;
  /** @type {(string | undefined)[]} */
  const earlier = [];
  while (earlier.length < MAX_TRIES) {
    const upload = new Upload(body, uplink, { url, method: 'POST', headers, isFinal, onProgress });
    const { status, json } = await upload.run();
    if (status === 0) throw new Error('The server cannot be reached.');
    if (status >= 300) throw errorOf(status, json ?? {});
    if (!upload.isMended) return JSON.stringify(json);
    // Without a hash of its own, the page trusts one that two uploads agree on.
    const own = await hashOf(body);
    if (own ? own === json?.hash : earlier.includes(json?.hash)) return JSON.stringify(json);
    earlier.push(json?.hash);
  }
  throw errorOf(400, { error: 'The upload broke off repeatedly, and the file arrived damaged. Try again on another connection.' });
};
