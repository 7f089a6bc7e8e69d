// What a job's console keeps: the last lines, in the words that a console would have.

import { freeze, indexOf, now, round, textOf } from '../boundary/api.js';
import { printLine } from '../values/live.js';
import { MAX_LINE } from '../values/log.js';
import { looked } from '../values/look.js';

const shown = (value) =>
  (typeof value === 'string' || (typeof value === 'number' && value !== 0) ? textOf(value) : looked(value, MAX_LINE));

export function writeLine(level, values, first) {
  let text = '[' + level + ']';
  let next = first;
  const format = values[first];
  if (typeof format === 'string' && values.length > first + 1 && indexOf(format, '%') >= 0) {
    next += 1;
    text += ' ';
    // Values take the places of `%d` and its like.
    for (let i = 0; i < format.length && text.length <= MAX_LINE; i += 1) {
      const letter = format[i] === '%' && i + 1 < format.length ? format[i + 1] : ' ';
      if (indexOf('%sdifjoOc', letter) < 0 || (letter !== '%' && next >= values.length)) {
        text += format[i];
        continue;
      }
      i += 1;
      if (letter === '%') text += letter;
      else {
        if (letter !== 'c') text += shown(values[next]);
        next += 1;
      }
    }
  }
  for (; next < values.length && text.length <= MAX_LINE; next += 1) text += ' ' + shown(values[next]);
  printLine(text);
}

/** @type {(level: string) => (...values: unknown[]) => void} */
const writer = (level) => freeze(function () { writeLine(level, arguments, 0); });
export const [log, info, warn, error, debug, trace] = ['log', 'info', 'warn', 'error', 'debug', 'trace'].map(writer);
const ignored = freeze(function () {});
const assert = freeze(function (holds) {
  if (holds) return;
  if (arguments.length > 1) writeLine('error', arguments, 1);
  else writeLine('error', ['Assertion failed'], 0);
});

// What `count` and `time` of this shard know, by label.
let counts = null; // per shard
let starts = null; // per shard

export function resetConsole() {
  counts = starts = null;
}

const labelOf = (label) => (label === undefined ? 'default' : textOf(label));
const count = freeze(function (label) {
  const name = labelOf(label);
  counts ??= { __proto__: null };
  counts[name] = (counts[name] ?? 0) + 1;
  writeLine('log', [name + ': ' + counts[name]], 0);
});
const countReset = freeze(function (label) {
  if (counts !== null) counts[labelOf(label)] = 0;
});
const time = freeze(function (label) {
  starts ??= { __proto__: null };
  starts[labelOf(label)] = now();
});
const timer = (ends) => freeze(function (label) {
  const name = labelOf(label);
  const start = starts?.[name];
  if (start === undefined) return;
  const text = name + ': ' + round((now() - start) * 1000) / 1000 + ' ms';
  // With what else there is to say.
  arguments[0] = text;
  writeLine('log', arguments.length > 0 ? arguments : [text], 0);
  if (ends) starts[name] = undefined;
});
const [timeLog, timeEnd] = [timer(false), timer(true)];

export const freshConsole = () => ({
  log, info, warn, error, debug, trace, assert,
  dir: log, dirxml: log, table: log, group: log, groupCollapsed: log, groupEnd: ignored,
  count, countReset, time, timeEnd, timeLog,
  timeStamp: ignored, profile: ignored, profileEnd: ignored, clear: ignored,
});
