// @ts-check
// Uploads of checkpoints and of results that are too large for a frame. They continue after a broken or stalled connection
// (`docs/API.md` has the protocol), within the data limit. The page builder puts it in front of `worker-runtime.js`.
/* global Reservation, REQUEST_BYTES, backoff, following, lostInFlight */

/** Smaller buffers stay in the JSON as base64. */
const MIN_FILE_BYTES = 65536;
/** A body up to this size is sent again after a failure, and no piece is made smaller. */
const MIN_PIECE_BYTES = 256 * 1024;
/** Browsers do not tell how a request's body advances, so the server is asked at this interval. */
const WATCH_MS = 15000;
/** A piece has stalled after this many such intervals without progress. The server may wait two of them for free space. */
const STALL_WATCHES = 3;
/**
 * Statuses that are not retried: too large, and over the storage quota. After other errors the server may be
 * restarting.
 */
const FINAL_STATUSES = [413, 507];
const BUFFER_REFERENCE = /\{"\$bytes":(\d+)\}/g;

/**
 * @typedef {{ url: string, token: string, signal: AbortSignal }} UploadTarget
 * @typedef {UploadTarget & { hashOf: (blob: Blob) => Promise<string> }} ResultTarget
 * @typedef {{ status: number, json: { offset?: number, hash?: string, error?: string } | null }} UploadResponse
 */

class Upload {
  /**
   * @param {'POST' | 'PUT'} method
   * @param {Blob} body
   * @param {UploadTarget} target
   */
  constructor(method, body, target) {
    this.method = method;
    this.body = body;
    this.target = target;
    this.reservation = new Reservation();
    this.isResumable = body.size > MIN_PIECE_BYTES;
    /** Whether the server has joined the body from several requests. */
    this.isJoined = false;
    this.id = String(Math.random());
  }

  /**
   * Sends everything in one request, and the rest in pieces if that fails.
   * @param {(status: number) => boolean} isFinal whether an error response ends the upload
   * @returns {Promise<UploadResponse>}
   */
  async run(isFinal) {
    const { size } = this.body;
    const isLast = (/** @type {UploadResponse} */ { status }) => status === 200 || status === 201 || isFinal(status);
    try {
      for (let offset = 0, piece = size, failures = 0; ;) {
        await this.reservation.require(size - offset + REQUEST_BYTES);
        const end = Math.min(size, offset + piece);
        const { response, hasFailed } = await this.sendPiece(offset, end, STALL_WATCHES + failures, isLast);
        if (isLast(response)) return response;
        const reached = response.json?.offset ?? 0;
        if (reached > offset) {
          piece = reached === end ? 2 * piece : Math.max(MIN_PIECE_BYTES, reached - offset);
          [offset, failures, this.isJoined] = [reached, 0, true];
          continue;
        }
        // A proxy may pass on only whole requests.
        if (hasFailed && reached === offset) piece = Math.max(MIN_PIECE_BYTES, Math.floor((end - offset) / 4));
        // The server has lost the start, or this was another node.
        else [offset, piece, this.id] = [0, size, String(Math.random())];
        await backoff(++failures);
      }
    } finally {
      this.reservation.set(0);
    }
  }

  /**
   * Sends and charges a piece. After a failure, the response is that to the question how much has arrived.
   * @param {number} offset
   * @param {number} end
   * @param {number} stallWatches
   * @param {(response: UploadResponse) => boolean} isLast
   */
  async sendPiece(offset, end, stallWatches, isLast) {
    const control = following(this.target.signal);
    let [charged, idleWatches, carried] = [offset, 0, end];
    const watch = setInterval(async () => {
      if (++idleWatches > stallWatches) return control.abort();
      const reached = (this.isResumable && (await this.request(control.signal)).json?.offset) || 0;
      if (control.signal.aborted || reached <= charged) return;
      this.reservation.spend(reached - charged);
      [charged, idleWatches] = [reached, 0];
      this.reservation.require(this.reservation.bytes).catch(() => control.abort());
    }, WATCH_MS);
    try {
      let response = await this.request(control.signal, offset, end);
      clearInterval(watch);
      control.abort();
      const hasFailed = response.status !== 202 && !isLast(response);
      if (hasFailed) response = await this.askForOffset(isLast);
      const arrived = (response.json?.offset ?? 0) - offset;
      // If the server has seen nothing, a proxy may have taken all of it.
      if (arrived > 0) carried = offset + arrived + lostInFlight(arrived, end - offset);
      return { response, hasFailed };
    } finally {
      this.reservation.spend(Math.max(0, carried - charged));
    }
  }

  /**
   * @param {(response: UploadResponse) => boolean} isLast
   * @returns {Promise<UploadResponse>}
   */
  async askForOffset(isLast) {
    for (let failures = 1; !this.target.signal.aborted; failures++) {
      if (!this.isResumable) return { status: 202, json: { offset: 0 } };
      const control = following(this.target.signal);
      const timer = setTimeout(() => control.abort(), WATCH_MS * Math.min(failures, STALL_WATCHES));
      const response = await this.request(control.signal);
      clearTimeout(timer);
      control.abort();
      if (response.status === 202 || isLast(response)) return response;
      await backoff(failures);
      await this.reservation.require(this.reservation.bytes);
    }
    throw new DOMException('The upload was aborted.', 'AbortError');
  }

  /**
   * Sends a piece, or without one asks how much has arrived. The status is 0 if no whole response comes.
   * @param {AbortSignal} signal
   * @param {number} [offset]
   * @param {number} [end]
   * @returns {Promise<UploadResponse>}
   */
  async request(signal, offset, end) {
    /** @type {Record<string, string>} */
    const headers = { 'x-worker-token': this.target.token };
    if (this.isResumable) Object.assign(headers, { 'upload-id': this.id, 'upload-length': String(this.body.size) });
    if (this.isResumable && offset !== undefined) headers['upload-offset'] = String(offset);
    const body = offset === undefined ? null : this.body.slice(offset, end);
    this.reservation.spend(REQUEST_BYTES);
    try {
      const response = await fetch(this.target.url, { method: this.method, headers, body, signal });
      const isJson = response.headers.get('content-type')?.includes('json');
      return { status: response.status, json: isJson ? await response.json() : null };
    } catch {
      return { status: 0, json: null };
    }
  }
}

/**
 * @param {Blob} body
 * @param {ResultTarget} target
 * @returns {Promise<string>} the hash under which the server has stored it
 */
async function uploadFile(body, target) {
  for (let failures = 1; ; failures++) {
    const upload = new Upload('POST', body, target);
    const { status, json } = await upload.run((it) => FINAL_STATUSES.includes(it));
    if (FINAL_STATUSES.includes(status)) throw new Error(json?.error ?? 'A proxy in front of the server limits the size of requests.');
    if (json?.hash && (!upload.isJoined || json.hash === (await target.hashOf(body)))) return json.hash;
    await backoff(failures);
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
  const upload = new Upload('PUT', new Blob([body]), { url, token, signal });
  const { status } = await upload.run((it) => it >= 400 || (it === 0 && !upload.isResumable));
  return [200, 201, ...FINAL_STATUSES].includes(status) ? status === 201 : undefined;
}

Object.assign(globalThis, { uploadResult, sendCheckpoint });
