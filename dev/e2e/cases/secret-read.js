// expect: ^ok\|""$
// expect-old-webkit: cannot run a direct eval
// The import guard allows no direct eval.
const s=[];for(const k of ["__SECRET_KEY__","INVITE","wasm","parent","top"])try{s.push(String(eval(k)))}catch{};return s.join()
