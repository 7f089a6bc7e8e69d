// @ts-check
// Local time in the job's time zone. A page cannot change its engine's zone, so `Date` is rebuilt on `Intl`.

const ZONE_LINE = /^zone (\S+)$/m;
const DAY_MS = 864e5;
const WEEK_MS = 7 * DAY_MS;
const WEEKDAYS_FROM_EPOCH = ['Thu', 'Fri', 'Sat', 'Sun', 'Mon', 'Tue', 'Wed'];
const MAX_TIME_MS = 864e13;
const MAX_CACHED_DAYS = 100_000;
const DATE_FIELDS = ['FullYear', 'Month', 'Date', 'Day', 'Hours', 'Minutes', 'Seconds', 'Milliseconds'];
// An ISO date is in UTC unless a time follows.
const ISO_DATE = /^(?:[+-]\d\d)?\d{4}(?:-\d\d){0,2}(T[\d:.]+)?$/i;
const NAMED_ZONE = /(?:^|[^a-z])(?:UTC?|GMT|Z|[ECMP][SD]T)(?![a-z])|:[\d.]+\s*(?:[ap]m\s*)?[+-]\d/i;

/** The same for all jobs of an executor, because it is part of their environment. @type {string | undefined} */
let jobTimeZone;

/**
 * Applies the zone that a file list names (`shared/src/spec/program.rs`). Must be called before any job code runs.
 * @param {string} fileList
 */
function installTimeZone(fileList) {
  const timeZone = (jobTimeZone = ZONE_LINE.exec(fileList)?.[1]);
  if (timeZone === undefined || timeZone === Intl.DateTimeFormat().resolvedOptions().timeZone) return;
  replaceDate(zoneOffsets(timeZone));

  /** @type {(given: any[]) => unknown[]} */
  const zoned = ([locales, options]) => [locales, { __proto__: options, timeZone: options?.timeZone ?? timeZone }];
  /** @type {ProxyHandler<any>} */
  const withZone = {
    apply: (native, self, given) => Reflect.apply(native, self, zoned(given)),
    construct: (native, given, as) => Reflect.construct(native, zoned(given), as),
  };
  Intl.DateTimeFormat = new Proxy(Intl.DateTimeFormat, withZone);
  for (const name of /** @type {const} */ (['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'])) {
    Date.prototype[name] = new Proxy(Date.prototype[name], withZone);
  }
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
 * An unknown zone fails only the programs that use local time.
 * @type {(timeZone: string, options: Intl.DateTimeFormatOptions) => (time: number) => string}
 */
function zoneFormat(timeZone, options) {
  const { DateTimeFormat } = Intl;
  /** @type {Intl.DateTimeFormat | undefined} */
  let format;
  return (time) => {
    try {
      format ??= new DateTimeFormat('en-US', { timeZone, ...options });
    } catch {
      throw new RangeError(`this device does not know the time zone ${timeZone}; set --time-zone (timeZone) to one like Europe/Berlin`);
    }
    return format.format(Math.max(-MAX_TIME_MS, Math.min(time, MAX_TIME_MS)));
  };
}

/**
 * Returns the function from an instant to the milliseconds by which local time is ahead of UTC.
 * The oldest browsers cannot format an offset, so this compares the times of the week, which no calendar affects.
 * @type {(timeZone: string) => (time: number) => number}
 */
function zoneOffsets(timeZone) {
  const clockAt = zoneFormat(timeZone, { weekday: 'short', hour: 'numeric', minute: 'numeric', second: 'numeric', hourCycle: 'h23' });
  const read = (/** @type {number} */ time) => {
    const utc = Math.floor(Math.max(-MAX_TIME_MS, Math.min(time, MAX_TIME_MS)) / 1000) * 1000;
    const [weekday, hours, minutes, seconds] = clockAt(utc).split(/\W+/);
    const ahead = WEEKDAYS_FROM_EPOCH.indexOf(weekday) * DAY_MS + 1000 * (3600 * +hours + 60 * +minutes + +seconds) - (utc % WEEK_MS);
    return ahead - Math.round(ahead / WEEK_MS) * WEEK_MS;
  };
  /** @type {Map<number, number>} */
  const byDay = new Map();
  const atStartOf = (/** @type {number} */ day) => {
    if (byDay.size > MAX_CACHED_DAYS) byDay.clear();
    if (!byDay.has(day)) byDay.set(day, read(day * DAY_MS));
    return Number(byDay.get(day));
  };
  return (time) => {
    if (Number.isNaN(time)) return NaN;
    const day = Math.floor(time / DAY_MS);
    const offset = atStartOf(day);
    return offset === atStartOf(day + 1) ? offset : read(time);
  };
}

/** @type {(offsetAt: (time: number) => number) => void} */
function replaceDate(offsetAt) {
  const Native = Date;
  /** @type {Record<string, (this: any, ...given: any[]) => any>} */
  const methods = /** @type {any} */ (Native.prototype);
  const { getTime, getTimezoneOffset, setTime } = methods;
  const nativeParse = Native.parse;
  /** A date whose UTC fields are the local ones. @type {(date: Date) => any} */
  const shifted = (date) => new Native(getTime.call(date) + offsetAt(getTime.call(date)));
  // A local time that is skipped or repeated has the offset from before the transition.
  const instantOf = (/** @type {number} */ local) => {
    const [before, after] = [offsetAt(local - DAY_MS), offsetAt(local + DAY_MS)];
    return local - (offsetAt(local - before) !== before && offsetAt(local - after) === after ? after : before);
  };

  for (const field of DATE_FIELDS) {
    const [get, set] = [methods[`getUTC${field}`], methods[`setUTC${field}`]];
    methods[`get${field}`] = function () { return get.call(shifted(this)); };
    if (field === 'Day') continue;
    methods[`set${field}`] = function (...given) { return setTime.call(this, instantOf(set.apply(shifted(this), given))); };
  }
  methods.getYear = function () { return this.getFullYear() - 1900; };
  methods.setYear = function (year) { return this.setFullYear(new Native(Native.UTC(year)).getUTCFullYear()); };
  methods.getTimezoneOffset = function () { return 0 - Math.trunc(offsetAt(getTime.call(this)) / 60_000); };

  /** @type {(from: number, to: number) => (this: Date) => string} */
  const words = (from, to) => function () {
    const time = getTime.call(this);
    if (Number.isNaN(time)) return 'Invalid Date';
    const [weekday, day, month, year, clock] = shifted(this).toUTCString().split(/,? /);
    const offset = new Native(Math.abs(offsetAt(time))).toISOString().slice(11, 16).replace(':', '');
    // `locale.js` adds the zone's name.
    const zone = `GMT${offsetAt(time) < 0 ? '-' : '+'}${offset}`;
    return [weekday, month, day, year, clock, zone].slice(from, to).join(' ');
  };
  Object.assign(methods, { toString: words(0, 6), toDateString: words(0, 4), toTimeString: words(4, 6) });

  const parseZoned = (Native.parse = (given) => {
    const text = `${given}`;
    const [time, iso] = [nativeParse(text), ISO_DATE.exec(text)];
    const bare = text.replace(/\(.*?(\)|$)/g, ' ');
    if (Number.isNaN(time) || (iso ? iso[1] === undefined : NAMED_ZONE.test(bare))) return time;
    // JavaScriptCore reads `2024-01-15 10:00` with its ISO parser, which accepts no suffix but `Z`. The device's own
    // reading is the last resort, because it is wrong for a time that the device's zone skips.
    const readings = [iso ? NaN : nativeParse(`${bare} UTC`), nativeParse(`${text}Z`)];
    return instantOf(readings.find(Number.isFinite) ?? time - 60_000 * getTimezoneOffset.call(new Native(time)));
  });
  globalThis.Date = Native.prototype.constructor = new Proxy(Native, {
    apply: () => String(new Native()),
    construct(native, given, as) {
      const [first] = given;
      if (given.length > 1) return Reflect.construct(native, [instantOf(Reflect.apply(Native.UTC, null, given))], as);
      const isObject = Object(first) === first && !(first instanceof Native);
      const isText = typeof first === 'string' || (isObject && typeof (first + 0) === 'string');
      return Reflect.construct(native, isText ? [parseZoned(first + '')] : given, as);
    },
  });
}
