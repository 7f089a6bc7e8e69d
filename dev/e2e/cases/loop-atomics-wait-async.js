// expect: ^timeout
// expect-oldest-firefox: waitAsync is not a function
// expect-old-webkit: ^timeout|waitAsync is not a function
// Neither of these engines has it.
// limit-ms: 900
const {buffer}=new WebAssembly.Memory({initial:1,maximum:1,shared:true});return Atomics.waitAsync(new Int32Array(buffer),0,0).value
