// @ts-check
// Storing a file on the server, with the uploader of the volunteer's page.

import { checkedRequest, errorOf } from '{{sibling:requests.js}}';
import { Uplink, Upload } from '{{sibling:uploads.js}}';

/** The statuses of a proxy whose server is away for a moment, and 0 for no response. */
const PASSING_STATUSES = [0, 408, 502, 503, 504];
/** The failures in a row after which an upload is given up. Their pauses add up to 45 s. */
const MAX_FAILURES = 9;

const uplink = new Uplink();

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
  const { status, json } = await new Upload(body, uplink, { url, method: 'POST', headers, isFinal, onProgress }).run();
  if (status === 0) throw new Error('The server cannot be reached.');
  if (status >= 300) throw errorOf(status, json ?? {});
  return JSON.stringify(json);
};
