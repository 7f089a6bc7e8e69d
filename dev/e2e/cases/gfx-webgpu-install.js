// expect: ^ok\|"undefined,undefined,undefined,false"$
// program: yes
const seen=eval("[typeof installGpu,typeof gpuGlobals,typeof nativeNavigator]");
return [...seen,Reflect.defineProperty(globalThis,"navigator",{value:{gpu:1}})].join()
