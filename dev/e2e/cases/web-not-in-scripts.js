// expect: ^ok\|"undefined"$
return [...new Set([typeof fetch,typeof Response,typeof Worker,typeof location,typeof importScripts,typeof createImageBitmap,typeof URL.createObjectURL,typeof $mport])].join()
