// Calls to the server, and looking again and again.

/** @typedef {import('{{sibling:parts.js}}').Host} Host */

/** A refusal of the server, with its text. */
export class Refusal extends Error {
  /**
   * @param {number} status
   * @param {string} text
   */
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

/** How often a server without streams is asked, in milliseconds. */
const ASK_EVERY_MS = 2000;
/** How often what has ended is looked at: it may go on. */
const ENDED_EVERY_MS = 5000;
/** A stream that is silent for longer is held back, or broken. */
const SILENCE_MS = 5000;

/**
 * The answer to a call below `api/`; it throws a `Refusal`, or what `fetch` throws.
 * @param {Host} host
 * @param {string} path
 * @param {RequestInit} [more]
 * @param {Record<string, string>} [headers]
 */
export const ask = async (host, path, more = {}, headers = {}) => {
  const init = { cache: /** @type {RequestCache} */ ('no-store'), signal: host.signal, ...more };
  const answer = await fetch(new Request(`api/${path}`, { ...init, headers: { 'x-client-token': host.key, ...headers } }));
  if (answer.ok) return answer;
  const { error } = await answer.json().catch(() => ({}));
  const refusal = new Refusal(answer.status, error ?? `The server responded with status ${answer.status}.`);
  // The program asks for the key again, and keeps what was being done.
  if (answer.status === 401) dispatchEvent(new CustomEvent('refused', { detail: 'This key is no longer accepted.' }));
  throw refusal;
};

/** How far the server's clock is ahead of this device's, which may be a day off; in milliseconds. */
let ahead = 0;

/** The time by the server's clock, to the second. */
export const now = () => Date.now() + ahead;

/**
 * What the server answers to a path below `api/`; null where it has nothing to say.
 * @param {Host} host
 * @param {string} path
 * @param {'GET' | 'POST' | 'DELETE'} [method]
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export const call = async (host, path, method = 'GET', body) => {
  const sent = body && { body: JSON.stringify(body) };
  const answer = await ask(host, path, { method, ...sent }, sent && { 'content-type': 'application/json' });
  const date = Date.parse(answer.headers.get('date') ?? '');
  if (!Number.isNaN(date)) ahead = date - Date.now();
  return answer.status === 204 ? null : answer.json();
};

/**
 * What to tell a person of something that was thrown.
 * @param {unknown} thrown
 */
export const explain = (thrown) => (thrown instanceof Refusal ? thrown.message : 'The server cannot be reached.');

/**
 * Resolves after a time, or at once when the part is over.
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
 * Looks again and again while anybody sees the page. What `look` resolves with is the time until the next look in
 * milliseconds. Where the server does not answer, `root` is marked as stale, and told so.
 * @param {Host} host
 * @param {HTMLElement} root
 * @param {() => Promise<number>} look
 * @returns {() => void} looks at once
 */
export const watch = (host, root, look) => {
  let hurry = () => {};
  const run = async () => {
    for (;;) {
      await isSeen(host);
      if (host.signal.aborted) return;
      let wait = ASK_EVERY_MS;
      try {
        wait = await look();
        delete root.dataset.stale;
      } catch (thrown) {
        if (host.signal.aborted) return;
        // It will not be there later either, and the program says so.
        if (thrown instanceof Refusal && thrown.status === 404) return;
        root.dataset.stale = explain(thrown);
      }
      await Promise.race([pause(host, wait), new Promise((resolve) => { hurry = () => resolve(undefined); })]);
    }
  };
  run();
  return () => hurry();
};

/**
 * Calls `show` with what the server says at `path`, several times a second while it changes. Where its stream is held
 * back on the way, or there is none, the server is asked.
 * @param {Host} host
 * @param {HTMLElement} root
 * @param {string} path
 * @param {(body: any) => void} show
 * @returns {() => void} looks at once
 */
export const follow = (host, root, path, show) => {
  let hasStream = true;
  return watch(host, root, async () => {
    if (hasStream) {
      hasStream = await stream(host, path, (body) => {
        delete root.dataset.stale;
        show(body);
      });
      if (hasStream) return document.hidden ? 0 : ENDED_EVERY_MS;
    }
    show(await call(host, path));
    return ASK_EVERY_MS;
  });
};

/**
 * Reads a stream to its end. Resolves with false where there is none, or nothing comes of it.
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
  let isHeard = false;
  let silence = setTimeout(end, SILENCE_MS);
  try {
    const answer = await ask(host, path, { signal: own.signal }, { accept: 'text/event-stream' });
    // An older server answers once, whatever is accepted.
    if (!answer.body || !answer.headers.get('content-type')?.includes('event-stream')) return false;
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let text = ''; ;) {
      const { done, value } = await reader.read();
      if (done) return true;
      const events = (text + value).split('\n\n');
      text = events.pop() ?? '';
      const latest = events.findLast((event) => event.includes('data:'));
      if (latest === undefined) continue;
      isHeard = true;
      clearTimeout(silence);
      silence = setTimeout(end, SILENCE_MS);
      show(JSON.parse(latest.slice(latest.indexOf('data:') + 5)));
    }
  } catch (thrown) {
    // Who looks elsewhere closes it, and opens it anew later.
    if (own.signal.aborted && isHeard) return true;
    if (own.signal.aborted) return document.hidden;
    // A busy server has no room for another stream.
    if (thrown instanceof Refusal && thrown.status === 503) return false;
    throw thrown;
  } finally {
    clearTimeout(silence);
    end();
  }
};
