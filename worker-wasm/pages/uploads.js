// @ts-check
// The uploader of the volunteer's page and of the dashboard. `docs/API.md` has the protocol.
//
// A browser neither tells how a request's body advances, nor recalls what it has given to its socket. So a body goes in pieces that
// take a moment each. Their responses show the progress, also behind a proxy that passes on only whole requests.

import { backoff, following } from '{{sibling:retry.js}}';

const MIN_PIECE_BYTES = 32 * 1024;
const MAX_PIECE_BYTES = 16 * 2 ** 20;
/** A body up to this size that goes in one request is not resumable, which spares the server a draft. */
const MAX_PLAIN_BYTES = 256 * 1024;
/** The pieces in flight are sized to take this long together. */
const WINDOW_SECONDS = 2;
/** The rate that is assumed before the first piece, in bytes a second, and the factor by which one piece can raise it. */
const FIRST_RATE = 64 * 1024;
const MAX_RATE_GROWTH = 8;
/** Browsers open six connections to a server, so further uploads would only wait inside them. */
const MAX_UPLOADS = 6;
/** A request has stalled after this time, plus a multiple of what its body should take. The server may wait 30 s for free space. */
const STALL_MS = 45000;
const STALL_FACTOR = 8;
/** The largest socket buffer of common systems. */
const SOCKET_BUFFER_BYTES = 4e6;
/** A load balancer may spread requests over nodes, of which one has the upload. It counts as lost after this many tries to reach that. */
const MAX_MISSES = 32;

/**
 * @typedef {{ status: number, json: { offset?: number, hash?: string, error?: string } | null }} UploadResponse
 *
 * @typedef {object} UploadTarget
 * @property {string} url
 * @property {'POST' | 'PUT'} method
 * @property {HeadersInit} headers
 * @property {(status: number, failures: number) => boolean} isFinal whether an error ends the upload. Status 0 means no response
 * @property {AbortSignal} [signal]
 * @property {(sent: number) => void} [onProgress]
 * @property {Meter} [meter]
 *
 * @typedef {object} Meter the upload's share of a data limit, as `Reservation` in `data-account.js` documents it
 * @property {AbortSignal} signal
 * @property {(bytes: number) => void} require
 * @property {(bytes: number) => void} spend
 * @property {(bytes: number) => Promise<void>} prepay
 */

/** The way to the server, which a page's uploads share. */
export class Uplink {
  /** @param {(rate: number) => number} maxInFlight in bytes, for a rate in bytes a second */
  constructor(maxInFlight = () => Infinity) {
    this.maxInFlight = maxInFlight;
    this.rate = FIRST_RATE;
    this.inFlight = 0;
    this.delivered = 0;
    /** A size that a proxy has accepted after it refused a larger one. */
    this.maxRequest = Infinity;
    this.uploads = 0;
    /** @type {((value?: unknown) => void)[]} */
    this.waiting = [];
  }

  async enter() {
    if (this.uploads < MAX_UPLOADS) this.uploads++;
    else await new Promise((resolve) => this.waiting.push(resolve));
  }

  leave() {
    const next = this.waiting.shift();
    if (next) next();
    else this.uploads--;
  }

  nextPieceBytes() {
    const window = Math.min(this.rate * WINDOW_SECONDS, this.maxInFlight(this.rate), MAX_PIECE_BYTES);
    return Math.max(MIN_PIECE_BYTES, Math.min(window / this.uploads, window - this.inFlight, this.maxRequest));
  }

  /** Returns a function that updates the rate with the bytes of a piece that have arrived, and with those of others meanwhile. */
  startSample() {
    const [delivered, startedAt] = [this.delivered, performance.now()];
    return (/** @type {number} */ bytes, /** @type {boolean} */ isEnd) => {
      this.delivered += bytes;
      const seconds = (performance.now() - startedAt) / 1000;
      const rate = Math.min((this.delivered - delivered) / seconds, MAX_RATE_GROWTH * this.rate);
      // The end of a body may be too short to fill the link.
      if (rate > this.rate || !isEnd || seconds > WINDOW_SECONDS) this.rate = Math.max(rate, MIN_PIECE_BYTES / WINDOW_SECONDS);
    };
  }
}

export class Upload {
  /**
   * @param {Blob} body
   * @param {Uplink} uplink
   * @param {UploadTarget} target
   */
  constructor(body, uplink, target) {
    this.body = body;
    this.uplink = uplink;
    this.target = target;
    this.id = String(Math.random());
    this.offset = 0;
    this.isResumable = false;
    /** Whether the server has joined the body at the place where a request broke off. */
    this.isMended = false;
    /** The largest piece to try, and whether a 413 has set it. */
    this.ceiling = Infinity;
    this.wasTooLarge = false;
    this.failures = 0;
    /** How often a piece may still be repeated at once, because pieces are known to reach other nodes. */
    this.repeats = 0;
  }

  /**
   * Resolves with the response to the whole body, or with a final error response. Rejects if it is aborted or its meter throws.
   * @returns {Promise<UploadResponse>}
   */
  async run() {
    this.checkAllowed();
    await this.uplink.enter();
    try {
      for (;;) {
        const response = await this.sendPiece();
        if (response) return response;
      }
    } finally {
      this.uplink.leave();
    }
  }

  checkAllowed() {
    if (this.target.signal?.aborted) throw new DOMException('The upload was aborted.', 'AbortError');
    this.target.meter?.require(this.body.size - this.offset);
  }

  /** @param {UploadResponse} response */
  isLast({ status }) {
    return status === 200 || status === 201 || (status !== 202 && this.target.isFinal(status, this.failures));
  }

  /** @returns {Promise<UploadResponse | undefined>} the last response, or nothing if the upload goes on */
  async sendPiece() {
    const { body: { size }, offset, uplink } = this;
    this.checkAllowed();
    const bytes = Math.floor(Math.min(size - offset, uplink.nextPieceBytes(), this.ceiling));
    this.isResumable = bytes < size || size > MAX_PLAIN_BYTES;
    const noteArrival = uplink.startSample();
    let response = await this.request(this.body.slice(offset, offset + bytes));
    if (response.status === 413 && bytes > MIN_PIECE_BYTES) {
      [this.ceiling, this.wasTooLarge] = [Math.max(MIN_PIECE_BYTES, bytes / 4), true];
      return undefined;
    }
    const hasFailed = ![200, 201, 202].includes(response.status);
    if (hasFailed && !this.isLast(response)) response = await this.askForOffset();
    if (this.isLast(response)) {
      if (!hasFailed) noteArrival(bytes, true);
      return response;
    }
    const arrived = (response.json?.offset ?? 0) - offset;
    if (arrived > 0) {
      noteArrival(arrived, false);
      this.advance(arrived, bytes);
      return undefined;
    }
    if (arrived < 0 && !hasFailed && this.repeats-- > 0) return undefined;
    // A proxy may pass on only whole requests, and may refuse a large one by closing its connection.
    if (hasFailed && arrived === 0) this.ceiling = Math.max(MIN_PIECE_BYTES, bytes / 4);
    else if (arrived < 0 && (await this.isOnAnotherNode())) this.repeats = MAX_MISSES;
    else this.restart();
    await this.pause();
    return undefined;
  }

  /**
   * @param {number} arrived
   * @param {number} bytes of the piece
   */
  advance(arrived, bytes) {
    this.offset += arrived;
    this.failures = 0;
    if (this.repeats > 0) this.repeats = MAX_MISSES;
    this.isMended ||= arrived !== bytes;
    if (this.wasTooLarge) this.uplink.maxRequest = this.ceiling;
    else this.ceiling *= 1.1;
    this.target.meter?.spend(Math.min(0, arrived + SOCKET_BUFFER_BYTES - bytes));
    this.target.onProgress?.(this.offset);
  }

  /** Whether any node has the start of the upload, after one has not. */
  async isOnAnotherNode() {
    for (let misses = 0; misses < MAX_MISSES; misses++) {
      const { status, json } = await this.askForOffset();
      if (status !== 202) break;
      if ((json?.offset ?? 0) >= this.offset) return true;
    }
    return false;
  }

  /** Begins again, because the server has restarted or has dropped the upload. */
  restart() {
    [this.offset, this.id, this.isMended, this.repeats] = [0, String(Math.random()), false, 0];
  }

  /** Waits after a failure, and lets another upload go meanwhile. */
  async pause() {
    this.uplink.leave();
    await backoff(++this.failures);
    await this.uplink.enter();
  }

  /** @returns {Promise<UploadResponse>} one with the offset, or the last one */
  async askForOffset() {
    if (!this.isResumable) return { status: 202, json: { offset: 0 } };
    for (;;) {
      this.checkAllowed();
      const response = await this.request(null);
      if (response.status === 202 || this.isLast(response)) return response;
      await this.pause();
    }
  }

  /**
   * Sends a piece, or without one asks how much has arrived. The status is 0 if no whole response comes.
   * @param {Blob | null} piece
   * @returns {Promise<UploadResponse>}
   */
  async request(piece) {
    const { uplink, target: { url, method, signal, meter } } = this;
    const headers = new Headers(this.target.headers);
    if (this.isResumable) {
      headers.set('upload-id', this.id);
      headers.set('upload-length', String(this.body.size));
      if (piece) headers.set('upload-offset', String(this.offset));
    }
    const bytes = piece?.size ?? 0;
    const stallMs = (STALL_MS + STALL_FACTOR * 1000 * bytes / uplink.rate) * Math.min(this.failures + 1, 4);
    const control = following(signal, meter?.signal);
    const timer = setTimeout(() => control.abort(), stallMs);
    uplink.inFlight += bytes;
    try {
      await meter?.prepay(bytes);
      if (control.signal.aborted) meter?.spend(-bytes);
      const response = await fetch(url, { method, headers, body: piece, cache: 'no-store', signal: control.signal });
      const isJson = response.headers.get('content-type')?.includes('json');
      return { status: response.status, json: isJson ? await response.json() : null };
    } catch {
      return { status: 0, json: null };
    } finally {
      uplink.inFlight -= bytes;
      clearTimeout(timer);
      control.abort();
    }
  }
}
