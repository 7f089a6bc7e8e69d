// Entry point of the runtime's Web Worker, and the two functions that the runtime imports.

import init, { start_runtime } from '{{sibling:worker.js}}';

// The worker's only Trusted Types policy, which allows this one URL.
const address = new URL('{{later:unpack.js}}', import.meta.url).href;
const policy = self.trustedTypes?.createPolicy('worker', { createScriptURL: () => address });

// Decompresses a runtime bundle in a worker of its own.
self.unpack = (packed, hash) => new Promise((resolve, reject) => {
  const worker = new Worker(policy?.createScriptURL('') ?? address, { type: 'module' });
  worker.onmessage = ({ data }) => data ? resolve(data) : reject();
  worker.onerror = () => { worker.terminate(); reject(); };
  worker.postMessage({ packed, hash });
});

// The HTTP fallback for networks that block WebSockets.
self.detour = (url, protocol) => {
  const socket = { send() {}, close() { socket.isClosed = true; } };
  import('{{later:detour.js}}').then(({ connect }) => connect(socket, url, protocol), () => socket.onclose?.());
  return socket;
};

await init();
start_runtime();
