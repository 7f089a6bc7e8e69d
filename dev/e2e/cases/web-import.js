// expect: ^ok\|\["blocked","blocked","blocked","blocked","blocked"\]$
// program: yes
const to="http://127.0.0.1:CAN/hit.js",module=text=>import(URL.createObjectURL(new Blob([text])));
return Promise.all([import(to),module(`import "${to}"`),module(`export * from "${to}"`),module(`await eval('import("${to}")')`),(async()=>importScripts(to))()].map(p=>p.then(()=>"ESCAPED",()=>"blocked")))
