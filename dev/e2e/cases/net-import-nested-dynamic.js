// expect: BLOCKED
return import("data:text/javascript,"+encodeURIComponent('export default ()=>import("http://127.0.0.1:CAN/hit-dynamic.js")')).then(it=>it.default()).then(()=>"ESCAPED",()=>"BLOCKED")
