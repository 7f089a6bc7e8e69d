// @ts-check
// Transfers of checkpoints and of results that are too large for a frame, native hashing, and the detection of cached downloads. The
// page builder puts it in front of `worker-runtime.js`.

/** Smaller buffers stay in the JSON as base64. */
const MIN_FILE_BYTES = 65536;
/** `crypto.subtle` cannot hash in parts, so it gets only what fits in memory easily. */
const MAX_NATIVE_HASH_BYTES = 128 * 2 ** 20;
const FIRST_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 10000;
/**
 * Statuses that are not retried: too large, and over the storage quota. After other errors the server may be
 * restarting.
 */
const FINAL_STATUSES = [413, 507];
const BUFFER_REFERENCE = /\{"\$bytes":(\d+)\}/g;

/**
 * @param {Blob | ArrayBuffer} data
 * @returns {Promise<Uint8Array | undefined>} its SHA-256; nothing on plain http, or if it is too large
 */
async function nativeDigest(data) {
  const isBlob = data instanceof Blob;
  if (!crypto.subtle || (isBlob && data.size > MAX_NATIVE_HASH_BYTES)) return undefined;
  return new Uint8Array(await crypto.subtle.digest('SHA-256', isBlob ? await data.arrayBuffer() : data));
}

/**
 * Whether a download that has just ended is known to have come from the HTTP cache, and so caused no traffic. WebKit's workers
 * report all sizes as 0, so a `transferSize` of 0 alone proves nothing.
 * @param {string} url
 * @param {number} startedAt by `performance.now()`. A full buffer takes no new entries, so the last one may be of an earlier download
 */
function wasCached(url, startedAt) {
  const entry = /** @type {PerformanceResourceTiming | undefined} */ (performance.getEntriesByName(url).pop());
  return entry !== undefined && entry.startTime >= startedAt && entry.transferSize === 0 && entry.decodedBodySize > 0;
}

/** @typedef {{ url: string, token: string, signal: AbortSignal }} UploadTarget */

/**
 * @param {Blob} body
 * @param {UploadTarget} target
 * @returns {Promise<string>} the hash under which the server has stored it
 */
async function uploadFile(body, { url, token, signal }) {
  for (let backoffMs = FIRST_BACKOFF_MS; ; backoffMs = Math.min(2 * backoffMs, MAX_BACKOFF_MS)) {
    const request = { method: 'POST', body, signal, headers: { 'x-worker-token': token } };
    const response = await fetch(url, request).catch(() => null);
    const json = await response?.json().catch(() => null);
    if (response?.ok && json) return json.hash;
    if (response && FINAL_STATUSES.includes(response.status)) {
      throw new Error(json?.error ?? 'A proxy in front of the server limits the size of requests.');
    }
    if (signal.aborted) throw new DOMException('The upload was aborted.', 'AbortError');
    await new Promise((resolve) => setTimeout(resolve, backoffMs));
  }
}

/**
 * Stores the large parts of a result. The same result always gets the same JSON, so that devices can be compared.
 * @param {string | undefined} json nothing if the last buffer has it
 * @param {ArrayBuffer[]} buffers
 * @param {number} maxBytes of the JSON that is returned
 * @param {UploadTarget} target
 * @returns {Promise<string>} the JSON that refers to the stored parts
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
 * @returns {Promise<boolean | undefined>} whether it has changed what is stored; nothing if it should be sent again
 */
async function sendCheckpoint(url, token, signal, body) {
  const { ok, status } = await fetch(url, { method: 'PUT', body, signal, headers: { 'x-worker-token': token } });
  return ok || FINAL_STATUSES.includes(status) ? status === 201 : undefined;
}

/**
 * Downloads a shard's checkpoint. Retries for about as long as a server takes to restart; after that the shard starts
 * from its beginning.
 * @param {string} url
 * @param {string} token
 * @param {AbortSignal} signal
 * @returns {Promise<ArrayBuffer | undefined>}
 */
async function fetchCheckpoint(url, token, signal) {
  for (let backoffMs = FIRST_BACKOFF_MS; backoffMs < 2 * MAX_BACKOFF_MS && !signal.aborted; backoffMs *= 2) {
    const response = await fetch(url, { signal, headers: { 'x-worker-token': token } }).catch(() => null);
    if (response?.status === 204) break;
    const data = response?.ok && (await response.arrayBuffer().catch(() => null));
    if (data) return data;
    await new Promise((resolve) => setTimeout(resolve, backoffMs));
  }
  return undefined;
}

Object.assign(globalThis, { nativeDigest, wasCached, uploadResult, sendCheckpoint, fetchCheckpoint });
