// @ts-check
// Downloads that continue where a broken or stalled connection has left them, within the data limit. The page builder puts it in
// front of `worker-runtime.js`.
/* global Reservation, REQUEST_BYTES, dataLeft */

import { backoff, following } from '{{sibling:retry.js}}';

/** `crypto.subtle` cannot hash in parts, so it gets only what fits in memory easily. */
const MAX_NATIVE_HASH_BYTES = 128 * 2 ** 20;
/** A download without a byte for this long has stalled. One that waits for its turn gets some every 10 s. */
const DOWNLOAD_STALL_MS = 30000;
/** A download that has begun is kept through this many tries without progress, which take five minutes or more. */
const MAX_FRUITLESS_TRIES = 35;
/** The same for responses that deny the content, which they may do for a moment after a reconnect. */
const MAX_DENIALS = 4;
/** Under a data limit, a download of unknown size reserves this share of what is left, up to this many bytes. */
const BLIND_SHARE = 1 / 32;
const MAX_BLIND_BYTES = 1e6;
/** An item's file up to this size is kept as a buffer. Each access to a blob is a round trip to another process. */
const MAX_BUFFERED_BYTES = 2 ** 20;
/** Chunks are moved into a blob, which the browser can keep on disk, once they have this size. */
const MAX_CHUNKS_BYTES = 16 * 2 ** 20;
/** A break loses about what the link carries in this time, and at most what the largest socket buffers of common systems hold. */
const IN_FLIGHT_MS = 100;
const MAX_LOST_BYTES = 4e6;

/** When any download last got bytes. */
let lastChunkAt = 0;
/** Aborted when the worker next becomes dormant. */
let untilDormant = new AbortController();
/** While it is dormant, the downloads that wait to go on. @type {((value?: unknown) => void)[] | null} */
let suspended = null;

/**
 * Suspends the downloads of a paused worker, which keep what they have.
 * @param {boolean} isDormant
 */
function setDormant(isDormant) {
  if (!isDormant) {
    suspended?.forEach((resume) => resume());
    suspended = null;
  } else if (!suspended) {
    suspended = [];
    untilDormant.abort();
    untilDormant = new AbortController();
  }
}

/**
 * Estimates the bytes of a response that are on their way. Browsers do not tell. TCP has no more in flight than it has delivered.
 * @param {number} arrived
 * @param {number} ms in which they have arrived
 * @param {number} rest of the body
 */
const estimateInFlight = (arrived, ms, rest) =>
  Math.max(0, Math.floor(Math.min(arrived * IN_FLIGHT_MS / Math.max(ms, IN_FLIGHT_MS), MAX_LOST_BYTES, rest)));

/**
 * @param {Blob | ArrayBuffer} data
 * @returns {Promise<Uint8Array | undefined>} its SHA-256; nothing on plain http, or if it is too large
 */
async function nativeDigest(data) {
  const isBlob = data instanceof Blob;
  if (!crypto.subtle || (isBlob && data.size > MAX_NATIVE_HASH_BYTES)) return undefined;
  return new Uint8Array(await crypto.subtle.digest('SHA-256', isBlob ? await data.arrayBuffer() : data));
}

class Download {
  /**
   * @param {string} url
   * @param {string} token
   * @param {{ isOfItem?: boolean, signal?: AbortSignal }} options
   */
  constructor(url, token, { isOfItem = false, signal } = {}) {
    this.url = url;
    this.token = token;
    this.isOfItem = isOfItem;
    this.signal = signal;
    this.reservation = new Reservation();
    /** @type {Blob[]} */
    this.blobs = [];
    /** What follows the blobs. @type {Uint8Array<ArrayBuffer>[]} */
    this.chunks = [];
    this.chunksBytes = 0;
    this.received = 0;
    /** @type {number | undefined} */
    this.size = undefined;
    this.type = '';
    this.tag = '';
  }

  /**
   * Downloads everything. Returns false for a response without content.
   * @param {number} firstTries how often to try while nothing has arrived
   */
  async run(firstTries) {
    try {
      for (let failures = 0, denials = 0; !this.signal?.aborted;) {
        while (suspended) await new Promise((resolve) => suspended?.push(resolve));
        const [before, startedAt, { signal: dormancy }] = [this.received, performance.now(), untilDormant];
        const outcome = await this.attempt(DOWNLOAD_STALL_MS * Math.min(failures + 1, 4));
        if (outcome === 'whole' || outcome === 'empty') return outcome === 'whole';
        if (this.received > before) failures = denials = 0;
        // A browser opens only six connections to a server, so a request may wait for other downloads.
        else if (outcome === 'sized' || dormancy.aborted || (outcome === 'stalled' && lastChunkAt > startedAt)) continue;
        else if (++failures >= (this.received > 0 ? MAX_FRUITLESS_TRIES : firstTries + Number(outcome === 'stalled'))) break;
        else if (outcome === 'denied' && this.received > 0 && ++denials === MAX_DENIALS) break;
        else await backoff(failures);
      }
      throw new Error('The download failed.');
    } finally {
      this.reservation.release();
    }
  }

  /**
   * Requests the rest. `sized` means that the server has only told the size, because it exceeds the reservation.
   * @param {number} stallMs
   * @returns {Promise<'whole' | 'empty' | 'sized' | 'denied' | 'stalled' | 'broken'>}
   */
  async attempt(stallMs) {
    const isLimited = dataLeft() < Infinity;
    const blind = Math.floor(Math.max(0, Math.min(dataLeft() * BLIND_SHARE, MAX_BLIND_BYTES)));
    const allowed = this.size === undefined ? blind : this.size - this.received;
    this.reservation.require(allowed + REQUEST_BYTES);
    this.reservation.spend(REQUEST_BYTES);
    /** @type {Record<string, string>} */
    const headers = { 'x-worker-token': this.token };
    if (this.isOfItem) headers['x-item-file'] = '1';
    if (isLimited) headers['x-max-bytes'] = String(allowed);
    if (this.received > 0) headers['range'] = `bytes=${this.received}-`;
    if (this.received > 0 && this.tag) headers['if-range'] = this.tag;
    const [control, startedAt] = [following(this.signal, this.reservation.signal, untilDormant.signal), performance.now()];
    let timer = setTimeout(() => control.abort(), stallMs);
    const noteProgress = () => {
      clearTimeout(timer);
      timer = setTimeout(() => control.abort(), DOWNLOAD_STALL_MS);
    };
    try {
      // Browsers do not reliably tell which bytes their HTTP cache has supplied, so those would be charged like traffic.
      const response = await fetch(this.url, { headers, cache: 'no-store', signal: control.signal });
      if (response.status === 204) return 'empty';
      if (!response.ok) return response.status < 500 && response.status !== 429 ? 'denied' : 'broken';
      if (response.status === 202) {
        this.size = this.received + Number(response.headers.get('x-bytes'));
        return 'sized';
      }
      if (response.status !== 206) this.begin(response.headers);
      if (this.size !== undefined) this.reservation.require(this.size - this.received);
      await this.read(response, startedAt, noteProgress);
      return 'whole';
    } catch {
      // This throws if the data limit has ended the request.
      this.reservation.require(0);
      return control.signal.aborted ? 'stalled' : 'broken';
    } finally {
      clearTimeout(timer);
      control.abort();
    }
  }

  /** @param {Headers} headers of a response with the whole content */
  begin(headers) {
    Object.assign(this, { blobs: [], chunks: [], chunksBytes: 0, received: 0 });
    // The length of a body that a proxy has compressed is not that of the content.
    const length = headers.has('content-encoding') ? null : headers.get('content-length');
    this.size = length === null ? undefined : Number(length);
    this.type = headers.get('content-type') ?? '';
    this.tag = headers.get('etag')?.replace('W/', '') ?? '';
  }

  /**
   * Reads a body, and pays ahead for the bytes in flight, since they are lost if the connection or the page ends.
   * @param {Response} response
   * @param {number} startedAt
   * @param {() => void} noteProgress
   */
  async read(response, startedAt, noteProgress) {
    const reader = /** @type {ReadableStream<Uint8Array<ArrayBuffer>>} */ (response.body).getReader();
    const start = this.received;
    let paid = 0;
    const payUpTo = (/** @type {number} */ bytes) => {
      this.reservation.spend(bytes - paid);
      paid = bytes;
    };
    for (let step; !(step = await reader.read()).done;) {
      noteProgress();
      lastChunkAt = performance.now();
      this.keep(step.value);
      const arrived = this.received - start;
      // Paying ahead must not end a download of unknown size that would fit.
      const rest = this.size === undefined ? dataLeft() : this.size - this.received;
      payUpTo(Math.max(paid, arrived + estimateInFlight(arrived, lastChunkAt - startedAt, rest)));
    }
    if (this.received < (this.size ?? 0)) throw new Error('The response has ended early.');
    payUpTo(this.received - start);
  }

  /** @param {Uint8Array<ArrayBuffer>} chunk */
  keep(chunk) {
    this.chunks.push(chunk);
    this.received += chunk.length;
    this.chunksBytes += chunk.length;
    if (this.chunksBytes < MAX_CHUNKS_BYTES) return;
    this.blobs.push(new Blob(this.chunks.splice(0)));
    this.chunksBytes = 0;
  }

  blob() {
    return new Blob([...this.blobs, ...this.chunks], { type: this.type });
  }

  async buffer() {
    if (this.blobs.length > 0) return this.blob().arrayBuffer();
    const bytes = new Uint8Array(this.received);
    let at = 0;
    for (const chunk of this.chunks) {
      bytes.set(chunk, at);
      at += chunk.length;
    }
    return bytes.buffer;
  }
}

/**
 * Like the functions below, it rejects with an error named `OverDataLimit` if the content does not fit.
 * @param {string} url
 * @param {string} token
 * @param {boolean} isPersistent whether the file may be needed again. The files of items are read only once
 * @returns {Promise<Blob | ArrayBuffer>}
 */
async function fetchFile(url, token, isPersistent) {
  const download = new Download(url, token, { isOfItem: !isPersistent });
  await download.run(1);
  return !isPersistent && download.received > 0 && download.received <= MAX_BUFFERED_BYTES ? download.buffer() : download.blob();
}

/**
 * @param {string} url
 * @param {string} token
 */
async function fetchText(url, token) {
  const download = new Download(url, token);
  await download.run(1);
  return new TextDecoder().decode(await download.buffer());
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
  const download = new Download(url, token, { signal });
  return (await download.run(8)) ? download.buffer() : undefined;
}

Object.assign(globalThis, { setDormant, nativeDigest, fetchFile, fetchText, fetchCheckpoint });
