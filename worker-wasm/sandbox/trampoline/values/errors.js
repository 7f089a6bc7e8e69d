// Errors as their authors read them: of the job's own lines.

import { charCodeAt, indexOf, sliceText } from '../boundary/api.js';
import { JOB_FILE, LINES_BEFORE, sourceStack } from './source-positions.js';
import { MAX_TEXT } from './text.js';

const SELF_URL = 'data:text/javascript;base64,';
const isBase64 = (code) =>
  (code >= 0x61 && code <= 0x7a) || (code >= 0x41 && code <= 0x5a) || (code >= 0x2f && code <= 0x39)
  || code === 0x2b || code === 0x3d;

const isDigit = (code) => code >= 0x30 && code <= 0x39;

// `text` with each `mark`, and what follows it as long as `belongs` says so, put through `replace`.
function replaceAll(text, mark, belongs, replace) {
  let done = '';
  let rest = text;
  for (let at = indexOf(rest, mark); at >= 0 && done.length < MAX_TEXT; at = indexOf(rest, mark)) {
    const start = at + mark.length;
    let end = start;
    while (end < rest.length && belongs(charCodeAt(rest, end))) end += 1;
    done += sliceText(rest, 0, at) + replace(sliceText(rest, start, end));
    rest = sliceText(rest, end);
  }
  return done + rest;
}

// The stack with the job's own line numbers, and without the text of this script, which is its
// address.
export function stackOf(thrown) {
  try {
    const stack = typeof thrown === 'object' && thrown !== null ? thrown.stack : null;
    if (typeof stack !== 'string') return null;
    const named = replaceAll(stack, SELF_URL, isBase64, () => 'sandbox');
    return sourceStack(replaceAll(named, JOB_FILE + ':', isDigit, (line) => JOB_FILE + ':' + (line - LINES_BEFORE)));
  } catch {
    return null;
  }
}

// Where an error comes from, in brackets.
export function placeOf(thrown) {
  const stack = stackOf(thrown) ?? '';
  const at = indexOf(stack, JOB_FILE + ':');
  let end = at + JOB_FILE.length;
  while (isDigit(charCodeAt(stack, end)) || stack[end] === ':') end += 1;
  return at < 0 ? '' : ' (' + sliceText(stack, at, end) + ')';
}
