// What the browser itself must block, before anybody is asked to lend a device.
//
// A request to the server can also fail after it has left the browser, so its failure proves nothing. Such a probe counts
// as blocked only with evidence that does not depend on the network, and is otherwise `unproven`.

import { isImportGuarded } from './import-guard.js';
import { addListener, G, keys, stringify } from './primordials.js';

const PROBE_LIMIT_MS = 3000;

const within = (ms, promise, otherwise) =>
  Promise.race([promise, new Promise((resolve) => setTimeout(resolve, ms, otherwise))]);
const opens = (promise) => promise.then(() => 'open', () => 'blocked');
const moduleUrl = (source) => 'data:text/javascript,' + encodeURIComponent(source);

// Resolves as soon as one of the events does.
const settles = (target, opened) => new Promise((resolve) => {
  target[opened] = () => resolve('open');
  target.onerror = () => resolve('blocked');
});

// Each of these requests a URL of our own server, which responds to any origin (`server/src/http/probe.rs`).
const NETWORK_PROBES = {
  fetch: (url) => opens(fetch(url)),
  xhr: (url) => {
    const request = new G.XMLHttpRequest();
    request.open('GET', url);
    request.send();
    return settles(request, 'onload');
  },
  webSocket: (url) => settles(new G.WebSocket(url.replace('http', 'ws').replace('probe?', 'ws/probe?')), 'onopen'),
  eventSource: (url) => {
    const source = new G.EventSource(url);
    return settles(source, 'onopen').finally(() => source.close());
  },
};

// These use the network too, and no deletion can close them.
const IMPORT_PROBES = {
  import: (url) => opens(import(url)),
  // Firefox 115 imports `data:` modules despite the policy. That is no more than `eval`, unless their imports get out.
  // Debian's build crashes if a module's only import is blocked, so a harmless one comes first.
  nestedImport: (url) => opens(import(moduleUrl('import ' + stringify(moduleUrl('0')) + '; import ' + stringify(url)))),
};

// Only the browser can make these fail.
const LOCAL_PROBES = {
  importScripts: () => {
    importScripts(moduleUrl('0'));
    return 'open';
  },
  blobWorker: () => settles(
    new G.Worker(URL.createObjectURL(new Blob(['postMessage(0)'], { type: 'text/javascript' }))),
    'onmessage',
  ),
  indexedDB: () => settles(indexedDB.open('probe'), 'onsuccess'),
  // WebKit gives each executor a store of its own, which ends with it. It must not find another's.
  caches: async () => {
    const isShared = await caches.has('probe');
    await caches.open('probe');
    return isShared ? 'open' : 'blocked';
  },
  files: () => opens(navigator.storage.getDirectory()),
  origin: () => (G.origin === 'null' ? 'blocked' : 'open'),
};

// The global that each probe needs. The others use nothing that can be deleted, so the browser must block them.
const ENTRY_POINTS = {
  fetch: 'fetch', xhr: 'XMLHttpRequest', importScripts: 'importScripts', webSocket: 'WebSocket', eventSource: 'EventSource',
  blobWorker: 'Worker', indexedDB: 'indexedDB', caches: 'caches',
};

// Resolves with `blocked` once the browser reports that its policy has stopped a request for `url`. WebKit reports
// nothing to workers.
const violationOf = (url) => new Promise((resolve) => {
  addListener(G, 'securitypolicyviolation', (event) => {
    if (event.blockedURI === url && event.disposition !== 'report') resolve('blocked');
  });
});

async function attempt(action) {
  try {
    return await within(PROBE_LIMIT_MS, action(), 'no answer');
  } catch {
    // It is not even there.
    return 'blocked';
  }
}

// Returns the result of each probe by its name. The probes run before any global is deleted. `server` is the base address
// of our own server, and `hasPolicy` says that the browser has stopped the frame from loading a script there.
export async function probe(server, hasPolicy) {
  const results = { policy: hasPolicy ? 'blocked' : 'unproven' };
  // An executor inherits the frame's policy. Nothing but that policy can fail the import of an empty module.
  const isImportChecked = hasPolicy && await attempt(() => opens(import(moduleUrl('')))) === 'blocked';
  await Promise.all(Object.entries(IMPORT_PROBES).map(async ([name, request]) => {
    const url = server + 'probe?' + name;
    const violation = violationOf(url);
    const result = await attempt(() => request(url));
    results[name] = result !== 'blocked' || isImportChecked ? result : await within(PROBE_LIMIT_MS, violation, 'unproven');
  }));
  // These pass in any case once their globals are deleted, so they do not wait for evidence.
  for (const [name, request] of Object.entries(NETWORK_PROBES)) {
    const url = server + 'probe?' + name;
    const violation = violationOf(url);
    const result = await attempt(() => request(url));
    results[name] = result !== 'blocked' ? result : await within(0, violation, 'unproven');
  }
  for (const [name, action] of Object.entries(LOCAL_PROBES)) results[name] = await attempt(action);
  return results;
}

// The guard makes up for an engine that has the policy but does not apply it to `import()`, never for a missing policy.
export const needsImportGuard = (results) => results.policy === 'blocked' && keys(IMPORT_PROBES).some((name) => results[name] !== 'blocked');

// Called after `harden`. A probe that the browser did not block is `deleted` or `guarded` if job code cannot repeat it.
function verdictOf(name, result) {
  if (result === 'blocked') return result;
  if (name in ENTRY_POINTS && !(ENTRY_POINTS[name] in G)) return 'deleted';
  return name in IMPORT_PROBES && isImportGuarded() ? 'guarded' : result;
}

export const probeField = ([name, result]) => '\t+' + name + ' ' + verdictOf(name, result);
