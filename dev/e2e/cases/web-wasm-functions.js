// expect: ^ok\|\[7,7,7,true,0,true,true\]$
// expect-oldest-chromium: must be a WebAssembly reference type
// That browser has no tables of objects.
// program: yes
const head=[0,97,115,109,1,0,0,0,1,5,1,96,0,1,127];
const {f}=new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.of(...head,3,2,1,0,7,5,1,1,102,0,0,10,6,1,4,0,65,7,11))).exports;
const {instance}=await WebAssembly.instantiate(Uint8Array.of(...head,2,7,1,1,101,1,102,0,0,7,5,1,1,102,0,0),Object.freeze({e:Object.freeze({f})}));
const table=new WebAssembly.Table({element:"anyfunc",initial:1}),objects=new WebAssembly.Table({element:"externref",initial:1}),own=()=>1;
table.set(0,f);table.grow(1,f);objects.set(0,own);
return [f(),instance.exports.f(),table.get(1)(),table.get(0)===f,f.length,objects.get(0)===own,instance instanceof WebAssembly.Instance]
