// @ts-check
// Local times at the ends of the range of dates. The local time of a valid date, such as `new Date(8.64e15)`, can lie
// outside that range, where the engine's calendar fails. The calendar repeats after 400 years, weekdays included, so
// such a time is moved by one cycle.

import { NativeDate } from './date-constructor.js';

export const MAX_TIME_MS = 864e13;
export const CYCLE_YEARS = 400;
export const CYCLE_MS = 146_097 * 864e5;
/** The first and the last year of the range, but not as digits of a fraction. Only ISO text has negative years. */
const OUTERMOST_YEAR = /^-271821|(^|[^.\d])275760(?!\d)/;

const { UTC: timeOfUtcFields } = NativeDate;

/** Returns 1 for a time after the range, -1 for one before it, and otherwise 0. @param {number} time */
export const cyclesBeyond = (time) => (Math.abs(time) > MAX_TIME_MS ? Math.sign(time) : 0);

/**
 * Like `Date.UTC`, for a time that may be up to one cycle outside the range.
 * @param {any[]} fields at least the year and the month
 */
export function unclippedTime([year, month, ...rest]) {
  for (const cycles of [1, -1]) {
    const time = timeOfUtcFields(year, Math.trunc(month) - 12 * CYCLE_YEARS * cycles, ...rest);
    if (!Number.isNaN(time)) return time + cycles * CYCLE_MS;
  }
  return NaN;
}

/**
 * Moves the text of a date in the first or the last year one cycle inwards.
 * @param {string} text
 * @returns {{ moved: string, movedMs: number }} `movedMs` is to be added to the time of `moved`
 */
export function movedIntoRange(text) {
  const found = OUTERMOST_YEAR.exec(text);
  if (found === null) return { moved: text, movedMs: 0 };
  if (found[1] === undefined) return { moved: text.replace(OUTERMOST_YEAR, '-271421'), movedMs: -CYCLE_MS };
  return { moved: text.replace(OUTERMOST_YEAR, `${found[1]}275360`), movedMs: CYCLE_MS };
}
