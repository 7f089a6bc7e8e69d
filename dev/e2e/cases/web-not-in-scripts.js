// expect: ^ok\|"undefined"$
return [...new Set([typeof fetch,typeof Response,typeof Worker,typeof location,typeof importScripts,typeof createImageBitmap,typeof URL.createObjectURL,typeof $mport,
typeof XMLHttpRequest,typeof WebSocket,typeof EventSource,typeof BroadcastChannel,typeof FormData,typeof FileReaderSync,typeof ErrorEvent,typeof postMessage,typeof onmessage,
typeof close,typeof reportError,typeof requestAnimationFrame,typeof DedicatedWorkerGlobalScope,typeof navigator.userAgent])].join()
