// @ts-check
// `WebSocket` and `EventSource`, which fail as they do offline, and a `BroadcastChannel` within this executor.

import { textOf } from '../../boundary/api.js';
import { JOB_URL, resolveUrl, shortAddress } from '../../values/addresses.js';
import { warn } from '../console.js';
import { cloneValue, defineInterface, fire, NativeCloseEvent, queueTask } from './events.js';

/** @type {(kind: string, url: string) => void} */
const warnOffline = (kind, url) => void warn('A job has no network, so the ' + kind + ' to ' + shortAddress(url) + ' does not connect');

export function connectionGlobals() {
  class WebSocket extends EventTarget {
    #state = 0;
    #url;
    binaryType = 'blob';

    /** @param {unknown} address */
    constructor(address) {
      super();
      this.#url = resolveUrl(address, JOB_URL).replace(/^http/, 'ws');
      if (!/^wss?:[^#]*$/.test(this.#url)) throw new DOMException(this.#url + ' is not a WebSocket URL', 'SyntaxError');
      warnOffline('WebSocket', this.#url);
      queueTask(() => {
        this.#state = 3;
        fire(this, new Event('error'));
        fire(this, new NativeCloseEvent('close', { code: 1006 }));
      });
    }

    get url() { return this.#url; }
    get readyState() { return this.#state; }
    get bufferedAmount() { return 0; }
    get extensions() { return ''; }
    get protocol() { return ''; }

    send() {
      if (this.#state === 0) throw new DOMException('the WebSocket is not open', 'InvalidStateError');
    }

    close() {
      this.#state ||= 2;
    }
  }

  class EventSource extends EventTarget {
    #state = 0;
    #url;

    /** @param {unknown} address */
    constructor(address) {
      super();
      this.#url = resolveUrl(address, JOB_URL);
      warnOffline('EventSource', this.#url);
      queueTask(() => {
        if (this.#state === 2) return;
        this.#state = 2;
        fire(this, new Event('error'));
      });
    }

    get url() { return this.#url; }
    get readyState() { return this.#state; }

    close() {
      this.#state = 2;
    }
  }

  /** @type {Set<BroadcastChannel>} */
  const channels = new Set();

  class BroadcastChannel extends EventTarget {
    #name;

    /** @param {unknown} name */
    constructor(name) {
      super();
      this.#name = textOf(name);
      channels.add(this);
    }

    get name() { return this.#name; }

    /** @param {unknown} message */
    postMessage(message) {
      if (!channels.has(this)) throw new DOMException('the BroadcastChannel is closed', 'InvalidStateError');
      const copy = cloneValue(message);
      for (const other of channels) {
        if (other === this || other.#name !== this.#name) continue;
        queueTask(() => channels.has(other) && fire(other, new MessageEvent('message', { data: cloneValue(copy) })));
      }
    }

    close() {
      channels.delete(this);
    }
  }

  return {
    WebSocket: defineInterface(WebSocket, 'open message error close', 'CONNECTING OPEN CLOSING CLOSED'),
    EventSource: defineInterface(EventSource, 'open message error', 'CONNECTING OPEN CLOSED'),
    BroadcastChannel: defineInterface(BroadcastChannel, 'message messageerror'),
  };
}
