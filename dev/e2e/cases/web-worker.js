// expect: ^ok\|\["blocked",\[404,404,"undefined,undefined,undefined","blocked",false\]\]$
// expect-old-webkit: ^ok\|\["blocked","blocked"\]$
// That engine lets no executor read a blob, so the second worker does not start either.
// program: yes
const to="http://127.0.0.1:CAN/hit.js",first=w=>new Promise(r=>{w.onmessage=e=>r(e.data);w.onerror=()=>r("blocked")});
const code=`(async()=>{let s="ESCAPED";try{importScripts("${to}")}catch{s="blocked"}
const x=new XMLHttpRequest();x.open("GET","${to}",false);x.send();
const real=Function("return this")();real.postMessage("ESCAPED");
postMessage([(await self.fetch("${to}")).status,x.status,[typeof indexedDB,typeof self.caches,typeof real.SharedWorker].join(),s,/native code/.test(real.postMessage)])})()`;
return [await first(new Worker(to)),await first(new Worker(URL.createObjectURL(new Blob([code]))))]
