// How an executor runs compiled programs, after the other scripts here: the body of an async function of `pack`
// and `host`, which returns the runtime. Each shard gets a fresh instance, as what one leaves behind must not change
// the next one's result.

const PROGRAM = ':program';
// How modules begin: a zero and `asm`; then the version.
const MAGIC = '0,97,115,109,';
const MODULE = '1,0,0,0';
const WASI = 'wasi_snapshot_preview1';
const BUILD = 'build it for WASI preview 1: the target wasm32-wasip1 in Rust, wasm32-wasi in Clang and Zig, GOOS=wasip1 in Go';

const OF_EMSCRIPTEN = /emscripten|^invoke_|^__syscall_/;

// What is wrong with a module that cannot run here, and what its author can do.
function faultOf(imports, exports) {
  const foreign = imports.find((it) => it.module !== WASI);
  if (foreign !== undefined) {
    if (imports.some((it) => OF_EMSCRIPTEN.test(it.name) || it.module === 'a')) return `the program is for Emscripten; ${BUILD}`;
    const { module, name } = foreign;
    if (module === 'wasi_unstable') return `the program is for an old version of WASI; ${BUILD}`;
    if (module === 'wasi') return `the program wants threads, which are not there; ${BUILD}, without threads`;
    if (/^__wbindgen|^wbg$|_bg\.js$/.test(module)) return `the program is for wasm-bindgen; ${BUILD}`;
    return `the program imports ${module}.${name}, which is not there; ${BUILD}`;
  }
  if (exports.some((it) => it.name === '_start')) return null;
  return 'the program has no `_start`: build one with a `main`, not a library';
}

async function compiled(bytes) {
  const head = bytes.subarray(0, 8).join();
  if (!head.startsWith(MAGIC)) throw new TypeError(`the program is no WebAssembly module; ${BUILD}`);
  if (head !== MAGIC + MODULE) throw new TypeError(`the program is a component, for WASI preview 2 or later; ${BUILD}`);
  const outside = withMemoryOutside(bytes);
  const module = await WebAssembly.compile(outside?.module ?? bytes);
  const imports = WebAssembly.Module.imports(module);
  if (outside !== null) imports.pop();
  const fault = faultOf(imports, WebAssembly.Module.exports(module));
  if (fault !== null) throw new TypeError(fault);
  return { module, limits: outside?.limits, names: imports.map(({ name }) => name) };
}

const MAX_PROGRAMS = 4;
// Compiled programs by hash, the most recently used last.
const programs = new Map();

async function programOf(file) {
  let program = programs.get(file.hash);
  if (program === undefined) {
    program = await compiled(file.bytes());
    program.imports = { [WASI]: Object.fromEntries(program.names.map((name) => [name, wasiImport(name)])) };
  }
  programs.delete(file.hash);
  programs.set(file.hash, program);
  if (programs.size > MAX_PROGRAMS) programs.delete(programs.keys().next().value);
  return program;
}

const STRING_OR_SPACE = /("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g;

// As JSON where it is some, without line breaks, and else as text.
function resultOf(output) {
  const text = output.trim();
  if (text === '') return 'null';
  try {
    const value = JSON.parse(text);
    if (!/[\t\r\n]/.test(text)) return text;
    // Integers that JavaScript would round keep their digits, and so do numbers that it would read as infinite.
    return /(^|[^\d.])\d{16}|\d[eE]\+?\d{3}/.test(text) ? text.replace(STRING_OR_SPACE, '$1') : JSON.stringify(value);
  } catch {
    return JSON.stringify(output.replace(/\r?\n$/, ''));
  }
}

function start(program, memory, process) {
  // Before there is an instance, as a module may start by itself.
  process.memory = memory;
  const instance = new WebAssembly.Instance(program.module, { ...program.imports, '': { '': memory } });
  process.memory ??= instance.exports.memory;
  instance.exports._start();
}

function runShard(job, program, freshMemory, shard) {
  const { okExit = [0] } = job.command;
  let process = null;
  let command = null;
  let logsStdout = job.isCommand;
  try {
    const invocation = job.isCommand ? (command = commandInvocation(job, shard)) : jsonInvocation(job, shard);
    process = new WasiProcess(invocation, host);
    const code = runProcess(process, () => start(program, freshMemory(), process));
    process.reportMisses(host.lack);
    if (!okExit.includes(code)) {
      // Many commands report errors on standard output.
      const words = streamTail(process.stderr) || (job.isCommand ? streamTail(process.stdout) : '');
      return failureReply({ name: 'ExitCode', message: String(code) }, words, command);
    }
    const textJson = job.isCommand ? JSON.stringify : (text) => resultOf(text.replace(/^\ufeff/, ''));
    const reply = successReply(process, job, invocation, host, textJson);
    logsStdout = false;
    return reply;
  } catch (error) {
    return failureReply(error, process === null ? '' : streamTail(process.stderr), command);
  } finally {
    if (process !== null) finishLogs(process, logsStdout ? host.console.log : null);
  }
}

return {
  async load(given) {
    try {
      const job = readJob(given, host);
      const program = await programOf(given.files[PROGRAM]);
      const freshMemory = program.limits === undefined ? () => null : createMemory(program.limits);
      if (given.files[PARALLEL_FILE] !== undefined) {
        const command = JSON.parse(decodeStrictly(given.files[PARALLEL_FILE].bytes()));
        return (item) => {
          try {
            return runCommandLine(job, command, JSON.parse(item), host, (process) => start(program, freshMemory(), process));
          } catch (error) {
            return failureReply(error, '', null);
          }
        };
      }
      return (item, index, units, offset) => runShard(job, program, freshMemory, { item, index, units, offset });
    } catch (error) {
      return () => `!${JSON.stringify([`${error.name}: ${error.message}`, 'job.wasm:', 'invalid'])}`;
    }
  },
};
