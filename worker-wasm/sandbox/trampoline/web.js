// @ts-check
// The web as a program sees it: `fetch`, `location`, `Worker` and `import()` over the job's own files, and image decoding.
// None of the browser's network functions is kept for this; every other address is a 404.

/** @typedef {{ text(): string, json(): any, bytes(): Uint8Array<ArrayBuffer> }} JobFile */

// A job file is at this address plus its name. The top-level domain is reserved, and never resolves.
const JOB_URL = 'https://job.invalid/';
// Maps other addresses, and names that a job file cannot have, to the names of job files.
const ADDRESSES_FILE = '.cluster/addresses.json';
const MEDIA_TYPES = /** @type {Record<string, string>} */ ({
  csv: 'text/csv', gif: 'image/gif', html: 'text/html', jpeg: 'image/jpeg', jpg: 'image/jpeg', js: 'text/javascript',
  json: 'application/json', mjs: 'text/javascript', png: 'image/png', svg: 'image/svg+xml', txt: 'text/plain',
  wasm: 'application/wasm', webp: 'image/webp',
});
const MAX_REQUESTS_LISTED = 1000;
const MAX_MISSING_NAMED = 3;

// Classes that only hold data. `harden` removes them, so that scripts do not have them.
const DATA_CLASSES = { Headers, Response, File, FileReader, WorkerGlobalScope };
const { Request: NativeRequest, Response: NativeResponse } = G;
const nativeCreateImageBitmap = G.createImageBitmap?.bind(G);

/** @type {Record<string, JobFile> | null} */
let webFiles = null;
/** @type {Record<string, string> | null} */
let webAddresses = null;
/** The addresses that this job has asked for, and whether each was found. @type {Map<string, boolean> | null} */
let webRequests = null;
/** @type {Realm | null} */
let programRealm = null;
/** @type {Map<string, Blob>} */
const objectUrls = new Map();
let objectUrlCount = 0;

const addressOf = (/** @type {string} */ name) => new URL(name.replace(/[%?#]/g, encodeURIComponent), JOB_URL).href;

/**
 * An address without query and fragment, and relative if it is below `JOB_URL`.
 * @param {string} url
 */
function shortAddress(url) {
  const address = url.replace(/[?#][^]*/, '');
  if (!address.startsWith(JOB_URL)) return address.slice(0, MAX_TEXT);
  return address.slice(JOB_URL.length).replace(/(?:%[\da-f]{2})+/gi, (escapes) => new URLSearchParams('=' + escapes).get('') ?? '');
}

/** @type {(url: string) => JobFile | undefined} */
function findFile(url) {
  if (url.startsWith('blob:')) return objectUrls.has(url) ? fileOf(objectUrls.get(url)) : undefined;
  const data = /^data:([^,]*),/.exec(url);
  if (data !== null) {
    const text = unescape(url.slice(data[0].length));
    const binary = data[1].endsWith(';base64') ? base64ToText(text) : text;
    const bytes = new Bytes(binary.length);
    copyCodes(binary, bytes, 0, binary.length);
    return fileOf(bytes.buffer);
  }
  const all = webFiles ?? {};
  webAddresses ??= Object.assign(Object.create(null), all[ADDRESSES_FILE]?.json());
  const address = shortAddress(url);
  const named = (/** @type {string} */ name) => all[webAddresses?.[name] ?? name];
  let file = named(address);
  // A package's file may be given by the end of its path: `--file node_modules/pdfjs-dist/cmaps` is called `cmaps`.
  if (address.startsWith('node_modules/')) {
    for (let at = address.indexOf('/'); !file && at >= 0; at = address.indexOf('/', at + 1)) file = named(address.slice(at + 1));
  }
  webRequests ??= new Map();
  if (webRequests.size < MAX_REQUESTS_LISTED) webRequests.set(address, file !== undefined);
  return file;
}

/** @param {string} url */
function requireFile(url) {
  const file = findFile(url);
  if (file === undefined) throw new NativeTypeError('Cannot load ' + shortAddress(url));
  return file;
}

// For the message of a failed shard, since libraries rarely say which file they lacked.
function missingFiles() {
  if (webRequests === null) return '';
  try {
    const missing = [...webRequests].filter(([, isFound]) => !isFound).map(([address]) => address);
    return missing.length === 0 ? '' : ' (404, not among the job\'s files: ' + missing.slice(-MAX_MISSING_NAMED).join(', ') + ')';
  } catch {
    return '';
  }
}

/** @type {(input: any, init: RequestInit | undefined, base: string) => Promise<Response>} */
async function fetchFile(input, init, base) {
  (init?.signal ?? input.signal)?.throwIfAborted();
  const url = new URL(input.url ?? input, base).href;
  const method = (init?.method ?? input.method ?? 'GET').toUpperCase();
  const file = findFile(url);
  let response;
  if (file === undefined) {
    response = new NativeResponse(null, { status: 404, statusText: 'Not Found' });
  } else if (method !== 'GET' && method !== 'HEAD') {
    response = new NativeResponse(null, { status: 405, statusText: 'Method Not Allowed' });
  } else {
    const bytes = file.bytes();
    const type = objectUrls.get(url)?.type || /^data:([^,;]+)/.exec(url)?.[1]
      || MEDIA_TYPES[/\.(\w{1,4})$/.exec(shortAddress(url))?.[1].toLowerCase() ?? ''];
    const headers = { 'content-length': textOf(bytes.length), 'content-type': type ?? 'application/octet-stream' };
    response = new NativeResponse(method === 'GET' ? bytes : null, { statusText: 'OK', headers });
  }
  define(response, 'url', url, false);
  return response;
}

/** @param {Blob} blob */
function createObjectUrl(blob) {
  objectUrlCount += 1;
  const url = 'blob:' + JOB_URL + objectUrlCount;
  objectUrls.set(url, blob);
  return url;
}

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

function defineWebGlobals() {
  const importer = (/** @type {unknown} */ specifier) => importerOf((programRealm ??= { modules: new Map() }), JOB_URL)(specifier);
  importer.meta = importerOf({ modules: new Map() }, JOB_URL).meta;
  // For the trial run in which `cluster` finds the files that libraries load.
  importer.requests = () => [...webRequests ?? []];
  const globals = {
    ...DATA_CLASSES,
    [IMPORTER]: importer,
    fetch: (/** @type {any} */ input, /** @type {RequestInit} */ init) => fetchFile(input, init, JOB_URL),
    Request: class Request extends NativeRequest {
      /** @param {any} input @param {RequestInit} [init] */
      constructor(input, init) {
        super(input instanceof NativeRequest ? input : new URL(input, JOB_URL), init);
      }
    },
    location: new URL(JOB_URL),
    Worker: workerClass(),
    importScripts: importGlobalScripts,
    createImageBitmap: decodeImage,
  };
  for (const [name, value] of Object.entries(globals)) define(G, name, value, true);
  URL.createObjectURL = /** @type {any} */ (createObjectUrl);
  URL.revokeObjectURL = (url) => void objectUrls.delete(url);
}

/**
 * Serves the files of the job that is loaded next. The first call comes before any job code; later ones run none.
 * @param {Record<string, JobFile>} jobFiles
 */
function installWeb(jobFiles) {
  if (webFiles === null) defineWebGlobals();
  webFiles = jobFiles;
  webAddresses = webRequests = programRealm = null;
}
