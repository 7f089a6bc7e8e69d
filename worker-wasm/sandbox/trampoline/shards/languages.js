// Programs in other languages than JavaScript.
//
// The first of a job's files is what runs them. In it are eight digits, the length of a script; that script,
// which gives the runtime (`languages/README.md`); and bytes for it.
export const RUNTIME = ':runtime';
let runtime = null; // per executor
// `null` before it has started, and where it has ended with a shard.
export let foreign = null; // per job

import {
  AsyncFunctionCompiler, awaitable, indexOf, NativeSyntaxError, NativeTypeError, now, parse, postReport, round,
  sliceText, stringify, tellFrame, textOf, userAgent,
} from '../boundary/api.js';
import { bytesJson } from '../values/binary.js';
import { job } from '../values/job.js';
import { reportProgress } from '../values/live.js';
import { MAX_LINE } from '../values/log.js';
import { describe } from '../values/look.js';
import { lack } from '../values/misses.js';
import { excerpt } from '../values/text.js';
import { bytesIn, itemFiles, textIn } from '../values/values.js';
import { restoredBytes, resumedFrom, saveCheckpoint } from '../environment/checkpoints.js';
import { setReads } from '../environment/clock.js';
import { freshConsole } from '../environment/console.js';
import { seedForLoading } from '../environment/random.js';
import { keepRealm } from '../environment/realm-image.js';
import { derivedFiles, keepSnapshot, takeTurn } from './derived.js';
import { failed, fitting } from './outcomes.js';
import { repeatsBefore } from './packs.js';
import { asLiteral, prepare } from './shard.js';

// WebAssembly GC validates on iOS and iPadOS 18, but Python's use of it crashes the tab (WebKit fixed that for Safari 26).
// An iPad calls itself a Mac, and other iOS browsers give no `Version`, so all WebKit counts unless it is known to be newer.
function isOldWebKit(userAgent) {
  const version = Number(/ Version\/(\d+)/.exec(userAgent)?.[1] ?? 0);
  return userAgent.includes('AppleWebKit') && !userAgent.includes('Chrome/') && version < 26;
}

const hasUnsafeWasmGc = isOldWebKit(userAgent);

// Whether a runtime that threw this while it started would do so every time. A lack of memory may pass.
const isUnsupported = (error) => /^(Compile|Link|Syntax|Reference|Type)Error/.test(error) && !/out of memory|allocat/i.test(error);

async function startRuntime(shared, mayCache) {
  const pack = job.files[1];
  const begin = 8 + +textIn(pack, 0, 8);
  const start = new AsyncFunctionCompiler('pack,host', '"use strict";\n' + textIn(pack, 8, begin));
  const host = {
    console: freshConsole(),
    hold: tellFrame,
    timeZone: job.region.timeZone,
    hasUnsafeWasmGc,
    hidesTime: job.hidesTime,
    restartClock() {
      setReads(0);
    },
    itemFiles: () => itemFiles,
    bytesJson,
    lack,
    repeatsBefore,
    progress: reportProgress,
    checkpoint: saveCheckpoint,
    hasCheckpoint: () => resumedFrom !== null,
    restored: restoredBytes,
    cached: (name) => derivedFiles?.[name],
    keepRealm: () => keepRealm(job.filesByName),
  };
  const started = await awaitable(start(bytesIn(pack, begin), host));
  // Other keys will read what is derived, so nothing is kept once job code has run here.
  await started.preload?.(shared, mayCache ? takeTurn : undefined);
  runtime = started;
  if (mayCache) await awaitable(keepSnapshot(started));
}

export async function loadForeign(hasItems, isFirst) {
  const { code, args, seed, isSeededByItem } = job;
  const isRepeatable = job.hidesTime || (!hasItems && job.totalShards <= 1);
  const shared = { code, args, seed, isSeededByItem, hasItems, isRepeatable, files: job.filesByName, filesKey: job.fileList ?? '' };
  const isBroken = foreign === null;
  foreign = null;
  try {
    if (isBroken) await awaitable(startRuntime(shared, isFirst && job.reportsReady));
    seedForLoading();
    foreign = await runtime.load(shared);
    postReport('ready');
  } catch (thrown) {
    const error = excerpt(describe(thrown), MAX_LINE);
    // Without a runtime, no job code has run here that could have caused the error.
    if (isFirst && runtime === null && isUnsupported(error)) postReport('unsupported\t' + error);
    else postReport('ready\t-' + stringify(error));
  }
}

// What came of a shard, in the runtime's words, which job code can put into its mouth: JSON texts after a `!`, or
// after a `=`, a note and a line break.
function answered(answer) {
  if (answer[0] === '!') {
    const error = parse(sliceText(answer, 1));
    return failed(textOf(error[0]), textOf(error[1]), error.length > 2 && typeof error[2] === 'string' ? excerpt(error[2], MAX_LINE) : undefined);
  }
  const end = indexOf(answer, '\n');
  const note = sliceText(answer, 1, end);
  const text = sliceText(answer, end + 1);
  // No more than one value, which cannot look like a line of the reply.
  if (indexOf(text, '\n') >= 0 || indexOf(text, '\t') >= 0) throw new NativeSyntaxError('line breaks in a value');
  parse(text);
  return fitting(text, note === '' ? null : note);
}

export function runForeign(table, row, item) {
  prepare(table, row, undefined);
  const run = foreign;
  foreign = null;
  const answer = run(item, asLiteral(table[row + 1]), asLiteral(table[row + 2]), asLiteral(table[row + 3]));
  if (typeof answer !== 'string') throw new NativeTypeError('the program has broken what runs it');
  foreign = run;
  return answered(answer);
}

/** Whether the runtime asks for the executor to be replaced. One that is broken starts again by itself. */
export function isRuntimeSpent() {
  try {
    return foreign !== null && runtime.isSpent?.() === true;
  } catch {
    return true;
  }
}

/** The growth of a runtime's memory after which it is reported again. */
const MEMORY_STEP_BYTES = 16e6;
let reportedMemory = 0; // per executor

/** Tells the pool how large a runtime has grown, so that it can replace one that leaks. Precedes the replies. */
export function reportMemory() {
  try {
    if (foreign === null || runtime.memoryBytes === undefined) return;
    const bytes = +runtime.memoryBytes(now());
    if (!(bytes >= reportedMemory + MEMORY_STEP_BYTES && bytes < 2 ** 40)) return;
    reportedMemory = bytes;
    postReport('memory\t' + round(bytes / 1e6));
  } catch {
    // The runtime is broken, and the next shard starts it again.
  }
}
