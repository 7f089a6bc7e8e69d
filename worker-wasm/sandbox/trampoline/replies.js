// What the runtime is told: a line for each shard.

// The newest console lines that fit in `room`; an envelope has each of them twice.
function keptLines(room) {
  const oldest = linesWritten > MAX_LINES ? linesWritten - MAX_LINES : 0;
  let first = linesWritten;
  let text = '';
  while (first > oldest) {
    const place = (first - 1) % MAX_LINES;
    const line = stringify(decoded(linesBuffer, place * MAX_LINE, lineLengths[place]));
    room -= 2 * (utf8Bytes(line) + 1);
    if (room < 0) break;
    text = '\tl' + line + text;
    first -= 1;
  }
  return { __proto__: null, text, dropped: first, isCut: first > oldest };
}

// What most outcomes do not have: fields of a letter and a JSON text, each after a tab.
function details(result) {
  const { type, message, stack, note } = result;
  if (type === null && message === null && note === null && linesWritten === 0) return '';
  let room = job.budget - ENVELOPE_BYTES - utf8Bytes(result.value);
  if (result.status === RETURNED && delivery === 'b') room -= inlineBytes();
  let text = '';
  if (type !== null) text += '\tt' + stringify(type);
  if (message !== null) {
    const messageJson = quoted(message, MAX_TEXT, room / 2);
    room -= utf8Bytes(messageJson);
    text += '\tm' + messageJson;
  }
  if (stack !== null) {
    const stackJson = quoted(stack, MAX_TEXT, room / 2);
    room -= utf8Bytes(stackJson);
    text += '\ts' + stackJson;
  }
  if (note !== null) text += '\tn' + quoted(note, MAX_LINE, MAX_TEXT);
  const lines = keptLines(room);
  if (lines.isCut) text += '\tn"Console lines were dropped so that the result fits."';
  if (lines.dropped > 0) text += '\td' + lines.dropped;
  return text + lines.text;
}

// As in `runtime/pool/executor.rs`, whose deadlines allow for it.
const FLUSH_MS = 50;
const FLUSH_CHARS = 131072;

let port = null;
let replies = '';
let lastFlush = 0;

function flush() {
  if (replies !== '') post(port, replies);
  replies = '';
  lastFlush = now();
}

// One line a shard: JSON text holds neither tabs nor line breaks.
function reply(id, result, elapsedMs) {
  replies += id + '\t' + result.status + '\t' + round(elapsedMs * 1000) + '\t' + result.value
    + details(result) + takeBuffers() + '\n';
}
