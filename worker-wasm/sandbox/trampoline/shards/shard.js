// One shard: what it sees, and starting it.

import { awaitable, define, deleteProperty, freeze, G, nativeRandom, NativeTypeError, parse } from '../boundary/api.js';
import { job } from '../values/job.js';
import { reportProgress } from '../values/live.js';
import { beginShardLog } from '../values/log.js';
import { parseValue } from '../values/values.js';
import { checkpointValue, resumedFrom, withRestored } from '../environment/checkpoints.js';
import { freshConsole, resetConsole } from '../environment/console.js';
import { seededRandom, seedRandom, setRandom } from '../environment/random.js';
import { checkParameters, JOB_PROTOTYPE, refuseAsValue, TO_PRIMITIVE } from './parameters.js';
import { bodyForShard, program, setMain } from './program.js';

// A number of the table as a literal of the job would be: engines calculate several times as fast with
// integers, and what comes from a table of doubles is none to them.
export const asLiteral = (number) => ((number | 0) === number ? number | 0 : number);

// Sets what a shard sees. Throws where an earlier shard has locked a part of it.
export function prepare(table, row, item) {
  beginShardLog();
  resetConsole();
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
  if (job.isProgram && !job.isForeign) {
    G.item = item;
    G.index = asLiteral(table[row + 1]);
  }
}

export const argsOfJob = () => (job.isProgram ? parseValue : parse)(job.args);

// Calls the function that a job gave.
function call(given, table, row, item) {
  if (typeof given !== 'function') throw new NativeTypeError('the default export is no function');
  if (!job.isProgram) {
    const args = argsOfJob();
    const console = freshConsole();
    checkParameters(given, args, console, args);
    return given(args, console);
  }
  const index = asLiteral(table[row + 1]);
  const context = {
    __proto__: JOB_PROTOTYPE,
    index,
    args: argsOfJob(),
    files: job.filesByName,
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
    [TO_PRIMITIVE]: refuseAsValue,
  };
  checkParameters(given, item, context, context.args);
  G.args = context.args;
  return given(item, resumedFrom === null ? context : withRestored(context));
}

// Runs the module, which has not run here. What it draws by itself is the same everywhere.
async function openModule(table, row, item) {
  seedRandom([job.seed | 0, 1, 2, 3], 0);
  setMain(await awaitable(program.body()));
  seedRandom(table, row + 5);
  return call(program.main, table, row, item);
}

async function callExpression(table, row, item) {
  const value = await awaitable(bodyForShard()(argsOfJob(), freshConsole()));
  return typeof value === 'function' ? call(value, table, row, item) : value;
}

const isThenable = (value) =>
  (typeof value === 'object' ? value !== null : typeof value === 'function') && 'then' in value;

// Whether what `start` gave is to be awaited. That takes a microtask, and many a shard takes no longer.
export let isPending = true; // per shard

// Starts the shard of `row`; what it gives is job code's, and safe to await.
export function start(table, row, json) {
  const item = json === null ? undefined : parseValue(json);
  prepare(table, row, item);
  if (program.main !== null) {
    const value = call(program.main, table, row, item);
    isPending = isThenable(value);
    return isPending ? awaitable((async () => value)()) : value;
  }
  isPending = true;
  if (program.form === 'module') return awaitable(openModule(table, row, item));
  if (program.form === 'expression') return awaitable(callExpression(table, row, item));
  return awaitable(bodyForShard()(argsOfJob(), freshConsole()));
}
