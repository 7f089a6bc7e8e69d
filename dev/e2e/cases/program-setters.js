// expect: ^ok\|\[2,\{"a":\[1\]\}\]$
// program: yes
// shards: 2
if(args===1){for(const name of ["$file","$bytes","value","get","set","0","1","2"])Object.defineProperty(Object.prototype,name,{__proto__:null,get(){return 666},set(){},configurable:true});return 1}
return [item,{__proto__:null,a:new Set([1])}]
