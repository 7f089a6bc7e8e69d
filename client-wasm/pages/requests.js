// @ts-check
// A request to the API, with its key and its errors. Scripts and Rust (`src/api/call.rs`) both send theirs here.

/** An error response of the server, with its status and message. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {string} text
   */
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

const LOOPBACK = /^(?:(?:.+\.)?localhost|127(?:\.\d+){3}|0\.0\.0\.0|\[::1?\])$/;
const CONSENT = 'allow-plain-http';

/** Whether the key may go to this page's server. A page cannot look up addresses, so it judges by the name. */
let maySendKey = location.protocol !== 'http:' || LOOPBACK.test(location.hostname);

/** Asks whether the key may travel unencrypted. The browser remembers a yes, unless its storage is blocked. */
const consents = () => {
  try {
    if (localStorage.getItem(CONSENT)) return true;
  } catch { /* Ask on each visit. */ }
  const risk = `The connection to ${location.host} is not encrypted, so others on the network can read your API key.`;
  if (!confirm(`${risk} Send it anyway?`)) return false;
  try {
    localStorage.setItem(CONSENT, '1');
  } catch { /* As above. */ }
  return true;
};

/**
 * Throws an `ApiError` if a request's body has the API key, or another secret that the user does not want to send.
 * @param {string} key
 * @param {'file' | 'rows'} kind
 * @param {Blob | string} body
 */
const checkSecrets = async (key, kind, body) => {
  const { secretProblem } = await import('{{later:secrets.js}}');
  const problem = await secretProblem(body, key, kind);
  if (problem) throw new ApiError(400, problem);
};

/**
 * Returns a request with the key, for a path below the page's base URL. Throws an `ApiError` if it must not be sent.
 * @param {string} key
 * @param {string} path
 * @param {RequestInit} [init]
 * @param {'file' | 'rows'} [kind] how to search the body for secrets
 */
export const checkedRequest = async (key, path, init = {}, kind = path.startsWith('api/datasets') ? 'rows' : 'file') => {
  maySendKey ||= consents();
  if (!maySendKey) throw new ApiError(401, 'The key was not sent, because this connection is not encrypted. Open the page with https://.');
  const request = new Request(path, { cache: 'no-store', ...init });
  try {
    // `Authorization` is left to a reverse proxy that requires a login.
    request.headers.set('x-client-token', key);
  } catch {
    throw new ApiError(401, 'This is not a valid API key.');
  }
  if (init.body instanceof Blob || typeof init.body === 'string') await checkSecrets(key, kind, init.body);
  return request;
};

/**
 * @param {number} status of an error response
 * @param {{ error?: string, hint?: string }} body
 */
export const errorOf = (status, { error, hint }) => {
  if (status === 401) return new ApiError(401, hint ?? 'This key is not accepted.');
  if (hint) return new ApiError(status, `${error} ${hint}`);
  return new ApiError(status, error ?? `The server responded with status ${status}.`);
};

/**
 * Sends a `checkedRequest`, and returns a response with a status of 2xx. Throws an `ApiError`, or the error of `fetch`.
 * @param {string} key
 * @param {string} path
 * @param {RequestInit} [init]
 */
export const sendRequest = async (key, path, init = {}) => {
  const response = await fetch(await checkedRequest(key, path, init));
  if (response.ok) return response;
  throw errorOf(response.status, await response.json().catch(() => ({})));
};

/**
 * The context of a script that the dashboard has started.
 * @typedef {object} Host
 * @property {string} key the API key
 * @property {string} about its subject, such as a job id
 * @property {AbortSignal} signal aborted once its element is not shown any more
 */

/**
 * Sends a request to a path below `api/`. If the key is rejected, the dashboard asks for another.
 * @param {{ key: string, signal?: AbortSignal }} host
 * @param {string} path
 * @param {RequestInit} [init]
 */
export const ask = ({ key, signal }, path, init = {}) => sendRequest(key, `api/${path}`, { signal, ...init }).catch((thrown) => {
  if (thrown instanceof ApiError && thrown.status === 401) dispatchEvent(new CustomEvent('refused', { detail: thrown.message }));
  throw thrown;
});

/**
 * Returns the message to show for a failed request.
 * @param {unknown} thrown
 */
export const explain = (thrown) => (thrown instanceof ApiError ? thrown.message : 'The server cannot be reached.');

/**
 * Parses JSON so that `JSON.stringify` gives long ids their digits back, in browsers that have `JSON.rawJSON`.
 * @param {string} json
 */
export const parseKeepingDigits = (json) => {
  const { rawJSON } = /** @type {any} */ (JSON);
  return JSON.parse(json, (_name, value, /** @type {any} */ context = undefined) =>
    (rawJSON && typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER ? rawJSON(context.source) : value));
};
