// @ts-check
// A script that runs as a command (`docs/dev/COMMAND_LINES.md`). Each item is a process that starts from the same image,
// ends as CPython ends, and is then rolled back. `command.py` is the part within that process.

/**
 * @typedef {object} Ending What `command.py` reports.
 * @property {number} [exit]
 * @property {boolean} [hasExited] whether `os._exit` has been called
 * @property {string} [failure] the runtime's reply, if the device is at fault
 * @property {boolean} [hasFinalizers] whether destroying the objects that are left could run code
 * @property {boolean} [hasUsedJavaScript]
 * @property {MadeImport[]} imports
 */
/**
 * @typedef {object} PreparedProcess
 * @property {number} entry the address of the Python object that runs an item
 * @property {InterpreterImage | undefined} image
 * @property {MappedFiles} mapped
 * @property {Miss[]} misses what preloaded imports have lacked
 * @property {number} fileBytes
 */

/**
 * Returns a source of entropy that depends only on its four words (sfc32, from PractRand).
 * @param {number[]} seed
 */
function bytesFromSeed([a, b, c, counter]) {
  return () => {
    const result = (a + b + counter) | 0;
    [a, b, c, counter] = [b ^ (b >>> 9), (c + (c << 3)) | 0, (((c << 21) | (c >>> 11)) + result) | 0, (counter + 1) | 0];
    return result >>> 24;
  };
}

/** @type {(python: Pyodide, path: string) => boolean} */
const isAbsent = ({ FS }, path) => !FS.analyzePath(path, true).exists;

class Command {
  streams = new StandardStreams();
  choice = new PreloadChoice();
  /** @type {PreparedProcess | undefined} Absent if the next item needs a new image. */
  prepared;
  /** @type {Ending} */
  ending = { imports: [] };
  /** The running item's arguments and seed, as JSON. */
  item = '';
  itemEntropy = seededByte;
  /** @type {Set<number>} The addresses of the watched dictionaries that have been written to. */
  writtenDictionaries = new Set();
  /** Whether the interpreter cannot be rolled back, so that the next item needs another executor. */
  isSpent = false;

  /**
   * @param {Interpreter} interpreter which has just loaded the job
   * @param {Entropy} entropy
   * @param {Host} host
   * @param {JobFiles} files
   */
  constructor(interpreter, entropy, host, files) {
    this.interpreter = interpreter;
    this.python = interpreter.python;
    this.entropy = entropy;
    this.host = host;
    this.files = files;
    this.restoreRealm = host.keepRealm();
    this.settings = /** @type {CommandSettings} */ (commandSettings(files));
    this.script = interpreter.programs[0].program.call;
    /** The interpreter before it became this command's. Each choice of preloads starts from there. */
    this.loaded = InterpreterImage.take(this.python);
    this.prepared = this.prepare();
  }

  get memoryBytes() {
    const { prepared, loaded } = this;
    return (loaded?.memory.bytes ?? 0) + (prepared?.image?.memory.bytes ?? 0) + (prepared?.fileBytes ?? 0);
  }

  /** The `Host` of `command.py`. */
  processHost() {
    const dictionaries = new DictionaryWatcher(this.python._module, this.writtenDictionaries);
    return {
      item: () => this.item,
      report: (/** @type {string} */ ending) => void (this.ending = JSON.parse(ending)),
      has_open_files: () => this.python.FS.streams.some((/** @type {any} */ it) => it?.fd > 2 && it.isWrite),
      watch_dictionaries: (/** @type {string} */ addresses) => dictionaries.watch(addresses),
      take_written_dictionaries: () => dictionaries.takeWritten(),
      elapsed_ms: () => this.now(),
      use_spare_entropy: (/** @type {boolean} */ isSpare) => void (this.entropy.source = isSpare ? fixedBytes() : this.itemEntropy),
    };
  }

  /** A hidden clock counts its reads, of which imports make some. So such a job's items all make their own imports. */
  now() {
    return this.host.hidesTime ? NaN : performance.now();
  }

  /** @returns {PreparedProcess} */
  prepare() {
    const { python, files, script } = this;
    this.loaded?.restore();
    this.writtenDictionaries.clear();
    mountCommandFiles(python, this.settings, Object.entries(jsonOf(files[PATHS_FILE])).map(([path, name]) => [path, files[name]]));
    this.streams.connect(python);
    const mapped = new MappedFiles(python);
    script.begin(this.processHost());
    /** @type {Miss[]} */
    const misses = [];
    for (const key of this.choice.keys) {
      const isTried = script.can_preload(key);
      const [isPlain, lacked] = this.interpreter.verdict.watched(() => isTried && this.preload(key));
      misses.push(...lacked);
      if (isPlain && mapped.mappings.size === 0) continue;
      this.choice.reject(key);
      if (isTried) return this.prepare();
    }
    const entry = script.seal();
    const image = this.loaded && InterpreterImage.take(python, this.loaded);
    return { entry, image, mapped, misses, fileBytes: bytesBelow(python.FS.root) };
  }

  /**
   * Makes an import for all items. Returns false if it has done what each item must do itself.
   * @param {string} key
   */
  preload(key) {
    const { entropy, streams, interpreter: { verdict, wheels } } = this;
    const uploaded = [...wheels.moduleNames('uploaded')].join(' ');
    const [clocks, journal] = [watchClocks(false), /** @type {InterpreterImage} */ (this.loaded).files];
    streams.reset();
    journal.changed.clear();
    entropy.source = fixedBytes();
    try {
      const isPlain = this.script.preload(key, uploaded, () => entropy.drawn, () => clocks.reads);
      const hasOutput = streams.output.some((it) => it.size > 0) || writtenPaths(this.python, journal.changed).length > 0;
      return verdict.take() === undefined && isPlain && !hasOutput;
    } finally {
      entropy.source = seededByte;
      clocks.stop();
    }
  }

  /**
   * Runs a command line. Returns the runtime's reply.
   * @param {string} item
   */
  run(item) {
    const line = JSON.parse(item);
    const seed = Array.from({ length: 6 }, () => Math.floor(Math.random() * 2 ** 32));
    this.item = JSON.stringify([line.argv, seed[4] * 2 ** 21 + (seed[5] >>> 11)]);
    for (;;) {
      const prepared = (this.prepared ??= this.prepare());
      const { image } = prepared;
      const began = this.now();
      const reply = this.runProcess(prepared, line, seed);
      const itemMs = this.now() - began;
      const { imports, hasUsedJavaScript, failure } = this.ending;
      if (hasUsedJavaScript && !this.restoreRealm()) this.isSpent = true;
      // The item's own imports would have found such a file.
      const hasMissedFile = prepared.misses.some(([kind, path]) => kind === 'paths' && !isAbsent(this.python, path));
      if (failure === undefined && this.choice.dropUnused(hasMissedFile ? [] : imports)) {
        this.interpreter.verdict.take();
        this.prepared = undefined;
        continue;
      }
      const answer = reply();
      this.isSpent ||= image === undefined;
      if (this.isSpent) return answer;
      image?.restore();
      if (failure === undefined && !this.host.hidesTime && this.choice.learn(imports, itemMs)) this.prepared = undefined;
      return answer;
    }
  }

  /**
   * Returns a function that makes the reply from what the process has left.
   * @param {PreparedProcess} prepared
   * @param {Layout & { stdin?: string, files: Record<string, any> }} line
   * @param {number[]} seed
   */
  runProcess({ entry, image, mapped, misses: missesOfImports }, line, seed) {
    const { python, host, streams, entropy, interpreter } = this;
    const { FS } = python;
    const own = new Map(Object.entries(line.files).map(([path, content]) => [path, commandFileOf(content, host)]));
    const { changed } = image?.files ?? new FileJournal(python);
    mountCommandFiles(python, line, [...own]);
    changed.clear();
    this.writtenDictionaries.clear();
    streams.reset(own.get(line.stdin ?? '')?.bytes());
    const { verdict } = interpreter;
    entropy.source = this.itemEntropy = bytesFromSeed(seed);
    const [exit, misses] = verdict.watched(() => this.callScript(entry));
    entropy.source = seededByte;
    mapped.close();
    interpreter.writtenFiles.clear();

    return () => {
      const answer = verdict.judged(this.ending.failure ?? '=\n', verdict.take());
      const { output } = streams;
      streams.reset();
      if (output.some((it) => it.isFull)) {
        return `!${JSON.stringify([`OutputTooLarge: the script printed more than ${MAX_STREAM_BYTES >> 20} MiB; check it for an endless loop`, ''])}`;
      }
      if (answer[0] !== '=') return answer;
      verdict.record([...missesOfImports, ...misses], this.settings.cwd);
      if (this.settings.okExit?.includes(exit ?? 0) === false) host.lack('failedCommands');
      const bytesOf = (/** @type {Uint8Array} */ bytes) => JSON.parse(host.bytesJson(bytes));
      const [stdout, stderr] = output.map((it) => bytesOf(it.buffer.subarray(0, it.size)));
      return answer + JSON.stringify({
        exit,
        stdout,
        stderr,
        written: Object.fromEntries(writtenPaths(python, changed).map((path) => [path, bytesOf(FS.readFile(path))])),
        removed: [...own.keys()].filter((path) => isAbsent(python, path)),
      });
    };
  }

  /**
   * Runs the process to its end, and returns its exit code. A proxy's call would take `exit()` for a fatal error.
   * @param {number} entry
   */
  callScript(entry) {
    const module = this.python._module;
    this.ending = { imports: [] };
    try {
      if (module._PyObject_CallNoArgs(entry) === 0) {
        const isFull = module._PyErr_ExceptionMatches(module.HEAPU32[module._PyExc_MemoryError / 4]) !== 0;
        module._PyErr_Clear();
        const error = isFull ? [`MemoryError: ${OUT_OF_MEMORY}`, ''] : ['RuntimeError: the script has broken what runs it', '', 'invalid'];
        this.ending.failure = `!${JSON.stringify(error)}`;
      }
      if (this.ending.hasFinalizers) module._Py_FinalizeEx();
      module._fflush(0);
      return this.ending.exit;
    } catch (thrown) {
      if (thrown instanceof module.ExitStatus) return /** @type {{ status: number }} */ (thrown).status & 0xff;
      // An exception cannot leave a switched stack (`stack.js`).
      if (this.ending.hasExited) return this.ending.exit;
      // The trampoline starts another interpreter in this executor.
      this.restoreRealm();
      throw thrown;
    }
  }

  /** Returns the interpreter to the state in which it had loaded the job. Returns false if that is impossible. */
  close() {
    if (this.isSpent || this.loaded === undefined) return false;
    this.loaded.release();
    for (const reset of ['setStdin', 'setStdout', 'setStderr']) this.python[reset]();
    return true;
  }
}
