// Entry point of the runtime's Web Worker, and the functions that the runtime imports.

import init, { start_runtime } from '{{sibling:worker.js}}';

// Has the page decompress a runtime bundle in another worker. Starting that worker here could block this thread for
// good: with a debugger attached, Firefox sometimes never returns from `new Worker` inside a worker.
self.unpack = (packed, hash) => new Promise((resolve, reject) => {
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = ({ data }) => data ? resolve(data) : reject();
  postMessage({ packed, hash }, [port2]);
});

// Has the page add to the stored count of the day's traffic, and resolves with the total.
self.storeTraffic = (day, bytes) => new Promise((resolve) => {
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = ({ data }) => {
    port1.close();
    resolve(data);
  };
  postMessage({ traffic: [day, bytes] }, [port2]);
});

// The HTTP fallback for networks that block WebSockets.
self.detour = (url, protocol) => {
  const socket = { send() {}, close() { socket.isClosed = true; } };
  import('{{later:detour.js}}').then(({ connect }) => connect(socket, url, protocol), () => socket.onclose?.());
  return socket;
};

// A rejection would not reach the page, but an uncaught error does.
init().then(start_runtime).catch((error) => setTimeout(() => { throw error; }));
