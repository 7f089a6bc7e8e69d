// @ts-check
// The start of an interpreter for a job: from a snapshot if the device has one, or else with bytecode and early imports.

/** @typedef {(randomByte: () => number, restore?: (module: any) => unknown) => Promise<Pyodide>} Boot */
/**
 * @typedef {object} Turn An executor's turn to derive data from the server's wheels. Others with those wheels wait.
 * @property {StoredFile | undefined} snapshot what `importEarly` has written for the same recipe
 * @property {number} maxSnapshotBytes
 * @property {(bytecode: Record<string, Uint8Array>) => void} cache
 * @property {() => void} end
 */
/** @typedef {(recipe: string) => Promise<Turn>} TakeTurn */
/**
 * @typedef {object} ImportRecord What early imports have shown about themselves.
 * @property {string[]} sought the top-level modules and distributions that they used or looked for; `*` for all distributions
 * @property {string | null} problem why they must not come before the job's code
 */
/**
 * @typedef {object} SnapshotHeader
 * @property {ImportRecord} record
 * @property {InterpreterState} [state] absent if the interpreter is not in the file
 * @property {number} [neededBytes] the size of one that was left out for lack of memory
 */

/** No snapshot is smaller. */
const MIN_SNAPSHOT_BYTES = 16 << 20;
/** `BEGIN` of the trampoline's hidden clock. */
const HIDDEN_TIME_MS = 1e12;

const seededByte = () => Math.random() * 256;
const unseededByte = () => crypto.getRandomValues(new Uint8Array(1))[0];

/** Returns a substitute for `Math.random` whose numbers are the same in every executor. */
function fixedRandom() {
  let state = 1;
  return () => (state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32;
}

/** The bytes behind `os.urandom`. */
class Entropy {
  drawn = 0;
  source = seededByte;

  byte = () => {
    this.drawn += 1;
    return this.source();
  };
}

class Launch {
  wheels = new Wheels();
  /** @type {string[]} The early imports that have yet to run. */
  names = [];
  /** @type {Set<string> | undefined} */
  supplied;
  /** @type {Pyodide | undefined} */
  python;
  /** The most that `importEarly` may write; `undefined` if the device has all that it could write. @type {number | undefined} */
  maxSnapshotBytes;

  /**
   * @param {Boot} boot
   * @param {Entropy} entropy
   * @param {Host} host
   * @param {Job} job
   */
  constructor(boot, entropy, host, job) {
    this.boot = boot;
    this.entropy = entropy;
    this.host = host;
    this.job = job;
    try {
      this.wheels.open(job.files);
      this.wheels.useBytecode((name) => host.cached(name));
      this.supplied = suppliedNames(job.files, this.wheels);
      if (this.supplied !== undefined) this.names = earlyImports(job, this.wheels);
    } catch {
      // Loading the job meets a damaged wheel again, and reports it.
    }
  }

  /**
   * Starts Python, and compiles the bytecode that the device lacks. No code of a wheel runs before that is cached.
   * @param {string} variant
   * @param {TakeTurn} [takeTurn]
   * @returns {Promise<Record<string, Uint8Array> | undefined>} without a turn, the cache entries that have grown
   */
  async begin(variant, takeTurn) {
    const { host, job, wheels } = this;
    const recipe = JSON.stringify([variant, host.timeZone, host.hidesTime, this.names]);
    const turn = wheels.sources.size > 0 ? await takeTurn?.(recipe) : undefined;
    if (turn !== undefined) wheels.useBytecode((name) => host.cached(name));
    const file = this.names.length > 0 ? SnapshotReader.open(turn?.snapshot) : undefined;
    if (file !== undefined && !this.allows(file.header.record)) this.names = [];
    const wanted = wheels.wanted(namesIn(`${job.code} ${job.args} ${this.names.join(' ')}`));
    const isRestorable = this.names.length > 0 && file?.header.state !== undefined;
    const room = turn?.maxSnapshotBytes ?? 0;
    if (turn !== undefined && this.names.length > 0 && (file === undefined || (file.header.neededBytes ?? Infinity) <= room)) {
      this.maxSnapshotBytes = room;
    }
    const takesSnapshot = (this.maxSnapshotBytes ?? 0) >= MIN_SNAPSHOT_BYTES;
    if (wanted.length === 0 && !takesSnapshot) turn?.end();

    if (wanted.length === 0 && isRestorable) {
      if (await this.restore(file)) return undefined;
      this.maxSnapshotBytes = room;
    }
    const python = await this.startBare();
    try {
      const entries = wanted.length > 0 ? wheels.compile(python, wanted) : undefined;
      if (turn === undefined) return entries;
      turn.cache(entries ?? {});
    } catch {
      // A damaged wheel, as above.
      [this.python, this.names] = [undefined, []];
    }
    if (wanted.length > 0 && !takesSnapshot) turn?.end();
    return undefined;
  }

  /**
   * Whether early imports with this record behave as they would within the job.
   * @param {ImportRecord} record
   */
  allows({ problem, sought }) {
    return problem === null && !sought.some((name) => this.supplied?.has(name));
  }

  async startBare() {
    const python = await this.boot(this.entropy.byte);
    if (this.host.timeZone !== undefined) applyTimeZone(python);
    return (this.python = python);
  }

  /**
   * Returns whether the interpreter was restored.
   * @param {SnapshotReader} file
   */
  async restore(file) {
    try {
      const restoration = new Restoration(file, this.wheels);
      const python = await this.boot(this.entropy.byte, (module) => restoration.fill(module));
      restoration.finish(python);
      [this.python, this.names] = [python, []];
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Runs the early imports, unless the interpreter has them. Returns whether it has written a whole file.
   * @param {(part: Uint8Array) => void} [write]
   */
  async importEarly(write) {
    if (this.names.length === 0) return false;
    const python = this.python ?? (await this.startBare());
    const { maxSnapshotBytes, names, wheels } = this;
    [this.python, this.names] = [undefined, []];
    const recorder = new SnapshotRecorder(python);
    wheels.mount(python, 'server');
    recorder.noteFiles();
    const record = this.runImports(python, names);
    recorder.stop();
    wheels.release();
    if (this.allows(record)) this.python = python;
    if (write === undefined || maxSnapshotBytes === undefined) return false;
    const file = new SnapshotWriter(write);
    try {
      const neededBytes = recorder.size();
      if (record.problem !== null) file.end({ record });
      else if (neededBytes > maxSnapshotBytes) file.end({ record, neededBytes });
      else file.end({ record, state: recorder.save(file, wheels) });
    } catch (error) {
      if (!(error instanceof UnknownModule)) return false;
      file.end({ record });
    }
    return true;
  }

  /**
   * The imports have their own random numbers and hidden clock, since a restored interpreter uses up none of the job's.
   * @param {Pyodide} python
   * @param {string[]} names
   * @returns {ImportRecord}
   */
  runImports(python, names) {
    const { entropy, host } = this;
    const { now } = Date;
    const random = fixedRandom();
    entropy.source = () => Math.floor(random() * 256);
    // The file system reads this clock too, and how often depends on the device's bytecode.
    if (host.hidesTime) Date.now = () => HIDDEN_TIME_MS;
    host.restartClock();
    try {
      return JSON.parse(python.pyimport('_cluster.early').run(names.join(' '), () => entropy.drawn));
    } finally {
      entropy.source = seededByte;
      Date.now = now;
    }
  }

  /** Returns the interpreter. If the job rules its early imports out, that is a new one without them. */
  async finish() {
    await this.importEarly();
    return this.python ?? this.startBare();
  }
}
