// @ts-check
// WebGPU for the jobs that require it, with a meter of outstanding work.
//
// A kernel cannot be stopped, so the runtime must learn of one that takes too long. Work is metered in rounds. A round
// starts with the message 'gpu\t1' and ends when all work that was submitted before it is done; 'gpu\t0' says that none
// is left. Work is recorded before the browser sees it, so that a stack overflow cannot separate the two.

import { countWakeup } from './idle.js';
import { whenSettled } from './native-work.js';
import { extendNavigator } from './navigator.js';
import { postGpuState } from './port.js';
import {
  apply, define, defineProperty, G, getOwnPropertyDescriptor, getter, keys, NativePromise, ownKeys, uncurry,
} from './primordials.js';

/**
 * A queue with new work, or the promise of a pipeline that is being compiled.
 * @typedef {{ queue: object | null, promise: Promise<unknown> | null, next: GpuWork | null }} GpuWork
 * @typedef {(native: Function, receiver: any, list: any[]) => unknown} GpuGuard
 */

// The WebGPU globals are captured before `harden` removes them.
const nativeNavigator = /** @type {any} */ (G.navigator);
/** @type {Record<string, any>} */
const gpuGlobals = Object.create(null);
for (const name of ownKeys(G)) if (typeof name === 'string' && name.startsWith('GPU')) gpuGlobals[name] = Reflect.get(G, name);

/** @param {(queue: object) => Promise<unknown>} workDone */
function createGpuMeter(workDone) {
  const resolved = NativePromise.resolve();
  /** @type {GpuWork | null} */
  let submitted = null;
  /** @type {(() => void) | null} */
  let onIdle = null;
  let isBusy = false;
  let waits = 0;

  function startRound() {
    let work = submitted;
    submitted = null;
    waits += 1;
    for (; work !== null; work = work.next) {
      waits += 1;
      if (work.queue !== null) whenSettled(workDone(work.queue), endWait);
      else if (work.promise !== null) whenSettled(work.promise, endWait, endWait);
      else waits -= 1;
    }
    endWait();
  }

  function endWait() {
    waits -= 1;
    if (waits > 0) return;
    isBusy = submitted !== null;
    postGpuState(isBusy);
    if (isBusy) return startRound();
    const action = onIdle;
    onIdle = null;
    action?.();
  }

  /** @param {object | null} queue */
  function record(queue) {
    if (!isBusy) {
      postGpuState(true);
      whenSettled(resolved, startRound);
      isBusy = true;
    }
    if (queue === null || submitted?.queue !== queue) submitted = { queue, promise: null, next: submitted };
    return /** @type {GpuWork} */ (submitted);
  }

  return {
    record,
    /** @param {() => void} action */
    whenIdle(action) {
      if (!isBusy) return action();
      const earlier = onIdle;
      onIdle = () => {
        earlier?.();
        action();
      };
    },
    /** Starts a round that never ends, which the runtime takes for an overrun. */
    stall() {
      waits = Infinity;
      record(null);
    },
  };
}

/**
 * Routes calls of a method or getter through `guard`.
 * @type {(owner: object, name: string, guard: GpuGuard) => void}
 */
function guardGpuMember(owner, name, guard) {
  const descriptor = /** @type {PropertyDescriptor} */ (getOwnPropertyDescriptor(owner, name));
  const key = descriptor.get ? 'get' : 'value';
  descriptor[key] = new Proxy(descriptor[key], Object.assign(Object.create(null), { apply: guard }));
  defineProperty(owner, name, descriptor);
}

function guardGpu() {
  const prototypeOf = (/** @type {string} */ name) => gpuGlobals['GPU' + name].prototype;
  const [Device, Queue, LostInfo] = ['Device', 'Queue', 'DeviceLostInfo'].map(prototypeOf);
  const [queueOf, lostOf, reasonOf] = [getter(Device, 'queue'), getter(Device, 'lost'), getter(LostInfo, 'reason')];
  const checkQueue = getter(Queue, 'label');
  const meter = createGpuMeter(uncurry(Queue.onSubmittedWorkDone));
  const watched = new WeakSet();
  const [isWatched, markWatched] = [watched.has.bind(watched), watched.add.bind(watched)];

  // A driver that resets a hung GPU loses the device, and reports its work as done.
  const watchedQueue = (/** @type {object} */ device) => {
    if (!isWatched(device)) {
      whenSettled(lostOf(device), (lost) => void (reasonOf(lost) === 'destroyed' || meter.stall()));
      markWatched(device);
    }
    return queueOf(device);
  };
  // An inherited `then` could intercept the notification.
  define(LostInfo, 'then', undefined, false);
  guardGpuMember(Device, 'queue', (_, device) => watchedQueue(device));

  // All methods are guarded, so that those of later browsers are metered too.
  for (const name of keys(Queue)) {
    if (name === 'onSubmittedWorkDone' || typeof getOwnPropertyDescriptor(Queue, name)?.value !== 'function') continue;
    guardGpuMember(Queue, name, (native, queue, list) => {
      checkQueue(queue);
      meter.record(queue);
      return apply(native, queue, list);
    });
  }
  for (const name of ['createShaderModule', 'createComputePipeline', 'createRenderPipeline']) {
    guardGpuMember(Device, name, (native, device, list) => {
      meter.record(watchedQueue(device));
      return apply(native, device, list);
    });
  }
  for (const name of ['createComputePipelineAsync', 'createRenderPipelineAsync']) {
    guardGpuMember(Device, name, (native, device, list) => {
      watchedQueue(device);
      const work = meter.record(null);
      work.promise = /** @type {Promise<unknown>} */ (apply(native, device, list));
      // Job code gets another promise, so that it cannot tamper with this one.
      return new NativePromise((resolve, reject) => whenSettled(/** @type {Promise<unknown>} */ (work.promise), resolve, reject));
    });
  }
  // A destroyed device reports its work as done at once.
  guardGpuMember(Device, 'destroy', (native, device) => {
    queueOf(device);
    meter.whenIdle(() => apply(native, device, []));
  });
  guardGpuMember(prototypeOf(''), 'requestAdapter', (native, gpu, list) => {
    const options = list.length > 0 ? list[0] : undefined;
    if (options?.forceFallbackAdapter) return new NativePromise((resolve) => resolve(null));
    return apply(native, gpu, [{ __proto__: null, powerPreference: options?.powerPreference }]);
  });

  // As in idle.js: these methods keep job code or the GPU running after the shard has ended.
  const wakers = {
    '': ['requestAdapter'], Adapter: ['requestDevice'], Buffer: ['mapAsync'], ShaderModule: ['getCompilationInfo'],
    Device: ['popErrorScope', 'createComputePipelineAsync', 'createRenderPipelineAsync'], Queue: ['submit', 'onSubmittedWorkDone'],
  };
  for (const [owner, names] of Object.entries(wakers)) {
    for (const name of names) {
      guardGpuMember(prototypeOf(owner), name, (native, receiver, list) => {
        countWakeup();
        return apply(native, receiver, list);
      });
    }
  }
}

/** Exposes WebGPU. Must be called at most once, before any job code has run. */
export function installGpu() {
  const { gpu } = nativeNavigator;
  if (!gpu) return;
  guardGpu();
  for (const name of keys(gpuGlobals)) define(G, name, gpuGlobals[name], true);
  extendNavigator({ __proto__: null }, { gpu });
}
