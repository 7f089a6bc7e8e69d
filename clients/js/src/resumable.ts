/** Uploads that continue after a broken or stalled connection. The repository's `docs/API.md` has the protocol. */

import { ClusterError } from './errors.ts';
import { type Http, type Request, randomId } from './http.ts';
import { Backoff, LinkedAbort, sleep, throwIfAborted } from './waiting.ts';

/** A body up to this size is sent again after a failure, and no piece is made smaller. */
const MIN_PIECE_BYTES = 256 << 10;
/** `fetch` does not tell how a request's body advances, so the server is asked at this interval. */
const WATCH_MS = 15_000;
/** A piece has stalled after this many such intervals without progress, and one more for each failure in a row. */
const STALL_WATCHES = 3;
/** The longest delay of a timer. A piece needs no timeout besides its watch. */
const NO_LIMIT_MS = 2 ** 31 - 1;

/** The response to the last request of an upload, or to an earlier one. */
type Progress = { readonly hash: string } | { readonly offset: number };

/** Sends everything in one request, and the rest in pieces if that fails. Returns the hash of the stored file. */
export async function sendFile(http: Http, request: Request, body: Uint8Array<ArrayBuffer>): Promise<string> {
  if (body.length <= MIN_PIECE_BYTES) return ((await http.request({ ...request, body })) as { hash: string }).hash;
  let backoff = new Backoff(http.retryMs);
  for (let id = randomId(), offset = 0, piece = body.length, failures = 0; ; ) {
    const named = { ...request, headers: { ...request.headers, 'upload-id': id, 'upload-length': String(body.length) } };
    const part = body.subarray(offset, offset + piece);
    const sent = await sendPiece(http, named, offset, part, STALL_WATCHES + failures);
    const progress = sent ?? ((await http.request(named)) as Progress);
    if ('hash' in progress) return progress.hash;
    const arrived = progress.offset - offset;
    if (arrived > 0) {
      piece = arrived === part.length ? 2 * piece : Math.max(MIN_PIECE_BYTES, arrived);
      [offset, failures, backoff] = [progress.offset, 0, new Backoff(http.retryMs)];
      continue;
    }
    // A proxy may pass on only whole requests.
    if (arrived === 0 && sent === undefined) piece = Math.max(MIN_PIECE_BYTES, part.length >>> 2);
    // The server has lost the start, or another of its nodes has responded.
    else [id, offset, piece] = [randomId(), 0, body.length];
    failures += 1;
    const pause = backoff.next();
    if (pause === null) throw new ClusterError('The upload of a file keeps breaking off');
    await sleep(pause, request.signal);
  }
}

/** Returns nothing if the connection breaks or stalls, or the server is unavailable. */
async function sendPiece(
  http: Http,
  named: Request,
  offset: number,
  body: Uint8Array<ArrayBuffer>,
  stallWatches: number,
): Promise<Progress | undefined> {
  const link = new LinkedAbort(named.signal);
  const once = { ...named, signal: link.signal, isSingleAttempt: true };
  let [reached, idleWatches] = [offset, 0];
  const check = async (): Promise<void> => {
    const progress = (await http.request(once).catch(() => undefined)) as Progress | undefined;
    if (progress !== undefined && 'offset' in progress && progress.offset > reached) [reached, idleWatches] = [progress.offset, 0];
  };
  const watch = setInterval(() => {
    idleWatches += 1;
    if (idleWatches > stallWatches) link.abort(new DOMException('The upload has stalled', 'TimeoutError'));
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
