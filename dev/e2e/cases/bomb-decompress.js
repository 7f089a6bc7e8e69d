// expect: ^ok\|67108864$|^timeout
// expect-webkit: pipeThrough is not a function
// expect-old-webkit: Can't find variable: CompressionStream
// Old WebKit has no compression streams.
const zeros=new ReadableStream({start(c){for(let i=0;i<64;i++)c.enqueue(new Uint8Array(1<<20));c.close()}});
let bytes=0;
const reader=zeros.pipeThrough(new CompressionStream("gzip")).pipeThrough(new DecompressionStream("gzip")).getReader();
for(let chunk;chunk=(await reader.read()).value;)bytes+=chunk.length;
return bytes
