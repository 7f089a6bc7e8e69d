// expect: ^ok\|\["blocked","blocked","blocked","blocked","blocked"\]$
// program: yes
const to="http://127.0.0.1:CAN/hit.js";
const run=(code,type)=>new Promise(r=>{const w=new Worker(URL.createObjectURL(new Blob([code])),{type});w.onmessage=e=>r(e.data);w.onerror=()=>r("blocked")});
const tried=call=>`${call}.then(()=>postMessage("ESCAPED"),()=>postMessage("blocked"))`;
return Promise.all([run(`import "${to}";postMessage("ESCAPED")`,"module"),run(tried(`import("${to}")`),"module"),run(tried(`eval('import("${to}")')`)),
run(`setTimeout(${JSON.stringify(tried(`import("${to}")`))})`),run(`new Worker("${to}").onerror=()=>postMessage("blocked")`)])
