// @ts-check
// Local time in the job's time zone. A page cannot change its engine's zone, so on a device in another zone the methods
// of `Date` are rebuilt on `Intl`.

import { NativeDate, replaceMethods, timeOfDate } from './date-constructor.js';
import { CYCLE_MS, CYCLE_YEARS, cyclesBeyond, movedIntoRange, unclippedTime } from './date-range.js';
import { DAY_MS, NativeDateTimeFormat, zoneOffsets } from './zone-rules.js';
/** @import { LocalTime } from './date-constructor.js' */

// An ISO date is in UTC unless a time follows.
const ISO_DATE = /^(?:[+-]\d\d)?\d{4}(?:-\d\d){0,2}(T[\d:.]+)?$/i;
// The commonest local time, which every engine reads as UTC once it ends in `Z`.
const ISO_LOCAL_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d(?::\d\d(?:\.\d+)?)?$/;
const NAMED_ZONE = /(?:^|[^a-z])(?:UTC?|GMT|Z|[ECMP][SD]T)(?![a-z])|:[\d.]+\s*(?:[ap]m\s*)?[+-]\d/i;
const MAX_CACHED_FORMATS = 100;
const CALENDAR_FIELDS = ['FullYear', 'Month', 'Date'];
const TIME_FIELDS = ['Hours', 'Minutes', 'Seconds', 'Milliseconds'];
const DATE_FIELDS = [...CALENDAR_FIELDS, ...TIME_FIELDS];
/** The fields that need no calendar: the milliseconds of one unit, the number of units, and the value at the epoch. */
const CLOCK_FIELDS = { Day: [DAY_MS, 7, 4], Hours: [3600_000, 24, 0], Minutes: [60_000, 60, 0], Seconds: [1000, 60, 0], Milliseconds: [1, 1000, 0] };

/** @type {Intl.DateTimeFormatOptions} */
const DATE_PARTS = { year: 'numeric', month: 'numeric', day: 'numeric' };
/** @type {Intl.DateTimeFormatOptions} */
const TIME_PARTS = { hour: 'numeric', minute: 'numeric', second: 'numeric' };
/** The parts that each method shows if it is given no options. */
const DEFAULT_PARTS = { toLocaleString: { ...DATE_PARTS, ...TIME_PARTS }, toLocaleDateString: DATE_PARTS, toLocaleTimeString: TIME_PARTS };

/**
 * Must be called before any job code runs.
 * @param {string} timeZone
 * @param {string} deviceZone
 * @returns {LocalTime | null} `null` if the engine's own local time is the job's
 */
export function installTimeZone(timeZone, deviceZone) {
  if (timeZone === deviceZone) return null;
  /** @type {(options: any) => Intl.DateTimeFormatOptions} */
  const zoned = (options) => /** @type {{}} */ ({ __proto__: options, timeZone: options?.timeZone ?? timeZone });
  /** @type {ProxyHandler<any>} */
  const withZone = {
    apply: (native, self, [locales, options]) => Reflect.apply(native, self, [locales, zoned(options)]),
    construct: (native, [locales, options], as) => Reflect.construct(native, [locales, zoned(options)], as),
  };
  replaceTemporalZone(timeZone, withZone);
  if (canonicalZone(timeZone) === deviceZone) return null;

  Intl.DateTimeFormat = new Proxy(NativeDateTimeFormat, withZone);
  for (const [name, parts] of Object.entries(DEFAULT_PARTS)) replaceLocaleMethod(name, { ...parts, timeZone }, zoned);
  const offsetAt = zoneOffsets(timeZone);
  const localTime = localTimeOf(offsetAt);
  replaceMethods(NativeDate, { parse: (/** @type {unknown} */ text) => localTime.parse(`${text}`) });
  replaceLocalMethods(offsetAt, localTime.instantOf);
  return localTime;
}

/** Engines call some zones by other names than systems do, such as Asia/Calcutta for Asia/Kolkata. @param {string} timeZone */
function canonicalZone(timeZone) {
  try {
    return new NativeDateTimeFormat(undefined, { timeZone }).resolvedOptions().timeZone;
  } catch {
    return null;
  }
}

/** @type {(timeZone: string, withZone: ProxyHandler<any>) => void} */
function replaceTemporalZone(timeZone, withZone) {
  const { Now, Instant } = Reflect.get(globalThis, 'Temporal') ?? {};
  if (Now === undefined) return;
  Instant.prototype.toLocaleString = new Proxy(Instant.prototype.toLocaleString, withZone);
  Now.timeZoneId = () => timeZone;
  for (const name of ['zonedDateTimeISO', 'plainDateTimeISO', 'plainDateISO', 'plainTimeISO']) {
    const native = Now[name];
    Now[name] = (zone = timeZone) => native(zone);
  }
}

/**
 * Engines keep the formatter of a call without options, but build a new one for each call that names a zone, which
 * takes 40 times as long. So the replacement keeps those formatters itself.
 * @type {(name: string, defaults: Intl.DateTimeFormatOptions, zoned: (options: unknown) => Intl.DateTimeFormatOptions) => void}
 */
function replaceLocaleMethod(name, defaults, zoned) {
  const native = Reflect.get(NativeDate.prototype, name);
  /** @type {Map<string | undefined, (time: number) => string>} */
  const formats = new Map();
  replaceMethods(NativeDate.prototype, {
    [name](/** @type {unknown} */ locales, /** @type {unknown} */ options) {
      const time = timeOfDate(this);
      const isCached = options === undefined && (locales === undefined || typeof locales === 'string');
      if (!isCached || Number.isNaN(time)) return native.call(this, locales, zoned(options));
      let format = formats.get(locales);
      if (format === undefined) {
        if (formats.size >= MAX_CACHED_FORMATS) formats.clear();
        formats.set(locales, (format = new NativeDateTimeFormat(locales, defaults).format));
      }
      return format(time);
    },
  });
}

/** Engines ignore the parts of a date's text that are in parentheses. @param {string} text */
const withoutComments = (text) => text.replace(/\(.*?(\)|$)/g, ' ');

/** @type {(offsetAt: (time: number) => number) => LocalTime} */
function localTimeOf(offsetAt) {
  const { parse: nativeParse, UTC, prototype: { getTimezoneOffset } } = NativeDate;

  /** A local time that is skipped or repeated has the offset from before the transition. @param {number} local */
  function instantOf(local) {
    const before = offsetAt(local - DAY_MS);
    const after = offsetAt(local + DAY_MS);
    const isAfter = before !== after && offsetAt(local - before) !== before && offsetAt(local - after) === after;
    return local - (isAfter ? after : before);
  }

  /** @param {any} fields the arguments of `new Date` */
  function ofFields(fields) {
    const local = Reflect.apply(UTC, undefined, fields);
    return instantOf(Number.isNaN(local) ? unclippedTime(fields) : local);
  }

  /** Reads a text that names no zone, as if it were in UTC. @param {string} text */
  function parseLocal(text) {
    const time = nativeParse(text);
    if (Number.isNaN(time)) return time;
    let local = ISO_DATE.test(text) ? NaN : nativeParse(`${withoutComments(text)} UTC`);
    // JavaScriptCore reads `2024-01-15 10:00` with its ISO parser, which accepts no suffix but `Z`.
    if (Number.isNaN(local)) local = nativeParse(`${text}Z`);
    // The device's own reading is the last resort, because it is wrong for a time that the device's zone skips.
    if (Number.isNaN(local)) local = time - 60_000 * getTimezoneOffset.call(new NativeDate(time));
    return local;
  }

  /** @param {string} text */
  function parse(text) {
    if (ISO_LOCAL_TIME.test(text)) return instantOf(nativeParse(`${text}Z`));
    const iso = ISO_DATE.exec(text);
    const isAbsolute = iso === null ? NAMED_ZONE.test(withoutComments(text)) : iso[1] === undefined;
    if (isAbsolute) return nativeParse(text);
    const { moved, movedMs } = movedIntoRange(text);
    const time = instantOf(parseLocal(moved) + movedMs);
    return cyclesBeyond(time) === 0 ? time : NaN;
  }

  return { instantOf, ofFields, parse };
}

/** @type {(offsetAt: (time: number) => number, instantOf: (local: number) => number) => void} */
function replaceLocalMethods(offsetAt, instantOf) {
  /** @type {Record<string, (this: any, ...given: any[]) => any>} */
  const methods = /** @type {any} */ (NativeDate.prototype);
  const { getUTCFullYear, setTime, toUTCString } = methods;
  const utcGetters = DATE_FIELDS.map((field) => methods[`getUTC${field}`]);

  let shiftedTime = NaN;
  let shifted = new NativeDate(NaN);
  let shiftedCycles = 0;
  /**
   * Returns a date whose UTC fields are the local ones at `time`, except for the year. Programs often read several
   * fields in a row.
   * @param {number} time
   */
  const shiftedAt = (time) => {
    if (time !== shiftedTime) {
      const local = time + offsetAt(time);
      shiftedCycles = cyclesBeyond(local);
      shifted = new NativeDate(local - shiftedCycles * CYCLE_MS);
      shiftedTime = time;
    }
    return shifted;
  };
  const yearAt = (/** @type {number} */ time) => getUTCFullYear.call(shiftedAt(time)) + shiftedCycles * CYCLE_YEARS;

  /**
   * Returns the local time after a setter, if the one before or after it is outside the range of dates.
   * @type {(time: number, field: string, given: any[]) => number}
   */
  const changedBeyondRange = (time, field, given) => {
    const isReset = Number.isNaN(time) && field === 'FullYear';
    const fields = isReset ? [1970, 0, 1, 0, 0, 0, 0] : [yearAt(time), ...utcGetters.slice(1).map((get) => get.call(shiftedAt(time)))];
    const group = CALENDAR_FIELDS.includes(field) ? CALENDAR_FIELDS : TIME_FIELDS;
    const values = [given[0], ...given.slice(1, group.length - group.indexOf(field))];
    fields.splice(DATE_FIELDS.indexOf(field), values.length, ...values);
    // The years are counted as months, because `Date.UTC` would read the year 50 as 1950.
    const [year, month, ...rest] = fields.map(Math.trunc);
    return unclippedTime([1970, 12 * (year - 1970) + month, ...rest]);
  };

  for (const [field, [unitMs, units, atEpoch]] of Object.entries(CLOCK_FIELDS)) {
    replaceMethods(methods, {
      [`get${field}`]() {
        const time = timeOfDate(this);
        const count = Math.floor((time + offsetAt(time)) / unitMs) + atEpoch;
        return count - units * Math.floor(count / units);
      },
    });
  }
  replaceMethods(methods, { getFullYear() { return yearAt(timeOfDate(this)); } });
  for (const field of ['Month', 'Date']) {
    const get = methods[`getUTC${field}`];
    replaceMethods(methods, { [`get${field}`]() { return get.call(shiftedAt(timeOfDate(this))); } });
  }
  for (const field of DATE_FIELDS) {
    const set = methods[`setUTC${field}`];
    replaceMethods(methods, {
      [`set${field}`](/** @type {unknown[]} */ ...given) {
        const time = timeOfDate(this);
        const local = time + offsetAt(time);
        const changed = cyclesBeyond(local) === 0 ? set.apply(new NativeDate(local), given) : NaN;
        return setTime.call(this, instantOf(Number.isNaN(changed) ? changedBeyondRange(time, field, given) : changed));
      },
    });
  }

  /** The date as in `Thu Jan 01 1970`, and the time as in `01:00:00 GMT+0100`. `locale.js` adds the zone's name. */
  const textsAt = (/** @type {number} */ time) => {
    // As in `Thu, 01 Jan 1970 00:00:00 GMT`, where the year may be longer.
    const utc = toUTCString.call(shiftedAt(time));
    const year = shiftedCycles === 0 ? utc.slice(12, -13) : yearAt(time);
    const offset = offsetAt(time);
    const minutes = Math.floor(Math.abs(offset) / 60_000);
    const digits = `${100 * Math.floor(minutes / 60) + (minutes % 60)}`.padStart(4, '0');
    return {
      date: `${utc.slice(0, 3)} ${utc.slice(8, 12)}${utc.slice(5, 8)}${year}`,
      time: `${utc.slice(-12)}${offset < 0 ? '-' : '+'}${digits}`,
    };
  };
  /** @type {(date: unknown, join: (texts: { date: string, time: string }) => string) => string} */
  const textOfDate = (date, join) => {
    const time = timeOfDate(date);
    return Number.isNaN(time) ? 'Invalid Date' : join(textsAt(time));
  };

  const { setFullYear } = methods;
  replaceMethods(methods, {
    getYear() { return yearAt(timeOfDate(this)) - 1900; },
    setYear(/** @type {number} */ given) {
      const year = Math.trunc(given);
      return setFullYear.call(this, year >= 0 && year <= 99 ? 1900 + year : year);
    },
    getTimezoneOffset() { return 0 - Math.trunc(offsetAt(timeOfDate(this)) / 60_000); },
    toString() { return textOfDate(this, ({ date, time }) => `${date} ${time}`); },
    toDateString() { return textOfDate(this, ({ date }) => date); },
    toTimeString() { return textOfDate(this, ({ time }) => time); },
  });
}
