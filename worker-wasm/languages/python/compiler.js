// @ts-check
// The host of the just-in-time compiler (`docs/dev/COMPILER.md`). It runs the translator, and keeps the table of compiled
// functions, which is apart from the dynamic linker's. Python's memory says which slots are in use.

/** The line with which a program switches the compiler off. The fast loop then runs all code. */
const COMPILER_DIRECTIVE = /^# compiler: off[ \t]*$/m;

/**
 * @typedef {object} CompilerProbes What tests add. `compiler/src/host.rs` and `module.rs` describe the first two.
 * @property {(file: string, line: number) => number} identify
 * @property {(number: number) => number} probe
 * @property {(error: unknown) => void} failed
 */

class Compiler {
  /** @type {Map<number, Function>} The compiled functions, by slot. */
  functions = new Map();
  /** @type {Record<string, any> | undefined} The translator's exports. Most short jobs never need them. */
  translator;
  /** @type {Uint8Array<ArrayBuffer> | undefined} What the translator has just made. */
  translated;
  /** @type {CompilerProbes | undefined} */
  probes;

  /**
   * The compiler stays off until `select`, so no snapshot has compiled code.
   * @param {Pyodide} python
   * @param {Record<string, any>} wasm the interpreter's exports
   * @param {Uint8Array<ArrayBuffer>} translatorBytes
   */
  constructor(python, wasm, translatorBytes) {
    this.wasm = wasm;
    this.translatorBytes = translatorBytes;
    /** @type {WebAssembly.Table} */
    this.table = wasm.compiled_functions;
    this.table.set(0, python._module.convertJsFunctionToWasm(this.replace.bind(this), 'iiiiii'));
  }

  /** @param {string} program the source of the job that runs next */
  select(program) {
    this.wasm.compiled_switch(!COMPILER_DIRECTIVE.test(program));
  }

  /**
   * Fills a slot with the compiled form of the code that has this feedback, or empties it for the address 0.
   * @type {(feedback: number, slot: number) => number} Returns the module's size, or 0 if there is none.
   */
  replace(feedback, slot) {
    try {
      const bytes = feedback === 0 ? undefined : this.translate(feedback);
      const imports = { python: this.wasm, tests: { compiled_probe: this.probes?.probe ?? 0 } };
      const instance = bytes && new WebAssembly.Instance(new WebAssembly.Module(bytes), imports);
      this.put(slot, /** @type {Function | undefined} */ (instance?.exports.run));
      return bytes?.length ?? 0;
    } catch (error) {
      // The engine lacks memory or stack, or the translator has trapped and cannot be used again. The code is interpreted.
      this.translator = undefined;
      this.probes?.failed(error);
      return 0;
    }
  }

  /** @type {(feedback: number) => Uint8Array<ArrayBuffer> | undefined} */
  translate(feedback) {
    /** @type {(start: number, length: number) => Uint8Array<ArrayBuffer>} */
    const read = (start, length) => new Uint8Array(this.translator?.memory.buffer, start, length).slice();
    const host = {
      install: (/** @type {number} */ start, /** @type {number} */ length) => void (this.translated = read(start, length)),
      identify: (/** @type {number} */ start, /** @type {number} */ length, /** @type {number} */ line) =>
        this.probes?.identify(String.fromCharCode(...read(start, length)), line),
    };
    this.translator ??= new WebAssembly.Instance(new WebAssembly.Module(this.translatorBytes), { python: this.wasm, host }).exports;
    this.translated = undefined;
    this.translator.translate(feedback, this.probes !== undefined);
    return this.translated;
  }

  /** @type {(slot: number, compiled: Function | undefined) => void} */
  put(slot, compiled) {
    this.table.set(slot, compiled ?? null);
    if (compiled === undefined) this.functions.delete(slot);
    else this.functions.set(slot, compiled);
  }

  /** Returns a function that gives the table its present content again, for a rollback of Python's memory. */
  keep() {
    const [kept, countdown] = [new Map(this.functions), this.wasm.pause_countdown.value];
    return () => {
      for (const slot of new Set([...this.functions.keys(), ...kept.keys()])) this.put(slot, kept.get(slot));
      // A pause boxes numbers, and so moves the addresses of later objects.
      this.wasm.pause_countdown.value = countdown;
    };
  }
}
