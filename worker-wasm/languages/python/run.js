// The end of the pack's script, which is the body of an async function of `pack` and `host`. Starts Python from the
// snapshot, and returns the runtime.
//
// What this answers is job code's own answer to the trampoline: Python reaches everything here.

const parts = {};
let partsEnd = 0;
for (const [name, length] of PARTS) parts[name] = pack.subarray(partsEnd, (partsEnd += length));

// The bare interpreter's snapshot, in Pyodide's format.
function bareMemory() {
  const memory = new Uint8Array(SNAPSHOT.bytes);
  let read = 0;
  for (const [from, to] of SNAPSHOT.stretches) {
    memory.set(parts.snapshot.subarray(read, read + to - from), from);
    read += to - from;
  }
  return memory;
}

// `restore` fills the memory of the new Emscripten module in place of that snapshot.
async function boot(randomByte, restore) {
  // What is drawn before the first shard is the same in every executor, and none of that shard's numbers.
  const { random } = Math;
  Math.random = fixedRandom();
  // The next executor's Python is fast from the start if somebody holds what the browser has compiled here.
  const { instantiate } = WebAssembly;
  let interpreter;
  const instantiateHeld = async (source, imports) => {
    if (source.byteLength === undefined) return instantiate(source, imports);
    const module = await WebAssembly.compile(source);
    try {
      if (source.byteLength > 1 << 20) host.hold(module);
    } catch {
      // This browser lets modules go nowhere, and would gain nothing.
    }
    const instance = await instantiate(module, imports);
    if (instance.exports.stack_resume) interpreter = instance.exports;
    return { module, instance };
  };
  // Pyodide only logs a module that the browser rejects, and then waits for ever.
  const rejection = new Promise((_, reject) => {
    WebAssembly.instantiate = (source, imports) => {
      const instantiated = instantiateHeld(source, imports);
      if (source.byteLength > 1 << 20) instantiated.catch(reject);
      return instantiated;
    };
  });
  try {
    const onModule = (module) => {
      module.prepareLibrary = prepareLibrary;
      if (restore) module.API.restoreSnapshot = () => restore(module);
      return module;
    };
    const options = { _loadSnapshot: restore ? new Uint8Array(0) : bareMemory() };
    const python = await Promise.race([startPython(parts, options, randomByte, onModule), rejection]);
    guardStack(python, interpreter, host.hasUnsafeWasmGc);
    python.compiler = new Compiler(python, interpreter, parts['translator.wasm']);
    return python;
  } finally {
    Math.random = random;
    WebAssembly.instantiate = instantiate;
  }
}

return createRuntime(boot, numpyLoopsIn(parts), host);
