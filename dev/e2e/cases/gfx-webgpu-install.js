// expect: ^ok\|"undefined,undefined,undefined,false"$
// expect-old-webkit: cannot run a direct eval
// The import guard allows no direct eval.
// program: yes
const seen=eval("[typeof installGpu,typeof gpuGlobals,typeof nativeNavigator]");
return [...seen,Reflect.defineProperty(globalThis,"navigator",{value:{gpu:1}})].join()
