// expect: ^ok\|\[null,null,null\]$
// expect-old-webkit: Can't find variable: OffscreenCanvas
// That engine has no canvas in workers.
let asked=0;
const kind={toString(){return asked++?"webgl":"2d"}};
return [kind,"bitmaprenderer","webgpu"].map(it=>new OffscreenCanvas(1,1).getContext(it))
