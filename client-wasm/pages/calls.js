// API requests, polling and event streams.

import { ApiError, explain, sendRequest } from '{{sibling:requests.js}}';

export { ApiError, explain };

/** @typedef {import('{{sibling:parts.js}}').Host} Host */

/** The polling interval if there is no event stream. */
const POLL_MS = 2000;
/** The interval for reopening a stream that has ended, since a finished job may be retried. */
const ENDED_POLL_MS = 5000;
/** A stream that is silent for longer is buffered by a proxy, or broken. */
const SILENCE_MS = 5000;

/**
 * Sends a request to a path below `api/`, and returns the response. Throws an `ApiError`, or the error of `fetch`.
 * @param {Host} host
 * @param {string} path
 * @param {RequestInit} [more]
 * @param {Record<string, string>} [headers]
 */
export const ask = async (host, path, more = {}, headers = {}) => {
  try {
    return await sendRequest(host.key, `api/${path}`, { signal: host.signal, ...more, headers });
  } catch (thrown) {
    // The Rust side then asks for the key again, and keeps the user's input.
    const isRefused = thrown instanceof ApiError && thrown.status === 401;
    if (isRefused) dispatchEvent(new CustomEvent('refused', { detail: 'This key is no longer accepted.' }));
    throw thrown;
  }
};

/**
 * Whether the key that is signed in has at least this role.
 * @param {'submit' | 'admin'} role
 */
export const may = (role) => [role, 'admin'].includes(document.body.dataset.role ?? '');

/**
 * Whether that key may pause, cancel, retry or delete a job.
 * @param {{ key?: string }} job
 */
export const mayControl = ({ key }) => may(key === document.body.dataset.keyName ? 'submit' : 'admin');

/** The server's clock minus this device's, in milliseconds. This device's may be a day off. */
let ahead = 0;

/** Returns the current time by the server's clock, accurate to a second. */
export const now = () => Date.now() + ahead;

/**
 * Sends a JSON request to a path below `api/`, and returns the parsed response, or null for 204.
 * @param {Host} host
 * @param {string} path
 * @param {'GET' | 'POST' | 'DELETE'} [method]
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export const call = async (host, path, method = 'GET', body) => {
  const sent = body && { body: JSON.stringify(body) };
  const response = await ask(host, path, { method, ...sent }, sent && { 'content-type': 'application/json' });
  const date = Date.parse(response.headers.get('date') ?? '');
  if (!Number.isNaN(date)) ahead = date - Date.now();
  return response.status === 204 ? null : response.json();
};

/**
 * Resolves after `ms`, or as soon as the view is closed.
 * @param {Host} host
 * @param {number} ms
 */
const pause = (host, ms) =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    host.signal.addEventListener('abort', () => { clearTimeout(timer); resolve(undefined); }, { once: true });
  });

/** @param {Host} host */
const isSeen = (host) =>
  new Promise((resolve) => {
    if (!document.hidden) return resolve(undefined);
    const options = { once: true, signal: host.signal };
    document.addEventListener('visibilitychange', () => resolve(undefined), options);
    host.signal.addEventListener('abort', () => resolve(undefined), { once: true });
  });

/**
 * Polls while the page is visible. The callback resolves with the delay until its next call, in milliseconds. If it
 * fails, `root` is marked as stale, with the reason.
 * @param {Host} host
 * @param {HTMLElement} root
 * @param {() => Promise<number>} look
 * @returns {() => void} polls at once
 */
export const watch = (host, root, look) => {
  let hurry = () => {};
  const run = async () => {
    for (;;) {
      await isSeen(host);
      if (host.signal.aborted) return;
      let wait = POLL_MS;
      try {
        wait = await look();
        delete root.dataset.stale;
      } catch (thrown) {
        if (host.signal.aborted) return;
        // A 404 is permanent, and the Rust side reports it.
        if (thrown instanceof ApiError && thrown.status === 404) return;
        root.dataset.stale = explain(thrown);
      }
      await Promise.race([pause(host, wait), new Promise((resolve) => { hurry = () => resolve(undefined); })]);
    }
  };
  run();
  return () => hurry();
};

/**
 * Calls `show` with each snapshot of the event stream at `path`. Falls back to polling if there is no stream, or a
 * proxy buffers it.
 * @param {Host} host
 * @param {HTMLElement} root
 * @param {string} path
 * @param {(body: any) => void} show
 * @returns {() => void} polls at once
 */
export const follow = (host, root, path, show) => {
  let hasStream = true;
  return watch(host, root, async () => {
    if (hasStream) {
      hasStream = await stream(host, path, (body) => {
        delete root.dataset.stale;
        show(body);
      });
      if (hasStream) return document.hidden ? 0 : ENDED_POLL_MS;
    }
    show(await call(host, path));
    return POLL_MS;
  });
};

/**
 * Reads an event stream to its end. Resolves with false if there is none, or it stays silent.
 * @param {Host} host
 * @param {string} path
 * @param {(body: any) => void} show
 * @returns {Promise<boolean>}
 */
const stream = async (host, path, show) => {
  const own = new AbortController();
  const end = () => own.abort();
  const endIfHidden = () => document.hidden && end();
  host.signal.addEventListener('abort', end, { signal: own.signal });
  document.addEventListener('visibilitychange', endIfHidden, { signal: own.signal });
  let hasReceived = false;
  let silence = setTimeout(end, SILENCE_MS);
  try {
    const response = await ask(host, path, { signal: own.signal }, { accept: 'text/event-stream' });
    // An older server ignores `Accept`, and sends a single response.
    if (!response.body || !response.headers.get('content-type')?.includes('event-stream')) return false;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let text = ''; ;) {
      const { done, value } = await reader.read();
      if (done) return true;
      const events = (text + value).split('\n\n');
      text = events.pop() ?? '';
      const latest = events.findLast((event) => event.includes('data:'));
      if (latest === undefined) continue;
      hasReceived = true;
      clearTimeout(silence);
      silence = setTimeout(end, SILENCE_MS);
      show(JSON.parse(latest.slice(latest.indexOf('data:') + 5)));
    }
  } catch (thrown) {
    // A working stream is closed when the page is hidden or it falls silent, and is reopened later.
    if (own.signal.aborted && hasReceived) return true;
    if (own.signal.aborted) return document.hidden;
    // The server has reached its limit of streams.
    if (thrown instanceof ApiError && thrown.status === 503) return false;
    throw thrown;
  } finally {
    clearTimeout(silence);
    end();
  }
};
