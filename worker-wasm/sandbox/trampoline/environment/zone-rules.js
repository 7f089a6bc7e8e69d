// @ts-check
// A time zone's offsets and names by instant. They are read from `Intl`, which is slow, and cached.

import { MAX_TIME_MS } from './date-range.js';

export const DAY_MS = 864e5;
const WEEK_MS = 7 * DAY_MS;
const WEEKDAYS_FROM_EPOCH = ['Thu', 'Fri', 'Sat', 'Sun', 'Mon', 'Tue', 'Wed'];
/** A zone is taken not to change and change back within this time. The shortest summer times have lasted a week. */
const STEADY_MS = 6 * DAY_MS;
const MAX_CACHED_PERIODS = 100_000;

export const NativeDateTimeFormat = Intl.DateTimeFormat;

/** @type {(time: number) => number} */
const withinDates = (time) => Math.max(-MAX_TIME_MS, Math.min(time, MAX_TIME_MS));

/**
 * Caches a property of a time zone, by reading it only at the ends of each period in which it does not change.
 * @template T
 * @param {(time: number) => T} read
 * @returns {(time: number) => T}
 */
function cachedByPeriod(read) {
  /** @type {Map<number, T>} */
  const atStarts = new Map();
  const atStartOf = (/** @type {number} */ period) => {
    if (!atStarts.has(period)) atStarts.set(period, read(withinDates(period * STEADY_MS)));
    return /** @type {T} */ (atStarts.get(period));
  };
  /** The value throughout each period; `null` if it changes there. @type {Map<number, T | null>} */
  const steadyValues = new Map();
  return (time) => {
    const period = Math.floor(time / STEADY_MS) | 0;
    let value = steadyValues.get(period);
    if (value === undefined) {
      if (steadyValues.size >= MAX_CACHED_PERIODS) {
        steadyValues.clear();
        atStarts.clear();
      }
      value = atStartOf(period) === atStartOf(period + 1) ? atStartOf(period) : null;
      steadyValues.set(period, value);
    }
    return value ?? read(withinDates(time));
  };
}

/**
 * Returns the function from an instant to the milliseconds by which local time is ahead of UTC. An unknown zone fails
 * only the programs that use local time.
 * @type {(timeZone: string) => (time: number) => number}
 */
export function zoneOffsets(timeZone) {
  /** @type {Intl.DateTimeFormat | undefined} */
  let clock;
  // The oldest browsers cannot format an offset, so this compares the times of the week, which no calendar affects.
  const offsetAt = cachedByPeriod((time) => {
    try {
      clock ??= new NativeDateTimeFormat('en-US', { timeZone, weekday: 'short', hour: 'numeric', minute: 'numeric', second: 'numeric', hourCycle: 'h23' });
    } catch {
      throw new RangeError(`this device does not know the time zone ${timeZone}; set --time-zone (timeZone) to one like Europe/Berlin`);
    }
    const utc = Math.floor(time / 1000) * 1000;
    const [weekday, hours, minutes, seconds] = clock.format(utc).split(/\W+/);
    const ahead = WEEKDAYS_FROM_EPOCH.indexOf(weekday) * DAY_MS + 1000 * (3600 * +hours + 60 * +minutes + +seconds) - (utc % WEEK_MS);
    return ahead - Math.round(ahead / WEEK_MS) * WEEK_MS;
  });
  return (time) => (Number.isNaN(time) ? NaN : offsetAt(time));
}

/**
 * Returns the function from an instant to the long name of the zone. `chooseLocale` is called at its first use.
 * @type {(timeZone: string | undefined, chooseLocale: () => string) => (time: number) => string}
 */
export function zoneNames(timeZone, chooseLocale) {
  /** @type {Intl.DateTimeFormat | undefined} */
  let format;
  return cachedByPeriod((time) => {
    format ??= new NativeDateTimeFormat(chooseLocale(), { timeZone, timeZoneName: 'long' });
    return `${format.formatToParts(time).find(({ type }) => type === 'timeZoneName')?.value}`;
  });
}
