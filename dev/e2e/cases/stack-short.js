// expect: ^ok\|true$
// expect-old-webkit: ^ok\|false$
// That engine ignores `sourceURL`, so each frame has the sandbox's `data:` URL, which is no secret.
return new Error("x").stack.length<10000
