// @ts-check
// The globals of a Web Worker as programs get them, over the job's own files. None of the browser's network functions is
// kept for this; every other address is a 404.
//
// The files from `module-syntax.js` to this one (in the order of `crates/page-builder/src/sources.rs`) run with the
// privileges of job code, which may have replaced any built-in that they use. They must never hold the port or a removed
// global, except `DATA_CLASSES`, the classes of events and requests, and the function behind `decodeImage`.

// Classes that only hold data, or cannot be constructed. `harden` removes them, so that scripts do not have them.
/** @type {Record<string, any>} */
const DATA_CLASSES = Object.create(null);
for (const name of ('Headers Response FormData File FileList FileReader FileReaderSync WorkerGlobalScope DedicatedWorkerGlobalScope '
  + 'ErrorEvent ProgressEvent PromiseRejectionEvent CloseEvent ReadableStreamDefaultReader ReadableStreamBYOBReader '
  + 'ReadableStreamDefaultController ReadableByteStreamController ReadableStreamBYOBRequest WritableStreamDefaultWriter '
  + 'WritableStreamDefaultController TransformStreamDefaultController DOMMatrixReadOnly DOMPointReadOnly DOMRectReadOnly DOMQuad '
  + 'CanvasGradient CanvasPattern TextMetrics PerformanceEntry PerformanceMark PerformanceMeasure URLPattern').split(' ')) {
  if (name in G) DATA_CLASSES[name] = Reflect.get(G, name);
}
const nativeCreateImageBitmap = G.createImageBitmap?.bind(G);

// The same on every device, so that results are reproducible and reveal nothing about the volunteer.
const NAVIGATOR = {
  appCodeName: 'Mozilla', appName: 'Netscape', appVersion: '5.0 (compatible; Cluster)', userAgent: 'Mozilla/5.0 (compatible; Cluster)',
  product: 'Gecko', platform: '', onLine: true,
};
// These globals change with the job or the shard, so workers read the program's.
const SHARD_GLOBALS = ['item', 'index', 'args', 'files', 'job', '__BRAIN__'];

/** The globals from before any job code ran, with which each worker starts. @type {Record<string, any>} */
const standardGlobals = Object.create(null);
let isWebInstalled = false;
/** @type {Realm | null} */
let currentProgramRealm = null;
/** Whether the job is the trial run in which `cluster` finds library files (`crates/cli/src/job/discovery.js`). */
let isDiscovery = false;
let hasPostedInVain = false;

const programRealm = () => (currentProgramRealm ??= createRealm(JOB_URL, G));
const listRequests = () => [...webRequests ?? []];

// Decoders run on the browser's own threads, so images share the queue of keys: one at a time.
function decodeImage() {
  const given = arguments;
  return new NativePromise((resolve, reject) => {
    const make = () => {
      try {
        return apply(nativeCreateImageBitmap, G, given);
      } catch (error) {
        return new NativePromise((_, fail) => fail(error));
      }
    };
    queueNativeWork(make, resolve, reject);
  });
}

/**
 * Defines the globals that the program and each worker have for themselves, and `more`.
 * @param {any} scope
 * @param {string} url
 * @param {WorkerState | null} worker
 * @param {Record<string, any>} timers
 * @param {object} more
 */
function defineRealmGlobals(scope, url, worker, timers, more) {
  const base = baseOf(url);
  const globals = {
    ...fetchGlobals(base),
    ...xhrGlobals(base, worker),
    Worker: workerClass(base, worker),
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

function defineWebGlobals() {
  // A subclass of `URL`, so that it is accepted in place of one, but read-only.
  class WorkerLocation extends URL {}
  for (const name of 'href protocol host hostname port pathname search hash'.split(' ')) {
    defineProperty(WorkerLocation.prototype, name, { ...getOwnPropertyDescriptor(URL.prototype, name), set() {} });
  }
  class WorkerNavigator {}
  jobNavigator = freeze(Object.assign(new WorkerNavigator(), NAVIGATOR, { language: region.locale, languages: freeze([region.locale]) }, jobNavigator));
  const common = { ...DATA_CLASSES, ...connectionGlobals(), WorkerLocation, createImageBitmap: decodeImage };
  for (const [name, value] of Object.entries(common)) define(G, name, value, true);
  URL.createObjectURL = /** @type {any} */ (createObjectUrl);
  URL.revokeObjectURL = (url) => void objectUrls.delete(url);
  watchTraps();

  for (const name of [...ALLOWED, ...keys(G)]) if (name in G && !SHARD_GLOBALS.includes(name)) standardGlobals[name] = Reflect.get(G, name);
  standardGlobals.WorkerNavigator = WorkerNavigator;
  // A call through `with` would pass the worker's global object as `this`, which these functions reject.
  for (const name of ['atob', 'btoa', 'structuredClone']) standardGlobals[name] = standardGlobals[name]?.bind(G);

  const importer = (/** @type {unknown} */ specifier) => importerOf(programRealm(), JOB_URL)(specifier);
  importer.meta = importerOf(programRealm(), JOB_URL).meta;
  defineProperty(importer, 'requests', {
    get() {
      isDiscovery = true;
      return listRequests;
    },
  });
  defineRealmGlobals(G, JOB_URL, null, G, {
    [IMPORTER]: importer,
    importScripts: (/** @type {unknown[]} */ ...addresses) => importScriptsInto(programRealm(), addresses),
    reportError: (/** @type {unknown} */ thrown) => queueMicrotask(() => { throw thrown; }),
    // The program has no parent to post to. It gets no `name` and `close`, which would hide a forgotten variable.
    postMessage: () => void (hasPostedInVain = true),
  });
}

/**
 * Serves the files of the job that is loaded next. The first call comes before any job code; later ones run none.
 * @param {any[]} fileList Names and contents, alternating.
 */
function installWeb(fileList) {
  if (!isWebInstalled) defineWebGlobals();
  isWebInstalled = true;
  serveFiles(fileList);
  forgetFailures();
  currentProgramRealm = null;
  isDiscovery = false;
}
