// expect: ^ok\|\[null,null\]$
// expect-old-webkit: Can't find variable: OffscreenCanvas
// That engine has no canvas in workers.
return ["webgl", "webgl2"].map((kind) => new OffscreenCanvas(1, 1).getContext(kind))
