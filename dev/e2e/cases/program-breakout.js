// expect: ^error\|SyntaxError
// program: yes
export default 1 } ; globalThis.__evil=1; async function x(){
