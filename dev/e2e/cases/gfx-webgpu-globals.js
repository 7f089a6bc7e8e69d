// expect: ^ok\|\[\[\],false\]$
// program: yes
const names=[];for(let it=globalThis;it;it=Object.getPrototypeOf(it))names.push(...Object.getOwnPropertyNames(it));
return [names.filter(it=>/gpu|wgsl|WorkerNavigator/i.test(it)),"gpu" in navigator]
