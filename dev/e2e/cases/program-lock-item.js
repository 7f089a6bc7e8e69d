// expect: ^error\|TypeError: .*(item|readonly)
// program: yes
// shards: 2
if(args===1){Object.defineProperty(globalThis,"item",{value:666,writable:false});return 1}return item
