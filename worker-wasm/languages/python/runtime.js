// @ts-check
// The Python runtime that the trampoline calls: several jobs, one after another, in one interpreter.

/**
 * @typedef {object} Host
 * @property {{ log: (line: string) => void, warn: (line: string) => void }} console
 * @property {() => void} restartClock
 * @property {string} [timeZone]
 * @property {() => JobFiles} itemFiles
 * @property {(bytes: Uint8Array) => string} bytesJson
 * @property {(kind: string, name?: string) => void} lack
 * @property {boolean} [hidesTime]
 * @property {(fileName: string) => StoredFile | undefined} cached
 * @property {(fraction: number) => void} progress
 * @property {(encode: () => Uint8Array) => void} checkpoint
 * @property {() => Uint8Array | undefined} restored
 * @property {() => () => boolean} keepRealm
 */
/**
 * @typedef {object} Job
 * @property {string} code
 * @property {string} args JSON text; empty if the server only wants the program loaded
 * @property {number} seed
 * @property {boolean} hasItems
 * @property {boolean} [isRepeatable] all random numbers must follow from the seed
 * @property {JobFiles} files
 * @property {unknown} filesKey
 */
/** @typedef {(item: string | null, index: number, units: number, offset: number) => string} Run */
/** @typedef {{ key: unknown, parkedAt: string }} FileSet */
/**
 * `doubt` and the first `misses` stay for all later shards, because the program may have kept a default value in a variable.
 * `pending` are the other misses of its top level, which the next shard reports.
 * @typedef {{ code: string, hasItems: boolean, fileSet: FileSet, program: any, doubt?: string, misses: Map<string, Miss>, pending: Miss[] }} LoadedProgram
 */

const KEPT_PROGRAMS = 8;
const KEPT_MISSES = 128;
const KEPT_FILE_BYTES = 128 << 20;
const PARKED = '/.parked';
/** With scikit-learn, adding up the sizes of all files takes longer than a short call. */
const FILE_COUNT_INTERVAL_MS = 100;

/**
 * @param {Host} host
 * @param {() => any} encode a Python function that returns `bytes`, or `None` if it has failed
 * @returns {string | undefined} the reason why the host rejects the checkpoint
 */
function saveCheckpoint(host, encode) {
  try {
    host.checkpoint(() => {
      const bytes = encode();
      if (bytes === undefined) throw new TypeError('the checkpoint cannot be encoded');
      try {
        return bytes.toJs();
      } finally {
        bytes.destroy();
      }
    });
    return undefined;
  } catch (error) {
    if (error instanceof TypeError) return error.message;
    throw error;
  }
}

/** As in `adapter.py`. It is for an interpreter that is too full to describe its own `MemoryError`. */
const OUT_OF_MEMORY = 'the device has no more memory for this: keep less at a time, or give each run less to do';

/** Names the cause if a `MemoryError` has ended the interpreter. The pool then tries the shard with more memory. */
const withCause = (/** @type {any} */ error) =>
  (error?.type === 'MemoryError' ? Object.assign(new Error(OUT_OF_MEMORY), { name: 'MemoryError' }) : error);

class Interpreter {
  /** @type {LoadedProgram[]} Most recently used first. */
  programs = [];
  /** @type {FileSet | undefined} The one at `/data`. */
  mounted;
  fileSetCount = 0;
  /** @type {string[]} The paths of its files outside `/data`. */
  placed = [];
  /** @type {Map<string, string>} The hashes of the running item's files, by path. */
  itemPaths = new Map();
  fileBytes = 0;
  filesCountedAt = -Infinity;

  /**
   * @param {Pyodide} python
   * @param {Wheels} wheels
   * @param {Host} host
   */
  constructor(python, wheels, host) {
    this.python = python;
    this.wheels = wheels;
    const jobs = python.pyimport('_cluster.jobs').Interpreter({
      log: (/** @type {string} */ line) => host.console.log(line),
      warn: (/** @type {string} */ line) => host.console.warn(line),
      restart_clock: () => host.restartClock(),
      bytes_json: (/** @type {any} */ memory) => {
        const buffer = memory.getBuffer('u8');
        try {
          this.writtenFiles.noteReturned(buffer.data);
          return host.bytesJson(buffer.data);
        } finally {
          buffer.release();
        }
      },
      progress: (/** @type {number} */ fraction) => host.progress(fraction),
      checkpoint: (/** @type {() => any} */ encode) => saveCheckpoint(host, encode),
      restored: () => host.restored(),
      item_bytes: (/** @type {string} */ hash) => host.itemFiles()[hash].bytes(),
      item_path: (/** @type {string} */ hash, /** @type {string} */ name) => {
        const file = host.itemFiles()[hash];
        if (file === undefined) return undefined;
        const path = this.itemPath(hash, name);
        addLazyFile(python, python.FS.root, path, file.size, () => file.bytes());
        return path;
      },
    });
    // Each attribute access would create a proxy.
    this.select = jobs.select.copy();
    this.start = jobs.start.copy();
    this.runShard = jobs.run.copy();
    this.forgetData = python.pyimport('_cluster.imports').forget_data.copy();
    python.FS.mkdir(PARKED);
    this.writtenFiles = new WrittenFiles(python);
    this.verdict = new Verdict(python, host);
  }

  /**
   * Named files share a directory where they can, so that an index stays beside its data.
   * @type {(hash: string, name: string) => string}
   */
  itemPath(hash, name) {
    const parts = name.split(/[/\\\0]/).filter((part) => !['', '.', '..'].includes(part));
    let path = parts.length === 0 ? `/items/${hash}` : `/items/named/${parts.join('/')}`;
    const isInTheWay = (/** @type {[string, string]} */ [other, of]) =>
      (other === path ? of !== hash : other.startsWith(`${path}/`) || path.startsWith(`${other}/`));
    if (parts.length > 0 && [...this.itemPaths].some(isInTheWay)) path = `/items/${hash}.d/${parts.at(-1)}`;
    this.itemPaths.set(path, hash);
    return path;
  }

  /** @param {Job} job */
  load(job) {
    const { code, hasItems, args, seed } = job;
    this.python.compiler.select(code);
    const fileSet = this.mount(job);
    this.verdict.select(job.files);
    let loaded = this.programs.find((it) => it.fileSet === fileSet && it.hasItems === hasItems && it.code === code);
    this.programs = this.programs.filter((it) => it !== loaded);
    // A program that has lacked more than it keeps starts afresh, so that this job's record is whole.
    if (loaded === undefined || loaded.misses.size >= KEPT_MISSES || !this.select(loaded.program, args, seed)) {
      loaded?.program.destroy();
      this.evict();
      const [program, pending] = this.verdict.watched(() => this.start(code, hasItems, args, seed));
      loaded = { code, hasItems, fileSet, program, doubt: this.verdict.take(), misses: new Map(), pending };
    }
    this.programs.unshift(loaded);
    return loaded.program;
  }

  /**
   * Puts the job's files at `/data`. The previous directory is parked whole, since its programs may have written to it.
   * @param {Job} job
   * @returns {FileSet}
   */
  mount({ files, filesKey }) {
    if (this.mounted !== undefined && this.mounted.key === filesKey) return this.mounted;
    const { python } = this;
    let fileSet = this.programs.find((it) => it.fileSet.key === filesKey)?.fileSet;
    if (this.mounted !== undefined) {
      directoryAt(python, '/data');
      python.FS.rename('/data', this.mounted.parkedAt);
    }
    this.mounted = undefined;
    for (const path of this.placed.splice(0)) removeTree(python, path);
    if (fileSet === undefined) {
      fileSet = { key: filesKey, parkedAt: `${PARKED}/${(this.fileSetCount += 1)}` };
      this.wheels.open(files);
      if (this.wheels.mount(python)) python.pyimport('_cluster.imports').refresh();
      const data = directoryAt(python, '/data');
      for (const [name, file] of Object.entries(files)) {
        if (!name.startsWith(':') && (name !== PATHS_FILE || files[COMMAND_FILE])) addLazyFile(python, data, name, file.size, () => file.bytes());
      }
    } else {
      python.FS.rename(fileSet.parkedAt, '/data');
    }
    if (!files[CLIENT_FILE] && !files[COMMAND_FILE]) this.placed = placeFiles(python, files);
    this.forgetData();
    return (this.mounted = fileSet);
  }

  /** Makes room for one more program. */
  evict() {
    const parked = directoryAt(this.python, PARKED);
    while (this.programs.length >= KEPT_PROGRAMS || bytesBelow(parked) > KEPT_FILE_BYTES) {
      const oldest = this.programs.pop();
      if (oldest === undefined) return;
      oldest.program.destroy();
      if (!this.programs.some((it) => it.fileSet === oldest.fileSet)) removeTree(this.python, oldest.fileSet.parkedAt);
    }
  }

  /** Follows a rollback to the time before the first job. */
  forgetJobs() {
    this.programs = [];
    this.mounted = undefined;
    this.writtenFiles.clear();
  }

  /** @type {Run} */
  run(item, index, units, offset) {
    this.writtenFiles.clear();
    const { verdict, programs: [loaded] } = this;
    // Only `undefined` becomes `None`.
    const [reply, misses] = verdict.watched(() => this.runShard(item ?? undefined, index, units, offset, Math.floor(Math.random() * 2 ** 53)));
    const all = [...loaded.misses.values(), ...loaded.pending.splice(0), ...misses];
    verdict.record(all, FUNCTION_DIRECTORY);
    for (const miss of all.slice(loaded.misses.size)) if (loaded.misses.size < KEPT_MISSES) loaded.misses.set(miss.join(), miss);
    const [doubt, lost] = [verdict.take(), verdict.isActive && reply[0] === '=' ? this.writtenFiles.lost(reply) : []];
    const answer = verdict.judged(reply, (loaded.doubt ??= doubt), lost);
    if (this.itemPaths.size > 0) removeTree(this.python, '/items');
    this.itemPaths.clear();
    return answer;
  }

  /** @param {number} nowMs */
  countFileBytes(nowMs) {
    if (nowMs >= this.filesCountedAt + FILE_COUNT_INTERVAL_MS) {
      this.fileBytes = bytesBelow(this.python.FS.root);
      this.filesCountedAt = nowMs;
    }
    return this.fileBytes;
  }
}

/**
 * @param {Boot} boot
 * @param {string} variant what else the interpreter's state depends on in this browser
 * @param {Host} host
 */
function createRuntime(boot, variant, host) {
  const entropy = new Entropy();
  /** @type {Launch | undefined} One that `preload` has begun. */
  let launch;
  /** @type {Interpreter | undefined} Absent at first, and after a fatal error, such as an overflow of the native stack. */
  let current;
  /** @type {Command | undefined} The loaded job, if it has command lines. */
  let command;
  /** @type {TaskLimit | undefined} */
  let taskLimit;

  /** @param {Job} job */
  async function start(job) {
    const begun = launch ?? new Launch(boot, entropy, host, job);
    launch = undefined;
    const interpreter = new Interpreter(await begun.finish(job), begun.wheels, host);
    taskLimit = TaskLimit.of(interpreter, job.code);
    return interpreter;
  }

  /** @type {(interpreter: Interpreter, job: Job) => void} */
  function loadProgram(interpreter, job) {
    // A generator that the top level creates without a seed must differ between executors, or each of them would repeat
    // the others' samples. So `os.urandom` is not seeded during loading, unless the job must be repeatable.
    const drawn = entropy.drawn;
    entropy.source = job.isRepeatable ? seededByte : unseededByte;
    try {
      const program = interpreter.load(job);
      if (job.isRepeatable && entropy.drawn > drawn) program.follow_seed();
    } finally {
      entropy.source = seededByte;
    }
  }

  return {
    /**
     * @param {Job} job
     * @param {TakeTurn} [takeTurn] absent if job code has run here
     */
    preload(job, takeTurn) {
      launch = new Launch(boot, entropy, host, job);
      return launch.begin(variant, host, job, takeTurn);
    },

    /** @param {(part: Uint8Array) => void} write */
    snapshot: async (write) => (await launch?.importEarly(write)) ?? false,

    /**
     * @param {Job} job
     * @returns {Promise<Run>}
     */
    async load(job) {
      if (current !== undefined && command?.close() === false) current = undefined;
      command = undefined;
      const interpreter = current ?? (await start(job));
      current = undefined;
      try {
        loadProgram(interpreter, job);
        const isCommand = job.files[COMMAND_FILE] !== undefined && job.args !== '' && interpreter.programs[0].program.failure === undefined;
        if (isCommand) command = new Command(interpreter, entropy, host, job.files);
      } catch (error) {
        return () => {
          throw withCause(error);
        };
      }
      current = interpreter;
      if (job.args === '') return () => '=\nnull';
      let isLoaded = true;
      return (item, index, units, offset) => {
        current = undefined;
        try {
          if (!isLoaded) {
            loadProgram(interpreter, job);
            host.restartClock();
          }
          const answer = command?.run(item ?? '') ?? interpreter.run(item, index, units, offset);
          isLoaded = taskLimit?.count() !== true;
          // A program keeps its globals, and so may have left no room for the next one. A command is rolled back.
          if (command !== undefined || !answer.startsWith('["MemoryError', 1)) current = interpreter;
          return answer;
        } catch (error) {
          throw withCause(error);
        }
      };
    },

    isSpent: () => command?.isSpent === true || taskLimit?.isSpent === true,

    memoryBytes(nowMs = Infinity) {
      if (current === undefined) return 0;
      const { python, wheels } = current;
      // A command's files are the same after each item, and counting them again would cost each item time.
      const extra = command?.memoryBytes ?? current.countFileBytes(nowMs) + (taskLimit?.image?.memory.bytes ?? 0);
      return python._module.HEAPU8.length + wheels.memoryBytes + extra;
    },
  };
}
