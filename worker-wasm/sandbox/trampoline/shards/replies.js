// What the runtime is told: a line for each shard.

import { now, postReport, round, stringify } from '../boundary/api.js';
import { delivery, ENVELOPE_BYTES, inlineBytes, takeBuffers } from '../values/binary.js';
import { job } from '../values/job.js';
import { lineJson, linesWritten, MAX_LINE, oldestLine } from '../values/log.js';
import { takeMisses } from '../values/misses.js';
import { MAX_TEXT, utf8Bytes } from '../values/text.js';
import { quoted, RETURNED } from './outcomes.js';

// The newest console lines that fit in `room`; an envelope has each of them twice.
function keptLines(room) {
  const oldest = oldestLine();
  let first = linesWritten;
  let text = '';
  while (first > oldest) {
    const line = lineJson(first - 1);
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
  if (result.kind !== null) text += '\tk' + stringify(result.kind);
  if (note !== null) text += '\tn' + quoted(note, MAX_LINE, MAX_TEXT);
  const lines = keptLines(room);
  if (lines.isCut) text += '\tn"Console lines were dropped so that the result fits."';
  if (lines.dropped > 0) text += '\td' + lines.dropped;
  return text + lines.text;
}

// As in `runtime/pool/executor.rs`, whose deadlines allow for it.
export const FLUSH_MS = 50;
const FLUSH_CHARS = 131072;

let replies = ''; // per message
let lastFlush = 0; // per message

export const isFlushDue = (time) => time - lastFlush >= FLUSH_MS || replies.length > FLUSH_CHARS;

export function flush() {
  if (replies !== '') postReport(replies);
  replies = '';
  lastFlush = now();
}

// One line a shard: JSON text holds neither tabs nor line breaks.
export function reply(id, result, elapsedMs) {
  replies += id + '\t' + result.status + '\t' + round(elapsedMs * 1000) + '\t' + result.value
    + details(result) + takeMisses() + takeBuffers() + '\n';
}
