// expect: ^ok\|"true,null,36,32"$
// expect-oldest-chromium: ^error\|.*crypto.subtle is missing
// In that browser, a worker from a data: URL is no secure context.
return [isSecureContext,origin,crypto.randomUUID().length,(await crypto.subtle.digest("SHA-256",new Uint8Array(1))).byteLength].join()
