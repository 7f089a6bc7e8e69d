// What came of a shard, as text.

import { charCodeAt, indexOf, isArray, isSecure, now, round, sliceText, stringify } from '../boundary/api.js';
import { deliverResult, delivery, excess, mostBytes } from '../values/binary.js';
import { job } from '../values/job.js';
import { describe, looked, MAX_PREVIEW } from '../values/look.js';
import { copyCodes, excerpt, isShortAscii, printed, utf8Bytes } from '../values/text.js';
import { changes, loss, MAX_DEPTH, NO_AWAIT, writeValue } from '../values/values.js';
import { missingFiles } from '../environment/web/job-files.js';

// A longer text is not even measured: that would take longer than many a run. Its size is told
// as if it were plain ASCII.
const HUGE_TEXT = 16777216;

// Whoever reads only that `subtle` is undefined looks for the fault in the job.
function whatLacks() {
  const isMissed = !isSecure && indexOf(job.code, 'subtle') >= 0;
  return isMissed ? ' (crypto.subtle is missing on this device: it opened its page over plain http, or its browser is old)' : missingFiles();
}

export const RETURNED = 0;
const THREW = 1;
const outcome = (status, value, type, message, stack, note, kind = null) =>
  ({ __proto__: null, status, value, type, message, stack, note, kind });
// Engines have no class for a stack overflow.
const failureKindOf = (message) => (indexOf(message, 'Maximum call stack size') >= 0 || indexOf(message, 'too much recursion') >= 0 ? 'recursion' : null);
// `kind` is a `FailureKind` of `shared/src/wire/failure_kind.rs`.
export const failed = (message, stack, kind = failureKindOf(message)) => outcome(THREW, '', null, message + whatLacks(), stack, null, kind);
export const succeeded = (value, type, note) => outcome(RETURNED, value, type, null, null, note);

function typeOf(value) {
  if (value === null) return 'null';
  return isArray(value) ? 'array' : typeof value;
}

// The type that a reader of the JSON text would name.
function typeOfJson(text) {
  switch (charCodeAt(text, 0)) {
    case 0x7b: return 'object';
    case 0x5b: return 'array';
    case 0x22: return 'string';
    case 0x6e: return 'null';
    case 0x74: case 0x66: return 'boolean';
    default: return 'number';
  }
}

function isTooDeep(text) {
  if (text.length <= 2 * MAX_DEPTH || charCodeAt(text, 0) === 0x22) return false;
  let depth = 0;
  let isInString = false;
  for (let i = 0; i < text.length; i += 1) {
    const code = charCodeAt(text, i);
    if (code === 0x22) {
      isInString = !isInString;
    } else if (isInString) {
      if (code === 0x5c) i += 1;
    } else if (code === 0x5b || code === 0x7b) {
      depth += 1;
      if (depth > MAX_DEPTH) return true;
    } else if (code === 0x5d || code === 0x7d) {
      depth -= 1;
    }
  }
  return false;
}

// As much of `text` as fits in `room` bytes, as JSON.
export function quoted(text, mostChars, room, copy) {
  for (let length = mostChars; length > 0; length >>= 1) {
    const json = stringify(typeof text === 'string' && text.length <= length && isShortAscii(text) ? text : excerpt(text, length, copy));
    if (json.length * 3 <= room || utf8Bytes(json) <= room) return json;
  }
  return '""';
}

// Measured only where it matters.
const isTooLong = (text) => text.length * 3 > mostBytes() && utf8Bytes(text) > mostBytes();

// Milliseconds by which the clock goes on: up to 100 in browsers that hide from being recognised.
let clockStep = 0; // per executor
const COARSE_STEP = 10;

// Whether a script may have divided by a time that was none. It takes a step to find out, and only once.
function hasCoarseClock() {
  if (clockStep === 0) {
    let from = now();
    const first = from;
    while (from === first) from = now();
    clockStep = from - first;
  }
  return clockStep >= COARSE_STEP;
}

// What there is to say of the value that was written last.
function noteOf(text) {
  const lost = loss === '' && indexOf(text, '[object Promise]') >= 0 ? 'result names a Promise' + NO_AWAIT : loss;
  let note = changes + (changes !== '' && lost !== '' ? '; ' : '') + lost;
  if ((indexOf(changes, 'NaN') >= 0 || indexOf(changes, 'Infinity') >= 0) && hasCoarseClock()) {
    note += '; the clock of this device has steps of ' + round(clockStep) + ' ms';
  }
  return note === '' ? null : note;
}

function nonSerializable(value, type, why) {
  const preview = type === 'object' ? looked(value, MAX_PREVIEW) : printed(value);
  return succeeded(
    '{"nonSerializable":true,"type":' + stringify(type) + ',"preview":' + quoted(preview, MAX_PREVIEW, job.budget / 2, copyCodes) + '}',
    type,
    'The return value is not serialisable: ' + why,
  );
}

function truncated(text, type, bytes) {
  return succeeded(
    '{"truncated":true,"type":' + stringify(type) + ',"totalSerializedBytes":' + bytes + ',"preview":'
      + quoted(text, MAX_PREVIEW, job.budget / 2, copyCodes) + '}',
    type,
    'The return value was too large: ' + excess(bytes),
  );
}

// What a program returned is as it is, or an error.
export function fitting(text, note) {
  if (isTooDeep(text)) return failed('TypeError: the result is nested more than ' + MAX_DEPTH + ' deep', '');
  const tooMuch = deliverResult(text);
  if (tooMuch !== null) return failed('ResultTooLarge: ' + tooMuch, '');
  return succeeded(delivery === 'j' ? 'null' : text, null, note);
}

export function returned(value) {
  if (value === undefined) return succeeded('', 'undefined', null);
  if (job.isProgram) {
    const text = writeValue(value);
    return fitting(text, noteOf(text));
  }
  const type = typeOf(value);
  if (type === 'string' && value.length > HUGE_TEXT) {
    return truncated(stringify(sliceText(value, 0, MAX_PREVIEW)), type, value.length + 2);
  }
  let text;
  try {
    text = writeValue(value);
  } catch (thrown) {
    return nonSerializable(value, type, describe(thrown));
  }
  if (typeof text !== 'string') return nonSerializable(value, type, 'a ' + type + ' has no JSON form.');
  if (isTooLong(text)) return truncated(text, type, utf8Bytes(text));
  if (isTooDeep(text)) return nonSerializable(value, type, 'it is nested more than ' + MAX_DEPTH + ' deep.');
  return succeeded(text, type === typeOfJson(text) ? null : type, noteOf(text));
}
