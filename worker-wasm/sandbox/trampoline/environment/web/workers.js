// @ts-check
// `Worker` on the executor's own thread: its global object, its messages and its end.

import {
  apply, clearNativeTimeout, define, defineProperty, G, getPrototypeOf, keys, NativeTypeError, textOf,
} from '../../boundary/api.js';
import { resolveUrl, shortAddress } from '../../values/addresses.js';
import { textIn } from '../../values/values.js';
import { freshConsole } from '../console.js';
import { cloneValue, defineInterface, fire, listen, queueTask, trackListeners, unlisten } from './events.js';
import { findFile } from './job-files.js';
import { IMPORTER } from './module-syntax.js';
import { evaluateModule, importerOf, linkModule } from './modules.js';
import { defineRealmGlobals, SHARD_GLOBALS, standardGlobals } from './realm-globals.js';
import { createRealm } from './realms.js';
import { compileScript, forwardProperty, importScriptsInto } from './scripts.js';
import { queueWorkerTask, reportLoadFailure, reportWorkerError, runInWorker } from './worker-errors.js';
import { registerWorker } from './worker-state.js';
/** @import { Resource } from './job-files.js' */
/** @import { Realm } from './realms.js' */
/** @import { WorkerState } from './worker-state.js' */

/** Globals that worker scripts have put on the real global object, through `this` in a plain call or `Function`. @type {Set<string>} */
const escapedGlobals = new Set();

/** @param {WorkerState} worker */
function openInbox(worker) {
  worker.inbox?.forEach(queueTask);
  worker.inbox = null;
}

/** @type {(worker: WorkerState, isTerminated: boolean) => void} */
function closeWorker(worker, isTerminated) {
  worker.isClosed = true;
  worker.isTerminated ||= isTerminated;
  worker.parent?.children.delete(worker);
  worker.timers.forEach((id) => clearNativeTimeout(id));
  worker.children.forEach((child) => closeWorker(child, true));
}

/** Creates the event for the arguments of a `postMessage` call. @param {any[]} given */
function messageEventOf(given) {
  if (given.length === 0) throw new NativeTypeError('postMessage() takes a message');
  const [message, options] = given;
  const transfer = [...(options?.[Symbol.iterator] ? options : options?.transfer ?? [])];
  const [data, ports] = cloneValue([message, transfer.filter((it) => it instanceof MessagePort)], { transfer });
  const event = new MessageEvent('message', { data, ports });
  // The constructor turns `undefined` into `null`.
  if (data === undefined) define(event, 'data', undefined, false);
  return event;
}

/**
 * Returns timer functions whose timers end with the worker, and report their errors to it.
 * @param {WorkerState} worker
 */
function workerTimers(worker) {
  /** @type {(name: string) => (handler: unknown, ms?: number, ...rest: unknown[]) => number} */
  const timerOf = (name) => (handler, ms, ...rest) => {
    const run = typeof handler === 'function'
      ? () => apply(handler, worker.realm.scope, rest)
      : () => compileScript(worker.realm, worker.url, textOf(handler))();
    const id = standardGlobals[name](() => {
      if (name === 'setTimeout') worker.timers.delete(id);
      runInWorker(worker, run);
    }, ms);
    worker.timers.add(id);
    if (worker.isClosed) clearNativeTimeout(id);
    return id;
  };
  const clear = (/** @type {number} */ id) => void (worker.timers.delete(+id) && clearNativeTimeout(id));
  return { setTimeout: timerOf('setTimeout'), setInterval: timerOf('setInterval'), clearTimeout: clear, clearInterval: clear };
}

/** Runs scripts of a worker, and gives it the globals that they have put on the real global object. @type {(worker: WorkerState, run: () => void) => void} */
function adoptingGlobals({ realm }, run) {
  const before = new Set(keys(G));
  try {
    run();
  } finally {
    for (const name of keys(G)) if (!before.has(name)) escapedGlobals.add(name);
    for (const name of escapedGlobals) if (!(name in realm.scope)) forwardProperty(realm.scope, G, name);
  }
}

/** @type {(url: string) => Realm} */
function createWorkerRealm(url) {
  const scope = Object.setPrototypeOf(new EventTarget(), getPrototypeOf(G));
  const realm = createRealm(url, scope);
  const isProgramVariable = (/** @type {string} */ name) => !(name in standardGlobals || SHARD_GLOBALS.includes(name) || escapedGlobals.has(name));
  const hidden = new Set(Object.getOwnPropertyNames(G).filter(isProgramVariable));
  // Shadows the real global object. A name that neither has causes a `ReferenceError`.
  const undeclared = new Proxy(Object.create(null), {
    has: (_, name) => hidden.has(textOf(name)) || realm.claimed.has(textOf(name)),
    get: (_, name) => (hidden.has(textOf(name)) ? undefined : Reflect.get(G, name)),
    set: (_, name, value) => define(scope, name, value, true),
  });
  realm.lexicals = Object.create(null);
  realm.environment = [undeclared, scope, realm.lexicals];
  return realm;
}

/** @type {(worker: WorkerState, name: string, isModule: boolean) => void} */
function defineWorkerGlobals(worker, name, isModule) {
  const { realm, handle } = worker;
  const { scope } = realm;
  for (const key of keys(standardGlobals)) defineProperty(scope, key, { value: standardGlobals[key], writable: true, configurable: true });
  defineProperty(scope, 'self', { get: () => scope, set() {} });
  const timers = workerTimers(worker);
  defineRealmGlobals(scope, worker.url, worker, workerClass, timers, {
    ...timers,
    globalThis: scope,
    name,
    console: freshConsole(),
    [IMPORTER]: importerOf(realm, realm.base),
    queueMicrotask: (/** @type {() => void} */ callback) => queueMicrotask(() => runInWorker(worker, callback)),
    reportError: (/** @type {unknown} */ thrown) => reportWorkerError(worker, thrown),
    close: () => closeWorker(worker, false),
    postMessage(/** @type {unknown[]} */ ...given) {
      const event = messageEventOf(given);
      queueTask(() => worker.isTerminated || fire(handle, event));
    },
    importScripts(/** @type {unknown[]} */ ...addresses) {
      if (isModule) throw new NativeTypeError('a module worker cannot call importScripts(); use import');
      adoptingGlobals(worker, () => importScriptsInto(realm, addresses));
    },
  });
}

/** @type {(worker: WorkerState, resource: Resource | undefined, isModule: boolean) => void} */
function startWorker(worker, resource, isModule) {
  const { realm, url } = worker;
  /** @type {() => unknown} */
  let run;
  try {
    if (resource === undefined) throw new NativeTypeError('Cannot load ' + shortAddress(url));
    if (isModule) {
      const record = linkModule(realm, url, resource);
      run = () => evaluateModule(record).catch((thrown) => reportWorkerError(worker, thrown)).then(() => openInbox(worker));
    } else {
      const script = compileScript(realm, url, textIn(resource.content, 0));
      run = () => adoptingGlobals(worker, script);
    }
  } catch (thrown) {
    closeWorker(worker, false);
    reportLoadFailure(worker, thrown);
    return;
  }
  runInWorker(worker, run);
  if (!isModule) openInbox(worker);
}

/** @type {(base: string, parent: WorkerState | null) => Function} */
export const workerClass = (base, parent) => defineInterface(class Worker extends EventTarget {
  /** @type {WorkerState} */
  #worker;

  /**
   * @param {unknown} address
   * @param {WorkerOptions} [options]
   */
  constructor(address, options = undefined) {
    super();
    const { type = 'classic', name = '' } = options ?? {};
    if (arguments.length === 0) throw new NativeTypeError('a Worker needs the URL of its script');
    if (type !== 'classic' && type !== 'module') throw new NativeTypeError('the type of a Worker is "classic" or "module", not "' + type + '"');
    const url = resolveUrl(address, base);
    /** @type {WorkerState} */
    const worker = {
      url, realm: createWorkerRealm(url), handle: this, parent, children: new Set(), timers: new Set(), inbox: [],
      isClosed: false, isTerminated: false, isReporting: false,
      run: (callback) => runInWorker(worker, callback),
      openInbox: () => openInbox(worker),
    };
    this.#worker = worker;
    trackListeners(this, parent);
    defineWorkerGlobals(worker, textOf(name), type === 'module');
    registerWorker(worker);
    parent?.children.add(worker);
    // Callers revoke a blob URL as soon as the constructor returns.
    const resource = findFile(url);
    queueWorkerTask(() => worker.isClosed || parent?.isClosed || startWorker(worker, resource, type === 'module'));
  }

  /** @type {(type: string, listener: any, options?: any) => void} */
  addEventListener(type, listener, options) {
    listen(this, type, listener, options);
  }

  /** @type {(type: string, listener: any, options?: any) => void} */
  removeEventListener(type, listener, options) {
    unlisten(this, type, listener, options);
  }

  /** @param {unknown[]} given */
  postMessage(...given) {
    const worker = this.#worker;
    const event = messageEventOf(given);
    const deliver = () => void (worker.isClosed || fire(worker.realm.scope, event));
    if (worker.inbox === null) queueTask(deliver);
    else worker.inbox.push(deliver);
  }

  terminate() {
    closeWorker(this.#worker, true);
  }
}, 'message messageerror error');
