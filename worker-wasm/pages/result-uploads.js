// @ts-check
// Uploads of checkpoints and of results that are too large for a frame, within the data limit. The page builder puts it in front of
// `worker-runtime.js`.
/* global Reservation, dataLeft */

import { Uplink, Upload } from '{{sibling:uploads.js}}';

/** Smaller buffers stay in the JSON as base64. */
const MIN_FILE_BYTES = 65536;
/**
 * Statuses that are not retried: too large, and over the storage quota. After other errors the server may be
 * restarting.
 */
const FINAL_STATUSES = [413, 507];
const BUFFER_REFERENCE = /\{"\$bytes":(\d+)\}/g;
/** Bytes in flight move even after the limit has fallen. Without a limit, a fast link may have this many seconds of them instead. */
const MAX_IN_FLIGHT_BYTES = 512 * 1024;
const UNLIMITED_IN_FLIGHT_SECONDS = 0.25;
/** The pause before a file is sent again, because the server has stored something else. */
const REPEAT_MS = 1000;

/**
 * @typedef {{ url: string, token: string, signal: AbortSignal }} SessionTarget
 * @typedef {SessionTarget & { hashOf: (blob: Blob) => Promise<string> }} ResultTarget
 */

const uplink = new Uplink((rate) => Math.max(MAX_IN_FLIGHT_BYTES, dataLeft() === Infinity ? rate * UNLIMITED_IN_FLIGHT_SECONDS : 0));

/**
 * @param {'POST' | 'PUT'} method
 * @param {Blob} body
 * @param {SessionTarget} target
 * @param {(status: number, upload: Upload) => boolean} isFinal
 */
async function uploadWithinLimit(method, body, { url, token, signal }, isFinal) {
  const meter = new Reservation();
  // An upload that waits for its turn notices an abort only later.
  signal.addEventListener('abort', () => meter.release());
  /** @type {Upload} */
  const upload = new Upload(body, uplink, { url, method, headers: { 'x-worker-token': token }, signal, meter, isFinal: (it) => isFinal(it, upload) });
  try {
    return { ...await upload.run(), isMended: upload.isMended };
  } finally {
    meter.release();
  }
}

/**
 * @param {Blob} body
 * @param {ResultTarget} target
 * @returns {Promise<string>} the hash under which the server has stored it
 */
async function uploadFile(body, target) {
  for (;;) {
    const { status, json, isMended } = await uploadWithinLimit('POST', body, target, (it) => FINAL_STATUSES.includes(it));
    if (FINAL_STATUSES.includes(status)) throw new Error(json?.error ?? 'A proxy in front of the server refuses even small requests as too large.');
    if (json?.hash && (!isMended || json.hash === (await target.hashOf(body)))) return json.hash;
    await new Promise((resolve) => setTimeout(resolve, REPEAT_MS));
  }
}

/**
 * Stores the large parts of a result. The same result always gets the same JSON, so that devices can be compared.
 * @param {string | undefined} json nothing if the last buffer has it
 * @param {ArrayBuffer[]} buffers
 * @param {number} maxBytes of the JSON that is returned
 * @param {ResultTarget} target
 * @returns {Promise<string>} the JSON that refers to the stored parts. Rejects with an error named `OverDataLimit` if they do not fit
 */
async function uploadResult(json, buffers, maxBytes, target) {
  const parts = json === undefined ? buffers.slice(0, -1) : buffers;
  const references = /** @type {string[]} */ ([]);
  for (const part of parts) {
    references.push(
      part.byteLength < MIN_FILE_BYTES
        ? JSON.stringify({ $bytes: btoa(Array.from(new Uint8Array(part), (it) => String.fromCharCode(it)).join('')) })
        : JSON.stringify({ $file: await uploadFile(new Blob([part]), target) }),
    );
  }
  const text = json ?? new TextDecoder().decode(buffers[parts.length]);
  const resolved = text.replace(BUFFER_REFERENCE, (reference, index) => references[index] ?? reference);
  const blob = new Blob([resolved]);
  return blob.size <= maxBytes ? resolved : JSON.stringify({ $file: await uploadFile(blob, target), json: true });
}

/**
 * @param {string} url
 * @param {string} token
 * @param {AbortSignal} signal
 * @param {ArrayBuffer} body
 * @returns {Promise<boolean | undefined>} whether it has changed what is stored; nothing if the latest one should be sent instead
 */
async function sendCheckpoint(url, token, signal, body) {
  const target = { url, token, signal };
  const { status } = await uploadWithinLimit('PUT', new Blob([body]), target, (it, upload) => it >= 400 || (it === 0 && !upload.isResumable));
  return [200, 201, ...FINAL_STATUSES].includes(status) ? status === 201 : undefined;
}

Object.assign(globalThis, { uploadResult, sendCheckpoint });
