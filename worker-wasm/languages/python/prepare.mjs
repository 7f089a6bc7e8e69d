// Makes what executors start Python from: `node prepare.mjs FOLDER QUALITY MODULE…` writes FOLDER/python.pack. FOLDER
// holds `node_modules`, `interpreter.wasm`, `translator.wasm` and the compiled `numpy-loops`. Each MODULE is a file that the Python client
// sends to devices. The pack has its bytecode, and those of the value format and of the check for state also
// join the modules of this directory.
//
// A pack is compressed with Brotli. In it are eight digits, the length of a script; that script, which is the body of a
// function; and the bytes that it is given.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { brotliCompressSync, constants } from 'node:zlib';
import { hideNode, makeReproducible, pyodideFiles, readPyodide, startPython } from './loader.mjs';

const [folder, quality, ...clientModules] = process.argv.slice(2);
const read = (name) => readPyodide(folder, name);
const here = (name) => readFileSync(new URL(name, import.meta.url));
const belowPackage = (path) => path.replaceAll('\\', '/').split('/cluster_client/').at(-1);
const VALUE_FORMAT = /^_(codec|adapters|errors|origins)\b/;
const STATE_CHECK = ['__init__', '_checksum', '_state', '_variables'].map((name) => `_common/${name}.py`);

// The server has this copy built in.
if (!here('pyodide-lock.json').equals(read('pyodide-lock.json'))) {
  throw new Error(`pyodide-lock.json is out of date: copy it from ${join(folder, 'node_modules/pyodide')}`);
}
const { info } = JSON.parse(read('pyodide-lock.json'));
const modules = readdirSync(new URL('.', import.meta.url)).filter((name) => name.endsWith('.py')).sort();
const files = {
  ...pyodideFiles(folder, readFileSync(join(folder, 'interpreter.wasm'))),
  ...Object.fromEntries(['numpy-loops.wasm', 'numpy-loops-simd.wasm', 'translator.wasm'].map((name) => [name, readFileSync(join(folder, name))])),
  ...Object.fromEntries(clientModules.map((path) => [belowPackage(path), readFileSync(path)])
    .filter(([name]) => VALUE_FORMAT.test(name) || STATE_CHECK.includes(name))),
  ...Object.fromEntries(modules.map((name) => [name, here(name)])),
};

// Compiled, so that an import need not do it; and not compressed inside, since the whole compresses better.
const REPACK = `
import importlib.util, marshal, sys, zipfile
source = zipfile.ZipFile(next(path for path in sys.path if path.endswith('.zip')))
# No look at a source's time or hash: there is no source.
head = importlib.util.MAGIC_NUMBER + (1).to_bytes(4, 'little') + bytes(8)
with zipfile.ZipFile('/tmp/stored.zip', 'w') as stored:
    for name in sorted(source.namelist()):
        data = source.read(name)
        if name.endswith('.py'):
            data = head + marshal.dumps(compile(data, name, 'exec', dont_inherit=True))
            name += 'c'
        stored.writestr(zipfile.ZipInfo(name), data)
`;

async function repackedLibrary() {
  const pyodide = await startPython(files, {});
  pyodide.runPython(REPACK);
  return Buffer.from(pyodide.FS.readFile('/tmp/stored.zip'));
}

async function clientBytecode() {
  const pyodide = await startPython(files, {});
  const { compile_for_client: compile } = pyodide.pyimport('_cluster.bytecode');
  return Object.fromEntries(clientModules.map((path) => {
    const name = `cluster_client.${belowPackage(path).replace(/(\/__init__)?\.py$/, '').replaceAll('/', '.')}`;
    // The client reads its modules with universal newlines.
    return [`${name}.pyc`, Buffer.from(compile(readFileSync(path, 'utf8').replaceAll('\r\n', '\n'), name).toJs())];
  }));
}

async function snapshot() {
  const pyodide = await startPython(files, { _makeSnapshot: true });
  return Buffer.from(pyodide.makeMemorySnapshot());
}

// Where memory is not all zeros, as most of it is: from and to. Devices read and keep only that.
function stretchesOf(memory) {
  const BLOCK_BYTES = 4096;
  const zeros = Buffer.alloc(BLOCK_BYTES);
  const stretches = [];
  for (let from = 0; from < memory.length; from += BLOCK_BYTES) {
    const block = memory.subarray(from, from + BLOCK_BYTES);
    if (block.equals(zeros.subarray(0, block.length))) continue;
    const last = stretches.at(-1);
    if (last?.[1] === from) last[1] += block.length;
    else stretches.push([from, from + block.length]);
  }
  return stretches;
}

hideNode();
makeReproducible();
files['python_stdlib.zip'] = await repackedLibrary();
makeReproducible();
const { 'python_stdlib.zip': library, 'lock.json': lock, ...programs } = files;
const memory = await snapshot();
const stretches = stretchesOf(memory);
const kept = Buffer.concat(stretches.map(([from, to]) => memory.subarray(from, to)));
makeReproducible();
const given = { ...programs, ...(await clientBytecode()), 'lock.json': lock, snapshot: kept, 'python_stdlib.zip': library };
// They are in the snapshot, except for the checkpoint format, which is imported on demand.
for (const name of [...modules, ...STATE_CHECK]) if (name !== 'checkpoints.py') delete given[name];

const parts = Object.entries(given).map(([name, bytes]) => [name, bytes.length]);
const definitions = Object.entries({
  PARTS: parts,
  SNAPSHOT: { bytes: memory.length, stretches },
  SITE_PACKAGES: `/lib/python${info.python.split('.', 2).join('.')}/site-packages`,
  BYTECODE_TAG: `cpython-${info.python.split('.', 2).join('')}`,
  BYTECODE_VERSION: `pyodide ${JSON.parse(read('package.json')).version}, format 1`,
}).map(([name, value]) => `const ${name} = ${JSON.stringify(value)};`);
const scripts = [
  'start.js', 'filesystem.js', 'function-files.js', 'verdict.js', 'source.js', 'zip.js', 'side-module.js', 'libraries.js', 'blas.js', 'bytecode-cache.js', 'wheels.js',
  'stack.js', 'compiler.js', 'time-zone.js', 'early-imports.js', 'uploads.js', 'stubs.js', 'snapshot-file.js', 'snapshot.js', 'launch.js',
  'linker-journal.js', 'file-journal.js', 'image.js', 'mapped-files.js', 'preloads.js', 'command-io.js', 'command.js', 'task-limit.js', 'runtime.js', 'run.js',
].map(here);
const script = Buffer.from([...definitions, ...scripts].join('\n'));
const pack = Buffer.concat([Buffer.from(String(script.length).padStart(8, '0')), script, ...Object.values(given)]);
const params = {
  [constants.BROTLI_PARAM_QUALITY]: Number(quality),
  [constants.BROTLI_PARAM_LGWIN]: 24,
  [constants.BROTLI_PARAM_SIZE_HINT]: pack.length,
};
const packed = brotliCompressSync(pack, { params });
writeFileSync(join(folder, 'python.pack'), packed);
console.log(`python.pack: ${pack.length} bytes, ${packed.length} compressed`);
process.exit(0);
