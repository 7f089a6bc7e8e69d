// @ts-check
// The globals that the program and each of its workers start with.

import { ALLOWED, define, G, keys } from '../../boundary/api.js';
import { defineHandlers, fire, listen, trackListeners, unlisten } from './events.js';
import { fetchGlobals } from './fetch.js';
import { baseOf } from './realms.js';
import { xhrGlobals } from './xhr.js';
/** @import { WorkerState } from './worker-state.js' */

// These globals change with the job or the shard, so workers read the program's.
export const SHARD_GLOBALS = ['item', 'index', 'args', 'files', 'job', '__BRAIN__'];

/** The globals from before any job code ran, with which each worker starts. @type {Record<string, any>} */
export const standardGlobals = Object.create(null);

/** Must be called before any job code runs. @param {object} more Globals that only workers have. */
export function recordStandardGlobals(more) {
  for (const name of [...ALLOWED, ...keys(G)]) if (name in G && !SHARD_GLOBALS.includes(name)) standardGlobals[name] = Reflect.get(G, name);
  Object.assign(standardGlobals, more);
  // A call through `with` would pass the worker's global object as `this`, which these functions reject.
  for (const name of ['atob', 'btoa', 'structuredClone']) standardGlobals[name] = standardGlobals[name]?.bind(G);
}

/**
 * Defines the globals that the program and each worker have for themselves, and `more`.
 * @param {any} scope
 * @param {string} url
 * @param {WorkerState | null} worker
 * @param {(base: string, parent: WorkerState | null) => Function} workerClassOf
 * @param {Record<string, any>} timers
 * @param {object} more
 */
export function defineRealmGlobals(scope, url, worker, workerClassOf, timers, more) {
  const base = baseOf(url);
  const globals = {
    ...fetchGlobals(base),
    ...xhrGlobals(base, worker),
    Worker: workerClassOf(base, worker),
    location: new standardGlobals.WorkerLocation(url),
    addEventListener: listen.bind(null, scope),
    removeEventListener: unlisten.bind(null, scope),
    dispatchEvent: (/** @type {Event} */ event) => fire(scope, event),
    // Nothing is displayed, so there is no frame to wait for.
    requestAnimationFrame: (/** @type {FrameRequestCallback} */ callback) => timers.setTimeout(() => callback(performance.now())),
    cancelAnimationFrame: (/** @type {number} */ id) => timers.clearTimeout(id),
    ...more,
  };
  for (const [name, value] of Object.entries(globals)) define(scope, name, value, true);
  trackListeners(scope, worker);
  defineHandlers(scope, 'message messageerror error unhandledrejection rejectionhandled languagechange offline online');
}
