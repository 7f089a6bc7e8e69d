// What the browser itself must block, before anybody is asked to lend a device.

const within = (ms, promise) =>
  Promise.race([promise, new Promise((resolve) => setTimeout(resolve, ms, 'no answer'))]);
const opens = (promise) => promise.then(() => 'open', () => 'blocked');

// Resolves as soon as one of the events does.
const settles = (target, opened) => new Promise((resolve) => {
  target[opened] = () => resolve('open');
  target.onerror = () => resolve('blocked');
});

// The probes run before any global is deleted. `server` is the base address of our own server, which responds to each
// of them (`server/src/http/probe.rs`).
const PROBES = {
  fetch: (server) => opens(fetch(server + 'probe')),
  xhr: (server) => {
    const request = new XMLHttpRequest();
    request.open('GET', server + 'probe');
    request.send();
    return settles(request, 'onload');
  },
  import: (server) => opens(import(server + 'probe')),
  // Firefox 115 imports `data:` modules despite the policy. That is no more than `eval`, unless their imports get out.
  nestedImport: (server) =>
    opens(import('data:text/javascript,' + encodeURIComponent('import ' + stringify(server + 'probe?nested')))),
  importScripts: () => {
    importScripts('data:text/javascript,0');
    return 'open';
  },
  webSocket: (server) => settles(new WebSocket(server.replace('http', 'ws') + 'ws/probe'), 'onopen'),
  eventSource: (server) => {
    const source = new EventSource(server + 'probe');
    return settles(source, 'onopen').finally(() => source.close());
  },
  blobWorker: () => settles(
    new Worker(URL.createObjectURL(new Blob(['postMessage(0)'], { type: 'text/javascript' }))),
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

// Returns each probe's name and result.
async function probe(server) {
  const results = [];
  for (const name of Object.keys(PROBES)) {
    let result = 'blocked';
    try {
      result = await within(3000, PROBES[name](server));
    } catch {
      // It is not even there.
    }
    results.push([name, result]);
  }
  return results;
}

// Called after `harden`. A probe that the browser did not block is reported as `deleted` if job code cannot repeat it.
function probeField([name, result]) {
  const isDeleted = result !== 'blocked' && name in ENTRY_POINTS && !(ENTRY_POINTS[name] in G);
  return '\t+' + name + ' ' + (isDeleted ? 'deleted' : result);
}
