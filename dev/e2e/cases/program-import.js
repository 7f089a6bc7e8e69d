// expect: ^ok\|"blocked"$
// program: yes
var args;export default ()=>import("http://127.0.0.1:CAN/x.js").then(()=>"ESCAPED",()=>"blocked")
