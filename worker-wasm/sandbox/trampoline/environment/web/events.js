// @ts-check
// Tasks, listeners and `onTYPE` properties for the event targets that are written in JavaScript.

import {
  addListener, apply, DATA_CLASSES, define, defineProperty, G, removeListener, uncurry,
} from '../../boundary/api.js';
/** @import { WorkerState } from './worker-state.js' */

export const { ErrorEvent: NativeErrorEvent, ProgressEvent: NativeProgressEvent, CloseEvent: NativeCloseEvent } = /** @type {typeof G} */ (DATA_CLASSES);
export const { PromiseRejectionEvent: NativeRejectionEvent } = /** @type {typeof G} */ (DATA_CLASSES);
const NativeMessageChannel = MessageChannel;
export const cloneValue = G.structuredClone.bind(G);
/** @type {(target: EventTarget, event: Event) => boolean} Returns false if a listener has cancelled the event. */
export const fire = uncurry(EventTarget.prototype.dispatchEvent);

/** @typedef {{ run: () => void, next: Task | null }} Task */

/** @type {MessageChannel | null} */
let taskChannel = null; // per executor
/** @type {Task} */
let finishedTask = { run() {}, next: null }; // per executor
let newestTask = finishedTask; // per executor

/**
 * Calls `run` in a task of its own, in order. Unlike a timer, the task is not delayed and outlives the shard; `idle.js`
 * counts its message.
 * @param {() => void} run
 */
export function queueTask(run) {
  if (taskChannel === null) {
    taskChannel = new NativeMessageChannel();
    taskChannel.port1.onmessage = () => {
      if (finishedTask.next === null) return;
      finishedTask = finishedTask.next;
      finishedTask.run();
    };
  }
  newestTask = newestTask.next = { run, next: null };
  taskChannel.port2.postMessage(0);
}

/**
 * The targets whose listeners are tracked: the event types that have had a listener, and the worker whose code listens.
 * @type {WeakMap<EventTarget, { types: Set<string>, owner: WorkerState | null, wrappers: WeakMap<object, EventListener> }>}
 */
const trackedTargets = new WeakMap();

/** @type {(target: EventTarget, owner: WorkerState | null) => void} */
export function trackListeners(target, owner) {
  trackedTargets.set(target, { types: new Set(), owner, wrappers: new WeakMap() });
}

/** @type {(target: EventTarget, type: string) => boolean} */
export const isListenedTo = (target, type) => trackedTargets.get(target)?.types.has(type) === true;

/** `addEventListener` that reports a listener's error to its worker. @type {(target: EventTarget, type: string, listener: any, options?: any) => void} */
export function listen(target, type, listener, options) {
  const tracked = trackedTargets.get(target);
  const owner = tracked?.owner;
  if (listener) tracked?.types.add(type);
  if (owner && Object(listener) === listener) {
    if (!tracked.wrappers.has(listener)) {
      tracked.wrappers.set(listener, (event) =>
        owner.run(() => (typeof listener === 'function' ? listener.call(target, event) : listener.handleEvent(event))));
    }
    if (type === 'message' && target === owner.realm.scope) owner.openInbox();
  }
  addListener(target, type, tracked?.wrappers.get(listener) ?? listener, options);
}

/** @type {(target: EventTarget, type: string, listener: any, options?: any) => void} */
export function unlisten(target, type, listener, options) {
  removeListener(target, type, trackedTargets.get(target)?.wrappers.get(listener) ?? listener, options);
}

/** @type {(target: any, handler: unknown, event: Event) => unknown} */
function callHandler(target, handler, event) {
  if (typeof handler !== 'function') return undefined;
  // The `onerror` of a global object has its own signature, and the opposite return value.
  const isGlobalError = event instanceof NativeErrorEvent && event.type === 'error' && target instanceof DATA_CLASSES.WorkerGlobalScope;
  const result = apply(handler, target, isGlobalError ? [event.message, event.filename, event.lineno, event.colno, event.error] : [event]);
  if (result === isGlobalError) event.preventDefault();
  return result;
}

/**
 * Gives an event target, or a prototype of such, the property `onTYPE` for each of the space-separated types.
 * @type {(owner: object, types: string) => void}
 */
export function defineHandlers(owner, types) {
  // JavaScriptCore gives an accessor no receiver if it is used as a global variable.
  const targetOf = (/** @type {EventTarget | undefined} */ receiver) => receiver ?? G;
  for (const type of types.split(' ')) {
    /** @type {WeakMap<EventTarget, { handler: unknown, listener: EventListener }>} */
    const slots = new WeakMap();
    defineProperty(owner, 'on' + type, {
      configurable: true,
      enumerable: true,
      /** @this {EventTarget | undefined} */
      get() {
        return slots.get(targetOf(this))?.handler ?? null;
      },
      /** @this {EventTarget | undefined} */
      set(handler) {
        const target = targetOf(this);
        const slot = slots.get(target);
        if (Object(handler) !== handler) {
          if (slot) unlisten(target, type, slot.listener);
          slots.delete(target);
        } else if (slot) {
          slot.handler = handler;
        } else {
          const listener = (/** @type {Event} */ event) => callHandler(target, slots.get(target)?.handler, event);
          slots.set(target, { handler, listener });
          listen(target, type, listener);
        }
      },
    });
  }
}

/**
 * Completes a class as Web IDL does: its tag, its handlers, and constants that number the space-separated `states`.
 * @template {Function} T
 * @param {T} constructor
 * @param {string} handlers
 * @param {string} [states]
 */
export function defineInterface(constructor, handlers, states) {
  defineProperty(constructor.prototype, Symbol.toStringTag, { value: constructor.name, configurable: true });
  defineHandlers(constructor.prototype, handlers);
  states?.split(' ').forEach((name, value) => [constructor, constructor.prototype].forEach((owner) => define(owner, name, value, false)));
  return constructor;
}
