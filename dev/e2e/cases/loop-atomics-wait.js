// expect: ^timeout
// expect-old-webkit: ^timeout|must wrap a SharedArrayBuffer
// That engine shares no memory.
// limit-ms: 900
const {buffer}=new WebAssembly.Memory({initial:1,maximum:1,shared:true});return Atomics.wait(new Int32Array(buffer),0,0)
