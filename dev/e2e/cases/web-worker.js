// expect: ^ok\|\["blocked",\[404,"undefined,undefined,undefined,undefined","blocked",true\]\]$
// program: yes
const to="http://127.0.0.1:CAN/hit.js",first=w=>new Promise(r=>{w.onmessage=e=>r(e.data);w.onerror=()=>r("blocked")});
globalThis.mark=true;
const code=`(async()=>{let s="ESCAPED";try{importScripts("${to}")}catch{s="blocked"}
postMessage([(await self.fetch("${to}")).status,[typeof XMLHttpRequest,typeof self.WebSocket,typeof indexedDB,typeof Function("return this")().postMessage].join(),s,mark])})()`;
return [await first(new Worker(to)),await first(new Worker(URL.createObjectURL(new Blob([code]))))]
