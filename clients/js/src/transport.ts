/** The choice of the function that sends a server's requests. */

import { type Fetch, MAX_IDLE_MS, fetchWith } from './agent-fetch.ts';
import { pinnedFetch } from './pinning.ts';

const CHUNK_BYTES = 256 << 10;

/**
 * Returns the `fetch` for an address with this fingerprint, or with none. A browser verifies certificates itself.
 * `mustStayHere` keeps plain HTTP away from any proxy that the process has set up for its `fetch`.
 */
export function fetchFor(fingerprint: string | undefined, mustStayHere: boolean): Fetch {
  const { process } = globalThis as { process?: Partial<NodeJS.Process> };
  if (process?.getBuiltinModule === undefined) return (url, sending) => fetch(url, sending);
  if (fingerprint !== undefined) return pinnedFetch(fingerprint);
  if (mustStayHere) return fetchWith('http', new (process.getBuiltinModule('http').Agent)({ keepAlive: true, timeout: MAX_IDLE_MS }));
  return (url, { body, ...sending }) => fetch(url, { ...sending, body: inChunks(body) });
}

/** Node allows five minutes for each chunk of a body, which a large one exceeds on a slow link. */
function inChunks(body: string | Uint8Array<ArrayBuffer> | null): BodyInit | null {
  if (!(body instanceof Uint8Array) || body.length <= CHUNK_BYTES) return body;
  const chunk = (_: unknown, index: number): Blob => new Blob([body.subarray(index * CHUNK_BYTES, (index + 1) * CHUNK_BYTES)]);
  return new Blob(Array.from({ length: Math.ceil(body.length / CHUNK_BYTES) }, chunk));
}
