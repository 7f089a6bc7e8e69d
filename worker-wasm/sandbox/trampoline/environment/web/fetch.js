// @ts-check
// A static file server over the job's files, and `fetch` as its client.

import { DATA_CLASSES, defineProperty, NativeRequest, NativeTypeError, textOf } from '../../boundary/api.js';
import { shortAddress, withoutFragment } from '../../values/addresses.js';
import { bytesIn, fileOf } from '../../values/values.js';
import { findFile } from './job-files.js';
/** @import { Resource } from './job-files.js' */

/** @typedef {{ status: number, statusText: string, headers: Record<string, string>, body: Uint8Array<ArrayBuffer> | null }} FileResponse */

/** @type {typeof Response} */
const NativeResponse = DATA_CLASSES.Response;

/**
 * Returns the start and the exclusive end of a `Range` header. Returns `null` for several ranges or an invalid header,
 * which a server may ignore.
 * @type {(header: string, size: number) => [number, number] | null}
 */
function parseRange(header, size) {
  const [, first, last] = /^bytes\s*=\s*(\d*)\s*-\s*(\d*)$/i.exec(header) ?? [];
  if (!first) return last ? [Math.max(0, size - +last), size] : null;
  if (last && +last < +first) return null;
  return [+first, last ? Math.min(size, +last + 1) : size];
}

/**
 * Returns the response to a request; `null` stands for a network error. Only the requested bytes are read.
 * @type {(method: string, url: string, resource: Resource | undefined, range: string | null) => FileResponse | null}
 */
export function respond(method, url, resource, range) {
  /** @type {(status: number, statusText: string, headers?: Record<string, string>) => FileResponse} */
  const empty = (status, statusText, headers = {}) => ({ status, statusText, headers, body: null });
  if (resource === undefined) return /^(?:about|blob|data):/.test(url) ? null : empty(404, 'Not Found');
  const { content, type } = resource;
  const read = (/** @type {number} */ from, /** @type {number} */ to) => (method === 'HEAD' ? null : bytesIn(content, from, to));
  const { size } = fileOf(content);
  if (url.startsWith('data:')) return { ...empty(200, 'OK', { 'content-type': type }), body: read(0, size) };
  if (method !== 'GET' && method !== 'HEAD') return url.startsWith('blob:') ? null : empty(405, 'Method Not Allowed', { allow: 'GET, HEAD' });
  const part = range === null ? null : parseRange(range, size);
  const [from, to] = part ?? [0, size];
  if (part && from >= to) return empty(416, 'Range Not Satisfiable', { 'content-range': 'bytes */' + size });
  const headers = {
    'accept-ranges': 'bytes',
    'content-length': textOf(to - from),
    ...(part && { 'content-range': 'bytes ' + from + '-' + (to - 1) + '/' + size }),
    'content-type': type,
  };
  return { status: part ? 206 : 200, statusText: part ? 'Partial Content' : 'OK', headers, body: read(from, to) };
}

/** Adds what the constructor of `Response` cannot set. @type {(response: Response, url: string) => Response} */
function asFetched(response, url) {
  const clone = () => asFetched(NativeResponse.prototype.clone.call(response), url);
  for (const [name, value] of Object.entries({ url, type: 'basic', clone })) defineProperty(response, name, { value, configurable: true });
  return response;
}

/**
 * Returns `fetch` and `Request` for code whose relative addresses refer to `base`.
 * @param {string} base
 */
export function fetchGlobals(base) {
  /** @type {(input: any) => Request | URL} */
  const absolute = (input) => (input instanceof NativeRequest ? input : new URL(input, base));
  return {
    // A proxy, so that clones are instances too.
    Request: new Proxy(NativeRequest, {
      construct: (native, given, newTarget) => Reflect.construct(native, given.map((it, i) => (i === 0 ? absolute(it) : it)), newTarget),
    }),
    /** @type {(input: any, init?: RequestInit) => Promise<Response>} */
    async fetch(input, init = undefined) {
      // Libraries bring their own `Request` classes.
      const isForeignRequest = !(input instanceof NativeRequest) && typeof input?.url === 'string';
      const request = new NativeRequest(absolute(isForeignRequest ? input.url : input), init ?? (isForeignRequest ? { method: input.method } : {}));
      request.signal.throwIfAborted();
      const resource = findFile(request.url);
      // The caller may still abort.
      await undefined;
      request.signal.throwIfAborted();
      const answer = respond(request.method, request.url, resource, request.headers.get('range'));
      if (answer === null) throw new NativeTypeError('Failed to fetch ' + shortAddress(request.url));
      return asFetched(new NativeResponse(answer.body, answer), withoutFragment(request.url));
    },
  };
}
