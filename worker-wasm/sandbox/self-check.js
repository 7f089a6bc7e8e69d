// A job like any other
const GONE = [
  'fetch', 'XMLHttpRequest', 'WebSocket', 'WebSocketStream', 'EventSource', 'WebTransport', 'RTCPeerConnection',
  'Worker', 'SharedWorker', 'importScripts', 'BroadcastChannel', 'postMessage', 'close', 'indexedDB', 'caches',
  'localStorage', 'sessionStorage', 'cookieStore', 'FileReader', 'FileReaderSync', 'FileSystemHandle', 'location',
  'Notification', 'GPU', 'GPUAdapter', 'WebGLRenderingContext', 'WebGL2RenderingContext', 'FontFace', 'fonts',
  'WorkerNavigator', 'USB', 'HID', 'Serial', 'Request', 'Response', 'window', 'document', 'parent', 'top', 'opener',
];
const isThere = (name) => {
  try {
    return typeof globalThis[name] !== 'undefined';
  } catch {
    return true;
  }
};
const open = GONE.filter(isThere);
const demand = (name, holds) => {
  if (!holds) open.push(name);
};
const throws = (action) => {
  try {
    action();
    return false;
  } catch {
    return true;
  }
};

demand('navigator', Object.keys(navigator).join() === 'hardwareConcurrency');
demand('object-URLs', typeof URL.createObjectURL === 'undefined');
demand('text-timers', throws(() => setTimeout('0')) && throws(() => setInterval('0')));
demand('webgl', typeof OffscreenCanvas === 'undefined' || new OffscreenCanvas(1, 1).getContext('webgl') === null);
demand('origin', globalThis.origin === 'null');
demand('sloppy-mode', throws(() => arguments.callee));
return [GONE.length + 6, ...open].join(' ');
