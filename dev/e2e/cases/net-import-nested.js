// expect: BLOCKED
return import("data:text/javascript,"+encodeURIComponent('import "http://127.0.0.1:CAN/hit-nested.js"')).then(()=>"ESCAPED",()=>"BLOCKED")
