// @ts-check
// `Worker` and `importScripts` on the executor's own thread, for libraries that insist on a worker.

/**
 * Gives `target` the property `onTYPE` of an event target.
 * @type {(target: object, events: EventTarget, type: string) => void}
 */
function addHandlerProperty(target, events, type) {
  const name = 'on' + type;
  define(target, name, null, true);
  events.addEventListener(type, (event) => /** @type {any} */ (target)[name]?.(event));
}

/**
 * A global object for a worker. It holds the worker's own variables, and inherits the executor's.
 * @param {string} url
 * @param {MessagePort} channel
 */
function workerRealm(url, channel) {
  const own = Object.create(null);
  const scope = new Proxy(own, {
    // Claiming unknown names catches `var` declarations. Built-ins are left out, so that they are called without `this`.
    has: (_, name) => name in own || !(name in G),
    get(_, name) {
      if (name in own) return own[name];
      const value = /** @type {any} */ (G)[name];
      return typeof value === 'function' && !value.prototype ? value.bind(G) : value;
    },
  });
  /** @type {Realm} */
  const realm = { modules: new Map(), scope };
  // Relative addresses mean nothing against a blob URL.
  const base = url.startsWith('http') ? url : JOB_URL;
  Object.assign(own, {
    self: scope,
    globalThis: scope,
    location: new URL(base),
    postMessage: channel.postMessage.bind(channel),
    addEventListener: channel.addEventListener.bind(channel),
    removeEventListener: channel.removeEventListener.bind(channel),
    close: () => channel.close(),
    fetch: (/** @type {any} */ input, /** @type {RequestInit} */ init) => fetchFile(input, init, base),
    importScripts: (/** @type {string[]} */ ...scripts) => scripts.forEach((it) => runScript(new URL(it, base).href, scope)),
    [IMPORTER]: importerOf(realm, base),
  });
  addHandlerProperty(own, channel, 'message');
  return realm;
}

/**
 * Runs a classic script whose top-level variables and functions become properties of `scope`.
 * @type {(url: string, scope: object) => void}
 */
function runScript(url, scope) {
  const source = requireFile(url).text();
  const { top, imports } = scanSource(source);
  const functions = top.filter(({ text }, i) => top[i - 1]?.text === 'function' && IDENTIFIER.test(text));
  const head = '(function(){with(this){' + functions.map(({ text }) => 'this.' + text + '=' + text + ';').join('');
  evaluateFile(url, head, applyEdits(source, importEdits(imports, () => IMPORTER)) + '\n}})').call(scope);
}

/** @param {string[]} scripts */
function importGlobalScripts(...scripts) {
  for (const script of scripts) globalEval(withLocalImports(requireFile(new URL(script, JOB_URL).href).text()));
}

const workerClass = () => class Worker extends EventTarget {
  #channel;

  /**
   * @param {string | URL} address
   * @param {WorkerOptions} [options]
   */
  constructor(address, options) {
    super();
    const url = new URL(address, JOB_URL).href;
    const { port1, port2 } = new MessageChannel();
    this.#channel = port1;
    addHandlerProperty(this, this, 'message');
    addHandlerProperty(this, this, 'error');
    port1.onmessage = ({ data, ports }) => this.dispatchEvent(new MessageEvent('message', { data, ports: [...ports] }));
    // Callers revoke a blob URL as soon as the constructor returns.
    const blob = objectUrls.get(url);
    const source = blob ? createObjectUrl(blob) : url;
    const realm = workerRealm(source, port2);
    NativePromise.resolve()
      .then(async () => (options?.type === 'module' ? loadModule(realm, source, []) : runScript(source, realm.scope ?? G)))
      .then(() => port2.start(), (error) => {
        const event = Object.assign(new Event('error', { cancelable: true }), { error, message: describe(error) });
        if (this.dispatchEvent(event)) writeLine('error', ['Uncaught (in worker)', error], 0);
      })
      .finally(() => objectUrls.delete(source));
  }

  /** @type {(message: unknown, transfer?: any) => void} */
  postMessage(message, transfer) {
    this.#channel.postMessage(message, transfer);
  }

  terminate() {
    this.#channel.close();
  }
};
