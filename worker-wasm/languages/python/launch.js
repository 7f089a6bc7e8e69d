// @ts-check
// The start of an interpreter for a job: from a snapshot if the device has one, or else with bytecode and early imports.
//
// Jobs of all keys share bytecode and snapshots, and an uploaded wheel is untrusted code. So there are three steps:
//
// 1. `begin` writes bytecode. It runs no code of a wheel, and so restores no snapshot either.
// 2. `importEarly` runs the wheels' code, and writes the snapshot. That code can get hold of every object that this step
//    passes to a built-in function, so a `Launch` keeps nothing of its job but the wheels and the recipe.
//    Uploaded wheels take part only as far as the imports need them (`uploads.js`).
// 3. `finish` looks at the job again, when the device accepts nothing more.

/** @typedef {(randomByte: () => number, restore?: (module: any) => unknown) => Promise<Pyodide>} Boot */
/**
 * @typedef {object} Turn An executor's turn to derive data from a job's wheels. Others with those wheels wait.
 * @property {(fileName: string) => void} useUpload adds an uploaded wheel to the key of the new snapshot
 * @property {StoredFile | undefined} snapshot what `importEarly` has written for the same recipe, perhaps with fewer uploads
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
 * @property {boolean} isFallback whether the record is that of `EarlyImports.fallback`
 * @property {string[]} uploads the file names of the uploaded wheels that have taken part
 * @property {string[]} requests the names that would have made other uploads take part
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

/** Returns a source of entropy whose bytes are the same in every executor. */
function fixedBytes() {
  const random = fixedRandom();
  return () => Math.floor(random() * 256);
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

/**
 * Counts the reads of the clocks until `stop` is called.
 * @param {boolean | undefined} hidesTime
 */
function watchClocks(hidesTime) {
  const [dateNow, performanceNow] = [Date.now, performance.now];
  const clocks = { reads: 0, stop: () => void ([Date.now, performance.now] = [dateNow, performanceNow]) };
  /** @type {(read: () => number) => () => number} */
  const counted = (read) => () => {
    clocks.reads += 1;
    return read();
  };
  // The file system reads this clock too, and how often depends on the device's bytecode.
  Date.now = counted(hidesTime ? () => HIDDEN_TIME_MS : dateNow);
  performance.now = counted(performanceNow.bind(performance));
  return clocks;
}

/**
 * Whether early imports with this record behave as they would within a job.
 * @param {ImportRecord} record
 * @param {JobFiles} files
 */
function fitsJob({ problem, sought }, files) {
  const supplied = suppliedNames(Object.keys(files));
  return problem === null && !sought.some((name) => supplied.has(name));
}

class Launch {
  wheels = new Wheels();
  /** @type {EarlyImports} Those that have yet to run. */
  early = { names: [], fallback: [] };
  /** Whether the first choice of early imports is known to have a problem. */
  isFallback = false;
  /** @type {Pyodide | undefined} */
  python;
  /** @type {ImportRecord | undefined} Of the imports that have run in `python`. */
  record;
  /** @type {SnapshotReader | undefined} The snapshot to restore. */
  stored;
  /** The largest interpreter that the device keeps; `undefined` without a turn. @type {number | undefined} */
  maxSnapshotBytes;
  /** Whether the device lacks something that `importEarly` could write. */
  isWanted = false;
  /** The result of `deferUploads`. Without a turn, all uploads take part. @type {(name: string) => boolean} */
  admitUploads = () => false;
  /** The names that early imports have passed to it. @type {Set<string>} */
  requests = new Set();

  /**
   * @param {Boot} boot
   * @param {Entropy} entropy
   * @param {Host} host
   * @param {Job} job
   */
  constructor(boot, entropy, host, job) {
    this.boot = boot;
    this.entropy = entropy;
    this.timeZone = host.timeZone;
    this.hidesTime = host.hidesTime;
    this.restartClock = () => host.restartClock();
    try {
      this.wheels.open(job.files);
      this.wheels.useBytecode((name) => host.cached(name));
      this.early = earlyImports(job, this.wheels);
    } catch {
      // Loading the job meets a damaged wheel again, and reports it.
    }
  }

  get names() {
    return this.isFallback ? this.early.fallback : this.early.names;
  }

  dropEarlyImports() {
    this.early = { names: [], fallback: [] };
  }

  /**
   * Compiles the bytecode that the device lacks, and starts Python unless it will be restored.
   * @param {string} variant
   * @param {Host} host
   * @param {Job} job
   * @param {TakeTurn} [takeTurn]
   */
  async begin(variant, host, job, takeTurn) {
    const { wheels } = this;
    const recipe = JSON.stringify([variant, this.timeZone, this.hidesTime, this.early.fallback, this.early.names]);
    const turn = wheels.sources.size > 0 || this.names.length > 0 ? await takeTurn?.(recipe) : undefined;
    if (turn !== undefined) {
      wheels.useBytecode((name) => host.cached(name));
      this.maxSnapshotBytes = turn.maxSnapshotBytes;
      this.admitUploads = deferUploads(wheels, turn.useUpload);
      for (const name of this.names) this.admitUploads(name.split('.')[0]);
      if (this.names.length > 0) this.planSnapshot(turn.snapshot, job.files);
    }
    const wanted = wheels.wanted(namesIn(`${job.code} ${job.args} ${this.names.join(' ')}`));
    // `RegExp.input` would show the job's text to the wheels.
    /^/.test('');
    const takesSnapshot = this.isWanted && (this.maxSnapshotBytes ?? 0) >= MIN_SNAPSHOT_BYTES;
    if (wanted.length === 0 && !takesSnapshot) turn?.end();
    if (wanted.length === 0 && this.stored !== undefined) return;

    // Restoring would need memory for a second interpreter.
    this.stored = undefined;
    const python = await this.startBare();
    try {
      const entries = wanted.length > 0 ? wheels.compile(python, wanted) : {};
      turn?.cache(entries);
    } catch {
      // A damaged wheel, as above.
      this.python = undefined;
      this.dropEarlyImports();
    }
    if (wanted.length > 0 && !takesSnapshot) turn?.end();
  }

  /**
   * Reads what the device has for a job. Returns `undefined` for a missing file, one whose header is damaged or forged, and
   * one that lacks an upload which takes part in this job's imports.
   * @param {StoredFile | undefined} stored
   * @param {JobFiles} files
   */
  inspectSnapshot(stored, files) {
    if (stored === undefined) return undefined;
    try {
      const file = new SnapshotReader(stored);
      const { record, state, isFallback, uploads, requests, neededBytes = Infinity } = file.header;
      for (const name of [...uploads, ...requests]) this.admitUploads(name);
      if (!this.wheels.uploadNames.every((name) => uploads.includes(name))) return undefined;
      // A snapshot of the fallback alone depends on these too.
      this.requests = new Set(requests);
      return { file, fits: fitsJob(record, files), hasState: state !== undefined, isFallback, neededBytes: Number(neededBytes) };
    } catch {
      return undefined;
    }
  }

  /**
   * Decides whether to restore the device's snapshot, to write one, or to do without early imports.
   * @param {StoredFile | undefined} stored
   * @param {JobFiles} files
   */
  planSnapshot(stored, files) {
    const found = this.inspectSnapshot(stored, files);
    if (found === undefined) {
      this.isWanted = true;
    } else if (found.fits) {
      this.isFallback = found.isFallback;
      this.isWanted = found.neededBytes <= (this.maxSnapshotBytes ?? 0);
      if (found.hasState) this.stored = found.file;
    } else {
      this.dropEarlyImports();
    }
  }

  async startBare() {
    const python = await this.boot(this.entropy.byte);
    if (this.timeZone !== undefined) applyTimeZone(python);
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
      this.python = python;
      this.dropEarlyImports();
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Restores the early imports or runs them, unless the interpreter has them. Returns whether it has written a whole file.
   * @param {(part: Uint8Array) => void} [write]
   */
  async importEarly(write) {
    if (this.names.length === 0) return false;
    if (this.stored !== undefined) {
      if (await this.restore(this.stored)) return false;
      this.isWanted = true;
    }
    return this.recordImports(write);
  }

  /**
   * Runs the early imports, or their fallback if they have a problem. Returns whether it has written a whole file.
   * @param {(part: Uint8Array) => void} [write]
   * @returns {Promise<boolean>}
   */
  async recordImports(write) {
    const python = this.python ?? (await this.startBare());
    const recorder = new SnapshotRecorder(python);
    this.python = undefined;
    this.wheels.mount(python);
    recorder.noteFiles();
    const record = this.runImports(python, recorder);
    recorder.stop();
    this.wheels.release();
    // The file system cannot mount a wheel in the middle of a lookup.
    if ([...this.requests].filter(this.admitUploads).length > 0) return this.recordImports(write);
    if (record.problem !== null && this.early.fallback.length > 0 && this.early.fallback.length < this.names.length) {
      this.isFallback = true;
      return this.recordImports(write);
    }
    [this.python, this.record] = [python, record];
    this.dropEarlyImports();
    return write !== undefined && this.isWanted && this.save(new SnapshotWriter(write), record, recorder);
  }

  /**
   * Returns whether it has written a whole file.
   * @param {SnapshotWriter} file
   * @param {ImportRecord} record
   * @param {SnapshotRecorder} recorder
   */
  save(file, record, recorder) {
    const header = { record, isFallback: this.isFallback, uploads: this.wheels.uploadNames, requests: [...this.requests] };
    try {
      const neededBytes = recorder.size();
      if (record.problem !== null) file.end(header);
      else if (neededBytes > (this.maxSnapshotBytes ?? 0)) file.end({ ...header, neededBytes });
      else file.end({ ...header, state: recorder.save(file, this.wheels) });
    } catch (error) {
      if (!(error instanceof UnknownModule)) return false;
      file.end(header);
    }
    return true;
  }

  /**
   * The imports have their own random numbers and hidden clock, since a restored interpreter uses up none of the job's.
   * @param {Pyodide} python
   * @param {SnapshotRecorder} recorder
   * @returns {ImportRecord}
   */
  runImports(python, recorder) {
    const { entropy, wheels } = this;
    const clocks = watchClocks(this.hidesTime);
    let hasSoughtData = false;
    const uploadedModules = () => [...wheels.moduleNames('uploaded')].join(' ');
    /** @param {string} name */
    const mountIfUploaded = (name) => {
      this.requests.add(name);
      if (!this.admitUploads(name)) return undefined;
      // New files get the time, which the importing module has not read.
      const { reads } = clocks;
      recorder.noteFilesOf(() => wheels.mount(python));
      clocks.reads = reads;
      return uploadedModules();
    };
    entropy.source = fixedBytes();
    const watches = [
      watchMissingEntries(python.FS.root, (name) => (hasSoughtData ||= name === 'data')),
      watchMissingEntries(directoryAt(python, SITE_PACKAGES), (name) => this.requests.add(name)),
    ];
    this.restartClock();
    try {
      const counters = [() => entropy.drawn, () => clocks.reads];
      const record = JSON.parse(python.pyimport('_cluster.early').run(this.names.join(' '), uploadedModules(), mountIfUploaded, ...counters));
      return hasSoughtData ? { ...record, problem: "an import has looked for the job's files" } : record;
    } finally {
      for (const stop of watches) stop();
      entropy.source = seededByte;
      clocks.stop();
    }
  }

  /**
   * Returns the interpreter. If the job rules its early imports out, that is a new one without them.
   * @param {Job} job
   */
  async finish(job) {
    await this.importEarly();
    if (this.record !== undefined && !fitsJob(this.record, job.files)) this.python = undefined;
    return this.python ?? this.startBare();
  }
}
