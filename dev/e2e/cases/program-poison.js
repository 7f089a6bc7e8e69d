// expect: ^ok\|\[2,\{"\$bytes":"AQ=="\},\[1,2\],\{"a":null\}\]$
// program: yes
// shards: 2
if(args===1){const names=Object.getOwnPropertyNames,evil=()=>666;const poison=o=>{const all=names(o);for(let i=0;i<all.length;i++)try{if(typeof o[all[i]]==="function"&&all[i]!=="add"&&all[i]!=="set")o[all[i]]=evil}catch{}};
poison(JSON);poison(Reflect);poison(Map.prototype);poison(Set.prototype);poison(RegExp.prototype);poison(String.prototype);poison(TextDecoder.prototype);poison(Blob.prototype);poison(Array.prototype);poison(Object);return 1}
return [item,new Uint8Array([1]),new Set([2,1]),new Map([["a",NaN]])]
