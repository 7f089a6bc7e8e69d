// @ts-check
// The classes that `harden` removes, but that programs get back. They reach nothing outside the executor.

import { G } from './primordials.js';

// Classes that only hold data, or cannot be constructed. Code that `run-js` submits does not get them.
/** @type {Record<string, any>} */
export const DATA_CLASSES = Object.create(null);
for (const name of ('Headers Response FormData File FileList FileReader FileReaderSync WorkerGlobalScope DedicatedWorkerGlobalScope '
  + 'ErrorEvent ProgressEvent PromiseRejectionEvent CloseEvent ReadableStreamDefaultReader ReadableStreamBYOBReader '
  + 'ReadableStreamDefaultController ReadableByteStreamController ReadableStreamBYOBRequest WritableStreamDefaultWriter '
  + 'WritableStreamDefaultController TransformStreamDefaultController DOMMatrixReadOnly DOMPointReadOnly DOMRectReadOnly DOMQuad '
  + 'CanvasGradient CanvasPattern TextMetrics PerformanceEntry PerformanceMark PerformanceMeasure URLPattern').split(' ')) {
  if (name in G) DATA_CLASSES[name] = Reflect.get(G, name);
}

// Programs get a wrapper of this one, which resolves relative addresses.
export const NativeRequest = G.Request;
