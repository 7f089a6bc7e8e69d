// One shard: what it sees, and starting it.

// What is the same for all shards that this executor runs.
let job = null;
let files = null;
let region = null;
// What a module exports, once it has run.
let main = null;
// Whether it runs as a whole and may have promises that nobody awaits.
let mayStray = false;

// One that job code can neither delete nor replace by accessors, so that it can be set in the fastest way.
const defineGlobal = (name, value) =>
  defineProperty(G, name, { __proto__: null, value, writable: true, configurable: false, enumerable: true });

// Whether the console has lines from loading, which go to the next shard.
let keepsLines = false;

async function load(message, hasItems) {
  const isFirst = job === null;
  if (!isFirst && message.keepsFiles) {
    define(message, 'files', job.files, true);
    define(message, 'hashes', job.hashes, true);
  } else {
    unpackFiles(message);
  }
  job = message;
  isForeign = job.files[0] === RUNTIME;
  files = filesOf(job.files, job.hashes, isForeign ? storedFileOf : fileOf);
  linesWritten = 0;
  keepsLines = true;
  if (isFirst) {
    const fileList = job.fileList ?? '';
    region = regionOf(fileList);
    // A job with a hidden clock shares its executor with no other.
    installRegion(region.timeZone, isForeign ? null : region.locale, job.hidesTime ? hideTime() : null);
    installMath(fileList);
  }
  if (isForeign) {
    await awaitable(loadForeign(hasItems, isFirst));
    return;
  }
  if (job.isProgram) {
    defineGlobal('item', undefined);
    defineGlobal('index', 0);
    defineGlobal('args', argsOfJob());
    defineGlobal('files', files);
    defineGlobal('job', withRestored({ progress: reportProgress, checkpoint: checkpointValue }));
    if (job.needsGpu === true) installGpu();
    installWeb(job.files);
  }
  // For the shell, which is not here.
  if (indexOf(job.code, '#!') === 0) job.code = '//' + sliceText(job.code, 2);
  mayStray = job.parentJobId === null && (indexOf(job.code, 'async') >= 0 || indexOf(job.code, 'Promise') >= 0);
  body = main = recompilePolicy = null;
  isModule = isExpression = false;
  await awaitable(job.reportsReady ? loadProgram() : compileJob());
  if (job.reportsReady) post(port, 'ready');
}

// A number of the table as a literal of the job would be: engines calculate several times as fast with
// integers, and what comes from a table of doubles is none to them.
const asLiteral = (number) => ((number | 0) === number ? number | 0 : number);

const seedRandom = (table, at) => {
  reads = 0;
  for (let i = 0; i < 4; i += 1) rng[i] = table[at + i];
};

// Sets what a shard sees. Throws where an earlier shard has locked a part of it.
function prepare(table, row, item) {
  if (!keepsLines) linesWritten = 0;
  keepsLines = false;
  counts = starts = null;
  seedRandom(table, row + 5);
  let isSet = setRandom(job.isSeeded ? seededRandom : nativeRandom);
  if (job.parentJobId === null) {
    isSet = deleteProperty(G, '__BRAIN__') && isSet;
  } else {
    const brain = freeze({
      parentJobId: job.parentJobId,
      shardId: asLiteral(table[row + 1]),
      totalShards: job.totalShards,
      units: asLiteral(table[row + 2]),
      totalUnits: job.totalUnits,
      offset: asLiteral(table[row + 3]),
      attempt: asLiteral(table[row + 4]),
      seed: job.seed,
    });
    isSet = define(G, '__BRAIN__', brain, true) && isSet;
  }
  if (!isSet) throw new NativeTypeError('__BRAIN__ or Math.random was locked by an earlier shard');
  if (job.isProgram && !isForeign) {
    G.item = item;
    G.index = asLiteral(table[row + 1]);
  }
}

// `await` calls nothing of job code's if the promise's constructor is the native one. The promise must be awaited at once.
// It gets a constructor of its own only if job code has replaced the inherited one, because V8 then leaves its fast path
// for all promises, and every `await` of the job takes twice as long.
function awaitable(promise) {
  const inherited = getOwnPropertyDescriptor(PromisePrototype, 'constructor');
  const isIntact = inherited !== undefined && hasOwn(inherited, 'value') && inherited.value === NativePromise;
  if (!isIntact) defineProperty(promise, 'constructor', { __proto__: null, value: NativePromise });
  return promise;
}

const argsOfJob = () => (job.isProgram ? parseValue : parse)(job.args);

// Calls the function that a job gave.
function call(given, table, row, item) {
  if (typeof given !== 'function') throw new NativeTypeError('the default export is no function');
  if (!job.isProgram) return given(argsOfJob(), freshConsole());
  const index = asLiteral(table[row + 1]);
  const context = {
    index,
    args: argsOfJob(),
    files,
    console: freshConsole(),
    units: asLiteral(table[row + 2]),
    offset: asLiteral(table[row + 3]),
    shard: index,
    seed: job.seed,
    attempt: asLiteral(table[row + 4]),
    totalShards: job.totalShards,
    totalUnits: job.totalUnits,
    progress: reportProgress,
    checkpoint: checkpointValue,
    restored: undefined,
  };
  G.args = context.args;
  return given(item, resumedFrom === null ? context : withRestored(context));
}

// Runs the module, which has not run here. What it draws by itself is the same everywhere.
async function openModule(table, row, item) {
  seedRandom([job.seed | 0, 1, 2, 3], 0);
  main = await awaitable(body());
  seedRandom(table, row + 5);
  return call(main, table, row, item);
}

async function callExpression(table, row, item) {
  const value = await awaitable(bodyForShard()(argsOfJob(), freshConsole()));
  return typeof value === 'function' ? call(value, table, row, item) : value;
}

const isThenable = (value) =>
  (typeof value === 'object' ? value !== null : typeof value === 'function') && 'then' in value;

// Whether what `start` gave is to be awaited. That takes a microtask, and many a shard takes no longer.
let isPending = true;

// Starts the shard of `row`; what it gives is job code's, and safe to await.
function start(table, row, json) {
  const item = json === null ? undefined : parseValue(json);
  prepare(table, row, item);
  if (isModule && main !== null) {
    const value = call(main, table, row, item);
    isPending = isThenable(value);
    return isPending ? awaitable((async () => value)()) : value;
  }
  isPending = true;
  if (isModule) return awaitable(openModule(table, row, item));
  if (isExpression) return awaitable(callExpression(table, row, item));
  return awaitable(bodyForShard()(argsOfJob(), freshConsole()));
}
