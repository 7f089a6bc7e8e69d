// @ts-check
// The job's locale. A page cannot change its engine's default, so every function that would use that is given the job's.

const LOCALE_LINE = /^locale (\S+)$/m;
const DEFAULT_LOCALE = 'en-US';
const MAX_CACHED_LOCALES = 100;

/** The same for all jobs of an executor, because it is part of their environment. */
let jobLocale = DEFAULT_LOCALE;

/**
 * Applies the locale that a file list names (`shared/src/spec/program.rs`). Must be called before any job code runs, and
 * after `installTimeZone`. It loads no locale data, which would slow down the start of programs that use none.
 * @param {string} fileList
 */
function installLocale(fileList) {
  jobLocale = LOCALE_LINE.exec(fileList)?.[1] ?? DEFAULT_LOCALE;
  /** @type {Record<string, any>} */
  const services = Intl;
  /** @type {Record<string, (locales: any) => string>} */
  const choosers = {};
  for (const name of Object.getOwnPropertyNames(Intl)) {
    if (services[name].supportedLocalesOf === undefined) continue;
    choosers[name] = localeChooser(services[name]);
    services[name] = services[name].prototype.constructor = withLocale(services[name], 0, choosers[name]);
  }

  /** @type {(owner: any, name: string, position: number, choose: (locales: any) => string) => void} */
  const localise = (owner, name, position, choose) => {
    owner[name] = withLocale(owner[name], position, choose);
  };
  for (const { prototype } of [Number, BigInt]) localise(prototype, 'toLocaleString', 0, choosers.NumberFormat);
  for (const name of ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString']) localise(Date.prototype, name, 0, choosers.DateTimeFormat);
  // Case mapping takes the first locale, even one that the engine has no data for.
  const { getCanonicalLocales } = Intl;
  for (const name of ['toLocaleLowerCase', 'toLocaleUpperCase']) localise(String.prototype, name, 0, (locales) => getCanonicalLocales(locales)[0] ?? jobLocale);
  localise(String.prototype, 'localeCompare', 1, choosers.Collator);
  const temporal = Reflect.get(globalThis, 'Temporal') ?? {};
  for (const name of Object.getOwnPropertyNames(temporal)) {
    if (temporal[name].prototype !== undefined) localise(temporal[name].prototype, 'toLocaleString', 0, choosers.DateTimeFormat);
  }
  speedUpComparisons();
  localiseDateText();
}

/**
 * Returns the function from the `locales` argument of a call to the one locale that `service` is to use. The engine
 * would fall back to its own for an argument that is missing, empty or unknown to it, such as `'default'`.
 * @param {{ supportedLocalesOf: (locales: any) => string[] }} service A constructor of `Intl`.
 * @returns {(locales: any) => string}
 */
function localeChooser(service) {
  const { DateTimeFormat } = Intl;
  const isKnown = () => {
    try {
      return DateTimeFormat.supportedLocalesOf(jobLocale).length > 0;
    } catch {
      // The server checks only the rough form of a tag.
      return false;
    }
  };
  const fallback = () => {
    // Another locale would silently give other results than on the devices that know this one.
    if (!isKnown()) {
      throw new RangeError(`this device does not know the locale ${jobLocale}; set --locale (locale) to one like en-US`);
    }
    // A service has no data for a language without rules of its own.
    return service.supportedLocalesOf(jobLocale)[0] ?? DEFAULT_LOCALE;
  };
  const choose = (/** @type {any} */ locales) => service.supportedLocalesOf(locales)[0] ?? fallback();
  /** @type {Map<string | undefined, string>} */
  const chosen = new Map();
  return (locales) => {
    if (locales !== undefined && typeof locales !== 'string') return choose(locales);
    if (chosen.size > MAX_CACHED_LOCALES) chosen.clear();
    if (!chosen.has(locales)) chosen.set(locales, choose(locales));
    return String(chosen.get(locales));
  };
}

/**
 * Wraps a function or constructor whose argument at `position` names locales.
 * @type {(native: Function, position: number, choose: (locales: any) => string) => any}
 */
function withLocale(native, position, choose) {
  const localised = (/** @type {any[]} */ given) => {
    given[position] = choose(given[position]);
    return given;
  };
  return new Proxy(native, {
    apply: (target, receiver, given) => Reflect.apply(target, receiver, localised(given)),
    construct: (target, given, as) => Reflect.construct(target, localised(given), as),
  });
}

/** Sorting calls `localeCompare` very often, and JavaScriptCore makes a collator for each call that names a locale. */
function speedUpComparisons() {
  const { Collator } = Intl;
  const general = String.prototype.localeCompare;
  /** @type {((a: string, b: string) => number) | undefined} */
  let compare;
  String.prototype.localeCompare = {
    /** @this {string} @param {string} other */
    localeCompare(other, locales = undefined, options = undefined) {
      if (typeof this !== 'string' || locales !== undefined || options !== undefined) return general.call(this, other, locales, options);
      compare ??= new Collator().compare;
      return compare(this, other);
    },
  }.localeCompare;
}

/** The text of a date ends with the name of its time zone, which engines give in their own language and form. */
function localiseDateText() {
  const Native = Date;
  const { DateTimeFormat } = Intl;
  /** @type {Intl.DateTimeFormat | undefined} */
  let format;
  for (const name of /** @type {const} */ (['toString', 'toTimeString'])) {
    Native.prototype[name] = new Proxy(Native.prototype[name], {
      apply(native, date) {
        const [text] = native.call(date).split(' (');
        if (text === 'Invalid Date') return text;
        format ??= new DateTimeFormat(undefined, { timeZoneName: 'long' });
        return `${text} (${format.formatToParts(date).find(({ type }) => type === 'timeZoneName')?.value})`;
      },
    });
  }
  globalThis.Date = Native.prototype.constructor = new Proxy(Native, { apply: () => String(new Native()) });
}
