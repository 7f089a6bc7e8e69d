/** Uploads that continue after a broken connection or in a later run. The repository's `docs/API.md` has the protocol. */

import { ClusterError } from './errors.ts';
import { type Http, type Request, randomId } from './http.ts';
import { Backoff, LinkedAbort, sleep, throwIfAborted } from './waiting.ts';

/** A body up to this size is sent again after a failure, and no failure makes a piece smaller. */
const MIN_PIECE_BYTES = 256 << 10;
/** `fetch` does not tell how a request's body advances, so the server is asked at this interval. */
const WATCH_MS = 15_000;
/** A piece that has begun to arrive has stalled after this many such intervals without progress. */
const STALL_WATCHES = 3;
/** The longest delay of a timer. A piece needs no timeout besides its watch, and that of its connection. */
const NO_LIMIT_MS = 2 ** 31 - 1;
/** The pause while another process is sending the same body. */
const SHARED_PAUSE_MS = 500;

type Bytes = Uint8Array<ArrayBuffer>;
/** The response to the last request of an upload, or to an earlier one. */
type Progress = { readonly hash: string } | { readonly offset: number };

/**
 * Sends all that the server lacks in one request, or in pieces if that fails. Returns the hash of the stored file. With
 * the SHA-256 of `body` as its `id`, any process can continue the upload.
 */
export async function sendFile(http: Http, request: Request, body: Bytes, id = randomId()): Promise<string> {
  if (body.length <= Math.min(MIN_PIECE_BYTES, http.maxRequestBytes)) {
    try {
      return ((await http.request({ ...request, body })) as { hash: string }).hash;
    } catch (error) {
      if (!http.learnsLimit(error, body.length)) throw error;
    }
  }
  for (const backoff = new Backoff(http.retryMs); ; id = randomId()) {
    const named = { ...request, headers: { ...request.headers, 'upload-id': id, 'upload-length': String(body.length) } };
    const hash = await sendPieces(http, named, body);
    if (hash !== undefined) return hash;
    await pause(backoff, request.signal);
  }
}

/** Returns nothing if the server has lost the start, or another of its nodes has responded. */
async function sendPieces(http: Http, named: Request, body: Bytes): Promise<string | undefined> {
  let progress = (await http.request(named)) as Progress;
  for (let piece = body.length, backoff = new Backoff(http.retryMs); 'offset' in progress; ) {
    const { offset } = progress;
    const part = body.subarray(offset, offset + Math.min(piece, http.maxRequestBytes));
    let sent: Progress | undefined;
    try {
      sent = await sendPiece(http, named, offset, part);
    } catch (error) {
      if (http.learnsLimit(error, part.length)) continue;
      throw error;
    }
    progress = sent ?? ((await http.request(named)) as Progress);
    if ('hash' in progress) break;
    const arrived = progress.offset - offset;
    if (arrived > 0) {
      backoff = new Backoff(http.retryMs);
      if (arrived === part.length) piece *= 2;
      else if (sent === undefined) piece = Math.max(MIN_PIECE_BYTES, arrived);
      else await sleep(SHARED_PAUSE_MS, named.signal);
    } else if (arrived === 0 && sent === undefined) {
      // A proxy may pass on only whole requests.
      piece = Math.max(MIN_PIECE_BYTES, part.length >>> 2);
      await pause(backoff, named.signal);
    } else {
      return undefined;
    }
  }
  return progress.hash;
}

async function pause(backoff: Backoff, signal: AbortSignal | undefined): Promise<void> {
  const ms = backoff.next();
  if (ms === null) throw new ClusterError('The upload of a file keeps breaking off');
  await sleep(ms, signal);
}

/** Returns nothing if the connection breaks or stalls, or the server is unavailable. */
async function sendPiece(http: Http, named: Request, offset: number, body: Bytes): Promise<Progress | undefined> {
  const link = new LinkedAbort(named.signal);
  const once = { ...named, signal: link.signal, isSingleAttempt: true };
  let [reached, idleWatches] = [offset, 0];
  const check = async (): Promise<void> => {
    const progress = (await http.request(once).catch(() => undefined)) as Progress | undefined;
    if (progress !== undefined && 'offset' in progress && progress.offset > reached) [reached, idleWatches] = [progress.offset, 0];
  };
  const watch = setInterval(() => {
    // Behind a proxy that buffers requests, the server sees nothing of a healthy piece until its end.
    if (reached > offset) idleWatches += 1;
    if (idleWatches > STALL_WATCHES) link.abort(new DOMException('The upload has stalled', 'TimeoutError'));
    else void check();
  }, WATCH_MS);
  try {
    const headers = { ...named.headers, 'upload-offset': String(offset) };
    const sent = await http.request({ ...once, headers, body, limitMs: NO_LIMIT_MS });
    throwIfAborted(named.signal);
    return sent as Progress | undefined;
  } finally {
    clearInterval(watch);
    link.release();
  }
}
