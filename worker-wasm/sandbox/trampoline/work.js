// The loop: shards in the order of their messages, one after the other.

// Columns of a row: id, shard, units, offset, attempt, and four words of generator state.
const COLUMNS = 9;
// A message is sized for 50 ms. After this time its rest goes back, with the messages that were queued behind it, so
// that other slots can share them.
const OVERRUN_MS = 200;
// A shard of this length is reported at once, because the next one may be slow.
const REPORTED_MS = 5;

let hasOverrun = false;
let head = null;
let tail = null;
let isRunning = false;

async function work() {
  isRunning = true;
  lastFlush = now();
  while (head !== null) {
    const { load: newJob, count, table, items, files: named, checkpoint, isQueued } = head.message;
    head = head.next;
    if (head === null) tail = null;
    if (hasOverrun && isQueued) {
      post(port, 'overrun');
      continue;
    }
    if (newJob !== null) await awaitable(load(newJob, newJob.hasItems ?? items !== null));
    // Somebody only wants to know whether the code can run.
    if (count === 0 && !job.reportsReady) reply(0, body === null ? failed(compileError, compilePlace) : succeeded('', null, null), 0);
    // For shards that wait: what is finished must not wait with them.
    const timer = count > 1 ? setNativeTimeout(flush, FLUSH_MS) : 0;
    itemFiles = filesOf(named);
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
        if (isForeign && foreign === null) await awaitable(loadForeign(items !== null, false));
        if (isForeign) result = runForeign(table, row, item);
        else if (body === null && main === null) result = failed(compileError, compilePlace);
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
      addWarnings(result, recompilePolicy?.takeAdvice() ?? null);
      setLiveRow(-1);
      resumeFrom(null);
      clearTimers();
      const ended = now();
      recompilePolicy?.record(ended - started);
      // What is thrown where nobody awaits it is told after this task.
      if (mayStray) await awaitable(straysTold());
      const hasBuffers = bufferCount > 0;
      reply(table[row], result, ended - started);
      if (isSpent(result.message)) {
        // `isRunning` stays set, so that no later message starts a shard.
        post(port, 'spent');
        return flush();
      }
      if (hasBuffers || ended - started >= REPORTED_MS || ended - lastFlush >= FLUSH_MS || replies.length > FLUSH_CHARS) {
        reportMemory();
        flush();
      }
      hasOverrun = ended - began >= OVERRUN_MS;
      if (hasOverrun && row + COLUMNS < count * COLUMNS) {
        flush();
        post(port, 'overrun');
        break;
      }
    }
    if (timer !== 0) clearNativeTimeout(timer);
    reportMemory();
    flush();
  }
  isRunning = false;
}

function receive(event) {
  if (eventData(event) === null) return answerPing();
  if (beginTurn !== null && eventData(event).isTurn) return beginTurn(eventData(event));
  const entry = { __proto__: null, message: eventData(event), next: null };
  if (tail === null) head = entry;
  else tail.next = entry;
  tail = entry;
  if (!isRunning) work();
}
