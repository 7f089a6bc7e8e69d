// Starts Pyodide from bytes alone: no fetch, no import, no object URL. The same in the executor and, to make
// the snapshot, in Node. `files` has the prepared scripts, the standard library and the module.
function loadPython(files, options, randomByte = () => Math.random() * 256, onModule = (module) => module) {
  const textOf = (name) => new TextDecoder().decode(files[name]);

  // Asked for "head -c16 /dev/urandom | base64 …": all that is random in Python comes from here.
  function system(shell, [, command]) {
    const length = Number(/-c(\d+)/.exec(command)[1]);
    let text = '';
    for (let i = 0; i < length; i += 1) text += String.fromCharCode(randomByte());
    return btoa(text);
  }

  // With `read` and `load` Pyodide takes this for a JavaScript shell, and asks `readbuffer` for its files.
  const shell = {
    read: textOf,
    load() {},
    readbuffer: (path) => files[path.replace('/', '')],
    os: { system },
    navigator: undefined,
  };
  const evaluate = (name) => new Function(...Object.keys(shell), textOf(name))(...Object.values(shell));

  return evaluate('pyodide.js')({
    createPyodideModule: (settings) => evaluate('pyodide.asm.js')(settings).then(onModule),
    indexURL: '/',
    lockFileContents: JSON.parse(textOf('lock.json')),
    // Else sets of texts have another order in each executor, and Matplotlib looks for a web page.
    env: { PYTHONHASHSEED: '0', MPLBACKEND: 'Agg' },
    ...options,
  });
}

// The same, with the adapter from `files`.
async function startPython(files, options, ...hooks) {
  const pyodide = await loadPython(files, options, ...hooks);
  const folder = pyodide.runPython('import site; site.getsitepackages()[0]');
  pyodide.FS.mkdir(`${folder}/_cluster`);
  for (const name of ['_adapters', '_codec', '_common']) pyodide.FS.mkdir(`${folder}/_cluster/${name}`);
  for (const name of Object.keys(files)) {
    if (/\.pyc?$/.test(name)) pyodide.FS.writeFile(`${folder}/_cluster/${name}`, files[name]);
  }
  pyodide.FS.writeFile(`${folder}/_cluster/numpy-loops.so`, files[numpyLoopsIn(files)]);
  if (!options._loadSnapshot) pyodide.runPython('import _cluster.bytecode, _cluster.doubts, _cluster.early, _cluster.jobs');
  return pyodide;
}

// An engine without SIMD rejects the first. Both compute the same bits.
function numpyLoopsIn(files) {
  return WebAssembly.validate(files['numpy-loops-simd.wasm']) ? 'numpy-loops-simd.wasm' : 'numpy-loops.wasm';
}
