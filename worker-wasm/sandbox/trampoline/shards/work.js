// The loop: shards in the order of their messages, one after the other.

import {
  awaitable, clearNativeTimeout, clearTimers, indexOf, isRunning, now, postReport, setNativeTimeout, setRunning,
  sliceText,
} from '../boundary/api.js';
import { bufferCount } from '../values/binary.js';
import { stackOf } from '../values/errors.js';
import { job } from '../values/job.js';
import { setLiveRow } from '../values/live.js';
import { describe } from '../values/look.js';
import { setItemFiles } from '../values/values.js';
import { resumeFrom } from '../environment/checkpoints.js';
import { fatalError } from '../environment/failures.js';
import { finishWorkerTasks, workerTasks } from '../environment/web/worker-errors.js';
import { beginTurn } from './derived.js';
import { foreign, loadForeign, reportMemory, runForeign } from './languages.js';
import { load } from './load.js';
import { failed, returned, succeeded } from './outcomes.js';
import { varyRepeatedSeed } from './packs.js';
import { endProcess, prepareProcesses } from './processes.js';
import { program } from './program.js';
import { addWarnings, isSpent, supervised } from './recovery.js';
import { flush, FLUSH_MS, isFlushDue, reply } from './replies.js';
import { collectRows, isGenerator } from './rows.js';
import { isPending, start } from './shard.js';
import { straysTold } from './stray-errors.js';

// Columns of a row: id, shard, units, offset, attempt, and four words of generator state.
const COLUMNS = 9;
// A message is sized for 50 ms. After this time its rest goes back, with the messages that were queued behind it, so
// that other slots can share them.
const OVERRUN_MS = 200;
// A shard of this length is reported at once, because the next one may be slow.
const REPORTED_MS = 5;

let hasOverrun = false; // per message
let head = null; // per executor
let tail = null; // per executor

async function work() {
  setRunning(true);
  flush();
  while (head !== null) {
    const { load: newJob, count, table, items, files: named, checkpoint, isQueued } = head.message;
    head = head.next;
    if (head === null) tail = null;
    if (hasOverrun && isQueued) {
      postReport('overrun');
      continue;
    }
    if (newJob !== null) {
      await awaitable(load(newJob, newJob.hasItems ?? items !== null));
      prepareProcesses();
    }
    // Somebody only wants to know whether the code can run.
    if (count === 0 && !job.reportsReady) reply(0, program.error !== null ? failed(program.error, program.place, 'invalid') : succeeded('', null, null), 0);
    // For shards that wait: what is finished must not wait with them.
    const timer = count > 1 ? setNativeTimeout(flush, FLUSH_MS) : 0;
    setItemFiles(named);
    const policy = job.isForeign ? null : program.policy;
    let nextItem = 0;
    const began = now();
    for (let row = 0; row < count * COLUMNS; row += COLUMNS) {
      let item = null;
      if (items !== null) {
        const end = indexOf(items, '\n', nextItem);
        item = end < 0 ? sliceText(items, nextItem) : sliceText(items, nextItem, end);
        nextItem = end + 1;
      }
      const started = now();
      let result;
      setLiveRow(table[row]);
      varyRepeatedSeed(table, row);
      resumeFrom(checkpoint ?? null);
      try {
        if (job.isForeign && foreign === null) await awaitable(loadForeign(items !== null, false));
        if (job.isForeign) result = runForeign(table, row, item);
        else if (program.error !== null) result = failed(program.error, program.place, 'invalid');
        else {
          let value = start(table, row, item);
          if (isPending) value = (await supervised(value)).value;
          if (job.isProgram && isGenerator(value)) value = (await supervised(awaitable(collectRows(value)))).value;
          if (workerTasks > 0 || fatalError !== null) await supervised(awaitable(finishWorkerTasks()));
          result = returned(value);
        }
      } catch (thrown) {
        result = failed(describe(thrown), stackOf(thrown));
      }
      addWarnings(result, policy?.takeAdvice() ?? null);
      setLiveRow(-1);
      resumeFrom(null);
      clearTimers();
      const ended = now();
      policy?.record(ended - started);
      // What is thrown where nobody awaits it is told after this task.
      if (job.mayStray) await awaitable(straysTold());
      const hasBuffers = bufferCount > 0;
      reply(table[row], result, ended - started);
      if (isSpent(result.message) || !endProcess()) {
        // `isRunning` stays set, so that no later message starts a shard.
        postReport('spent');
        return flush();
      }
      if (hasBuffers || ended - started >= REPORTED_MS || isFlushDue(ended)) {
        reportMemory();
        flush();
      }
      hasOverrun = ended - began >= OVERRUN_MS;
      if (hasOverrun && row + COLUMNS < count * COLUMNS) {
        flush();
        postReport('overrun');
        break;
      }
    }
    if (timer !== 0) clearNativeTimeout(timer);
    reportMemory();
    flush();
  }
  setRunning(false);
}

export function receive(message) {
  if (beginTurn !== null && message.isTurn) return beginTurn(message);
  const entry = { __proto__: null, message, next: null };
  if (tail === null) head = entry;
  else tail.next = entry;
  tail = entry;
  if (!isRunning) work();
}
