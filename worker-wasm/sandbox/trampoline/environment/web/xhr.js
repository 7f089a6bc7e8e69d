// @ts-check
// `XMLHttpRequest` as workers have it, over the file server of `fetch.js`.

import { Bytes, DATA_CLASSES, NativeTypeError, parse, textOf } from '../../boundary/api.js';
import { resolveUrl, shortAddress, withoutFragment } from '../../values/addresses.js';
import { defineInterface, fire, NativeProgressEvent, queueTask } from './events.js';
import { respond } from './fetch.js';
import { findFile, HTTP_TOKEN, parseMediaType } from './job-files.js';
/** @import { FileResponse } from './fetch.js' */
/** @import { Resource } from './job-files.js' */
/** @import { WorkerState } from './worker-state.js' */

const [UNSENT, OPENED, HEADERS_RECEIVED, LOADING, DONE] = [0, 1, 2, 3, 4];

/** @type {(target: EventTarget, type: string, loaded?: number, total?: number) => boolean} */
const fireProgress = (target, type, loaded = 0, total = loaded) =>
  fire(target, new NativeProgressEvent(type, { loaded, total, lengthComputable: total > 0 }));

/** A byte order mark wins over the charset, and an unknown charset means UTF-8. @type {(bytes: Uint8Array, charset?: string) => string} */
function decodeBody(bytes, charset) {
  const mark = (bytes[0] << 8) | bytes[1];
  const marked = mark === 0xefbb && bytes[2] === 0xbf ? 'utf-8' : { 0xfffe: 'utf-16le', 0xfeff: 'utf-16be' }[mark];
  let decoder;
  try {
    decoder = new TextDecoder(marked ?? charset);
  } catch {
    decoder = new TextDecoder();
  }
  return decoder.decode(bytes);
}

/**
 * Returns the classes for code whose relative addresses refer to `base`.
 * @param {string} base
 * @param {WorkerState | null} owner
 */
export function xhrGlobals(base, owner) {
  class XMLHttpRequestEventTarget extends EventTarget {}
  class XMLHttpRequestUpload extends XMLHttpRequestEventTarget {}

  class XMLHttpRequest extends XMLHttpRequestEventTarget {
    #state = UNSENT;
    #request = { method: '', url: '', isAsync: true, headers: new DATA_CLASSES.Headers(), blob: /** @type {Resource | undefined} */ (undefined) };
    /** Identifies the running `send`, whose remaining steps `open` and `abort` cancel. @type {{ isUploading: boolean } | null} */
    #sending = null;
    /** @type {FileResponse | null} */
    #answer = null;
    /** @type {{ text?: string, value?: unknown }} */
    #decoded = {};
    #responseType = '';
    /** @type {string | undefined} */
    #overriddenType;
    #withCredentials = false;
    #upload = new XMLHttpRequestUpload();
    // Files are read at once, so the timeout never expires.
    #timeout = 0;

    get readyState() { return this.#state; }
    get upload() { return this.#upload; }
    get status() { return this.#answer?.status ?? 0; }
    get statusText() { return this.#answer?.statusText ?? ''; }
    get responseURL() { return this.#answer ? withoutFragment(this.#request.url) : ''; }
    get timeout() { return this.#timeout; }
    set timeout(ms) { this.#timeout = ms >>> 0; }
    get withCredentials() { return this.#withCredentials; }
    set withCredentials(value) {
      this.#require(this.#state <= OPENED && !this.#sending, 'withCredentials cannot change after send()');
      this.#withCredentials = Boolean(value);
    }
    get responseType() { return this.#responseType; }
    set responseType(type) {
      if (!/^(?:|arraybuffer|blob|json|text)$/.test(type)) return;
      this.#require(this.#state < LOADING, 'responseType cannot change after the response has arrived');
      this.#responseType = textOf(type);
    }

    get responseText() {
      this.#require(this.#responseType === '' || this.#responseType === 'text', 'responseText needs the responseType "text"');
      if (this.#state < LOADING || !this.#answer?.body) return '';
      const charset = parseMediaType(this.#overriddenType ?? '')?.charset ?? parseMediaType(this.#answer.headers['content-type'])?.charset;
      return (this.#decoded.text ??= decodeBody(this.#answer.body, charset));
    }

    get response() {
      if (this.#responseType === '' || this.#responseType === 'text') return this.responseText;
      if (this.#state !== DONE || this.#answer === null) return null;
      const bytes = this.#answer.body ?? new Bytes(0);
      if (this.#responseType === 'arraybuffer') return (this.#decoded.value ??= bytes.buffer);
      const type = this.#overriddenType ?? this.#answer.headers['content-type'];
      if (this.#responseType === 'blob') return (this.#decoded.value ??= new Blob([bytes], { type }));
      try {
        return (this.#decoded.value ??= parse(new TextDecoder().decode(bytes)));
      } catch {
        return null;
      }
    }

    /** @type {(method: string, address: unknown, isAsync?: boolean) => void} */
    open(method, address, isAsync = undefined) {
      if (arguments.length < 2) throw new NativeTypeError('open() takes a method and a URL');
      const name = textOf(method);
      if (!HTTP_TOKEN.test(name)) throw new DOMException(name + ' is not an HTTP method', 'SyntaxError');
      if (/^(?:connect|trace|track)$/i.test(name)) throw new DOMException('the method ' + name + ' is forbidden', 'SecurityError');
      const url = resolveUrl(address, base);
      // Callers may revoke a blob URL before they send.
      const blob = url.startsWith('blob:') ? findFile(url) : undefined;
      this.#request = { method: name.toUpperCase(), url, isAsync: arguments.length < 3 || Boolean(isAsync), headers: new DATA_CLASSES.Headers(), blob };
      this.#sending = this.#answer = null;
      this.#decoded = {};
      if (this.#state !== OPENED) this.#enter(OPENED);
    }

    /** @type {(name: string, value: string) => void} */
    setRequestHeader(name, value) {
      if (arguments.length < 2 || /[^\0-\xff]/.test(textOf(name) + value)) throw new NativeTypeError('a header is a name and a value in Latin-1');
      this.#require(this.#state === OPENED && !this.#sending, 'setRequestHeader() belongs between open() and send()');
      try {
        this.#request.headers.append(name, value);
      } catch {
        throw new DOMException('the header ' + name + ' is invalid', 'SyntaxError');
      }
    }

    /** @param {string} type */
    overrideMimeType(type) {
      this.#require(this.#state < LOADING, 'the MIME type cannot change after the response has arrived');
      this.#overriddenType = parseMediaType(textOf(type))?.serialized ?? 'application/octet-stream';
    }

    /** @param {string} name */
    getResponseHeader(name) {
      return Object.entries(this.#answer?.headers ?? {}).find(([key]) => key === textOf(name).toLowerCase())?.[1] ?? null;
    }

    getAllResponseHeaders() {
      return Object.entries(this.#answer?.headers ?? {}).map(([name, value]) => name + ': ' + value + '\r\n').join('');
    }

    /** @param {any} body */
    send(body = null) {
      this.#require(this.#state === OPENED && !this.#sending, 'send() needs a new open()');
      const { method, url, isAsync, headers, blob } = this.#request;
      const sending = { isUploading: isAsync && body !== null && method !== 'GET' && method !== 'HEAD' };
      this.#sending = sending;
      const answer = respond(method, url, blob ?? findFile(url), headers.get('range'));
      const size = answer?.body?.length ?? 0;
      if (!isAsync) {
        this.#answer = answer;
        if (answer !== null) return this.#finish('load', size);
        this.#sending = null;
        this.#state = DONE;
        throw new DOMException('Failed to load ' + shortAddress(url), 'NetworkError');
      }
      const sent = sending.isUploading ? new Blob([body]).size : 0;
      const steps = answer === null ? [() => this.#finish('error')] : [
        () => {
          if (!sending.isUploading) return;
          sending.isUploading = false;
          for (const type of ['progress', 'load', 'loadend']) fireProgress(this.#upload, type, sent);
        },
        () => {
          this.#answer = answer;
          this.#enter(HEADERS_RECEIVED);
        },
        () => size > 0 && this.#enter(LOADING),
        () => fireProgress(this, 'progress', size),
        () => this.#finish('load', size),
      ];
      const advance = () => queueTask(() => {
        if (this.#sending !== sending || owner?.isClosed) return;
        steps.shift()?.();
        if (steps.length > 0) advance();
      });
      fireProgress(this, 'loadstart');
      if (this.#sending === sending && sending.isUploading) fireProgress(this.#upload, 'loadstart', 0, sent);
      return advance();
    }

    abort() {
      if (this.#sending) this.#finish('abort');
      if (this.#state !== DONE) return;
      this.#state = UNSENT;
      this.#answer = null;
    }

    /** @type {(holds: boolean, message: string) => void} */
    #require(holds, message) {
      if (!holds) throw new DOMException(message, 'InvalidStateError');
    }

    /** @param {number} state */
    #enter(state) {
      this.#state = state;
      fire(this, new Event('readystatechange'));
    }

    /** @type {(type: 'load' | 'error' | 'abort', size?: number) => void} */
    #finish(type, size = 0) {
      const targets = this.#sending?.isUploading ? [this.#upload, this] : [this];
      this.#sending = null;
      if (type !== 'load') this.#answer = null;
      this.#enter(DONE);
      for (const target of targets) {
        fireProgress(target, type, size);
        fireProgress(target, 'loadend', size);
      }
    }
  }

  defineInterface(XMLHttpRequestEventTarget, 'loadstart progress abort error load timeout loadend');
  defineInterface(XMLHttpRequest, 'readystatechange', 'UNSENT OPENED HEADERS_RECEIVED LOADING DONE');
  return { XMLHttpRequest, XMLHttpRequestEventTarget, XMLHttpRequestUpload };
}
