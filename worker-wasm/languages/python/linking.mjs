// @ts-check
// This file changes Emscripten's dynamic linker in Pyodide, and is under Pyodide's licence: MPL 2.0.
//
// scikit-learn loads 144 shared libraries, and the linker's work for each grew with all that were loaded before.

/** Pairs of a text that occurs once in `pyodide.asm.mjs` and its replacement. */
export const FASTER_LINKING = [
  // Look for undefined symbols only among the entries that imports have created since the last library.
  ['var GOT={};', 'var GOT={};var unresolvedGOT=new Map,exportedFunctions=new Map;'],
  [
    'mutable:true},-1)}if(!weakImports',
    'mutable:true},-1);var exported=exportedFunctions.get(symName);'
      + 'if(exported)rtn.value=addFunction(exported);else unresolvedGOT.set(symName,rtn)}if(!weakImports',
  ],
  [
    'of Object.entries(GOT)){if(entry.value==-1){',
    'of unresolvedGOT){if(entry.value!=-1){unresolvedGOT.delete(symName)}else{',
  ],
  // Give an exported function a table slot only when a library imports its address. Every instance copies the table.
  [
    'var value=exports[symName];var existingEntry=',
    'var value=exports[symName];if(!replace&&!GOT[symName]){if(exportedFunctions.has(symName))continue;'
      + 'if(typeof value=="function"){exportedFunctions.set(symName,value);continue}}var existingEntry=',
  ],
  // `dlopen` keeps a copy of each file in Python's memory, which only threads would need: 37 MB for scikit-learn.
  [
    'var libData=HEAP8.slice(data,data+dataSize);',
    'var libData=HEAPU8.slice(data,data+dataSize);_free(data);HEAPU32[handle+28>>>2]=HEAPU32[handle+32>>>2]=0;',
  ],
  // See `libraries.js`. Each exported global is otherwise probed by provoking an exception, which walks the whole stack.
  [
    'handle)=>{var metadata=getDylinkMetadata(binary);',
    'handle)=>{var prepared=ArrayBuffer.isView(binary)?Module.prepareLibrary?.(binary):undefined;'
      + 'binary=prepared?.binary??binary;var metadata=getDylinkMetadata(binary);',
  ],
  ['relocateExports(instance.exports,memoryBase)', 'relocateExports(instance.exports,memoryBase,prepared?.exportsOnlyConstants)'],
  [
    '(exports,memoryBase=0)=>{function relocateExport(name,value){if(isImmutableGlobal(value)){',
    '(exports,memoryBase=0,areConstant)=>{function relocateExport(name,value){'
      + 'if(areConstant?value instanceof WebAssembly.Global:isImmutableGlobal(value)){',
  ],
  // Where the probe remains, the exception needs no stack trace.
  [
    'for(var e in exports){relocated[e]=relocateExport(e,exports[e])}',
    'var limit=Error.stackTraceLimit;Error.stackTraceLimit=0;'
      + 'for(var e in exports){relocated[e]=relocateExport(e,exports[e])}Error.stackTraceLimit=limit;',
  ],
];

/** The same, for what `snapshot.js` needs and Emscripten does not export. */
export const SNAPSHOT_HOOKS = [
  [
    'function postInstantiation(module,instance){',
    'function postInstantiation(module,instance){'
      + 'Module.onLibrary?.({name:libName,binary,module,instance,metadata,memoryBase,tableBase,resolveSymbol});',
  ],
  [
    'function ffi_prep_closure_loc_js(closure,cif,fun,user_data,codeloc){',
    'Module.exportedFunctions=exportedFunctions;Module.mapFunction=(func,slot)=>functionsInTableMap.set(func,slot);'
      + 'function ffi_prep_closure_loc_js(closure,cif,fun,user_data,codeloc){Module.onClosure?.([closure,cif,fun,user_data,codeloc]);',
  ],
];

/** The same, for `command.js`, `linker-journal.js` and `mapped-files.js`. */
export const PROCESS_HOOKS = [
  // The engine may collect a proxy after a command's process has ended without a rollback. Freeing its object would abort.
  ['({ptr:t,cache:e})=>{', '({ptr:t,cache:e})=>{if(!_Py_IsInitialized())return;'],
  [
    'var freeTableIndexes=[];',
    'Module.unresolvedGOT=unresolvedGOT;Module.functionSlots=()=>functionsInTableMap;var freeTableIndexes=[];',
  ],
  ...[['msync', false], ['munmap', true]].map(([call, isLast]) => {
    const head = `function __${call}_js(addr,len,prot,flags,fd,offset){`;
    return [head, `${head}if(FS.saveMapping?.(addr>>>0,${isLast})||flags&2)return 0;`];
  }),
];
