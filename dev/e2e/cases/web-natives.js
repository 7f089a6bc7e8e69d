// expect: ^ok\|\[\]$
// program: yes
const names=["fetch","importScripts","postMessage","caches","indexedDB","location","navigator","fonts","createImageBitmap"];
const left=[];for(let o=WorkerGlobalScope.prototype;o;o=Object.getPrototypeOf(o))left.push(...names.filter(n=>Object.hasOwn(o,n)));
return [...left,...[fetch,Worker,importScripts,createImageBitmap,URL.createObjectURL].filter(f=>/native code/.test(f)).map(f=>f.name)]
