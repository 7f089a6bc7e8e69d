// @ts-check
// The last lines that the running shard has printed.

import { Codes, stringify } from '../boundary/api.js';
import { copyMarked, decoded } from './text.js';

const MAX_LINES = 160;
export const MAX_LINE = 280;
// A ring of fixed size: a flood costs no memory, and no line holds on to a long text.
const lineCodes = new Codes(MAX_LINES * MAX_LINE);
const linesBuffer = lineCodes.buffer;
const lineLengths = new Codes(MAX_LINES);

export let linesWritten = 0; // per shard
/** Whether the lines are from loading, and so go to the next shard. */
let keepsLines = false; // per shard

export function beginLoadingLog() {
  linesWritten = 0;
  keepsLines = true;
}

export function beginShardLog() {
  if (!keepsLines) linesWritten = 0;
  keepsLines = false;
}

/** @param {string} text */
export function appendLine(text) {
  const place = linesWritten % MAX_LINES;
  lineLengths[place] = copyMarked(text, lineCodes, place * MAX_LINE, MAX_LINE);
  linesWritten += 1;
}

/** The number of the oldest line that is still kept. */
export const oldestLine = () => (linesWritten > MAX_LINES ? linesWritten - MAX_LINES : 0);

/** Returns a kept line as JSON. @param {number} number */
export function lineJson(number) {
  const place = number % MAX_LINES;
  return stringify(decoded(linesBuffer, place * MAX_LINE, lineLengths[place]));
}
