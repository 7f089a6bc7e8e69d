// @ts-check
// The job's locale. A page cannot change its engine's default, so on a device with another locale every function that
// would use that is given the job's.

import { NativeDate, replaceMethods, timeOfDate } from './date-constructor.js';
import { NativeDateTimeFormat, zoneNames } from './zone-rules.js';

export const DEFAULT_LOCALE = 'en-US';
const MAX_CACHED_LOCALES = 100;

/** @typedef {Record<string, (locales: any) => string>} Choosers The `localeChooser` of each constructor of `Intl`. */

/**
 * Needed on every device, because `resolvedOptions` names the engine's default locale differently from the same one as
 * an argument. Must be called before any job code runs, and after `installTimeZone`.
 * @param {string} jobLocale
 * @returns {Choosers}
 */
export function localiseServices(jobLocale) {
  /** @type {Record<string, any>} */
  const services = Intl;
  /** @type {Choosers} */
  const choosers = {};
  for (const name of Object.getOwnPropertyNames(Intl)) {
    if (services[name].supportedLocalesOf === undefined) continue;
    choosers[name] = localeChooser(services[name], jobLocale);
    services[name] = services[name].prototype.constructor = localisedService(services[name], choosers[name]);
  }
  return choosers;
}

/**
 * Replaces the methods that format and compare, on a device with another locale than the job's.
 * @param {Choosers} choosers
 */
export function localiseMethods(choosers) {
  for (const { prototype } of [Number, BigInt]) localiseMethod(prototype, 'toLocaleString', choosers.NumberFormat);
  for (const name of ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString']) localiseMethod(NativeDate.prototype, name, choosers.DateTimeFormat);
  const temporal = Reflect.get(globalThis, 'Temporal') ?? {};
  for (const name of Object.getOwnPropertyNames(temporal)) {
    if (temporal[name].prototype !== undefined) localiseMethod(temporal[name].prototype, 'toLocaleString', choosers.DateTimeFormat);
  }
  localiseComparison(choosers.Collator);
}

/**
 * Case mapping takes the first locale, even one that the engine has no data for. V8 alone ignores invalid further ones,
 * and without an argument it ignores the rules of its own language. So this is needed on every device.
 * @param {string} jobLocale
 */
export function localiseCaseMapping(jobLocale) {
  const { getCanonicalLocales } = Intl;
  const firstLocale = (/** @type {any} */ locales) => (locales === undefined ? jobLocale : getCanonicalLocales(locales)[0] ?? jobLocale);
  for (const name of ['toLocaleLowerCase', 'toLocaleUpperCase']) localiseMethod(String.prototype, name, firstLocale);
}

/** @param {string} locale */
function isKnownLocale(locale) {
  try {
    return NativeDateTimeFormat.supportedLocalesOf(locale).length > 0;
  } catch {
    // The server checks only the rough form of a tag.
    return false;
  }
}

/**
 * Returns the function from the `locales` argument of a call to the one locale that `service` is to use. The engine
 * would fall back to its own for an argument that is missing, empty or unknown to it, such as `'default'`.
 * @param {{ supportedLocalesOf: (locales: any) => string[] }} service A constructor of `Intl`.
 * @param {string} jobLocale
 * @returns {(locales: any) => string}
 */
function localeChooser(service, jobLocale) {
  const fallback = () => {
    // Another locale would silently give other results than on the devices that know this one.
    if (!isKnownLocale(jobLocale)) {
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
    let locale = chosen.get(locales);
    if (locale === undefined) {
      if (chosen.size >= MAX_CACHED_LOCALES) chosen.clear();
      chosen.set(locales, (locale = choose(locales)));
    }
    return locale;
  };
}

/**
 * Wraps a constructor of `Intl`. The cost of the proxy is small beside that of the constructor.
 * @type {(service: Function, choose: (locales: any) => string) => any}
 */
function localisedService(service, choose) {
  const localised = (/** @type {any[]} */ given) => {
    given[0] = choose(given[0]);
    return given;
  };
  return new Proxy(service, {
    apply: (target, receiver, given) => Reflect.apply(target, receiver, localised(given)),
    construct: (target, given, as) => Reflect.construct(target, localised(given), as),
  });
}

/** @type {(owner: any, name: string, choose: (locales: any) => string) => void} */
function localiseMethod(owner, name, choose) {
  const method = Function.prototype.call.bind(owner[name]);
  replaceMethods(owner, {
    [name](/** @type {unknown} */ locales, /** @type {unknown} */ options) {
      return method(this, choose(locales), options);
    },
  });
}

/**
 * Sorting calls `localeCompare` very often, and JavaScriptCore makes a collator for each call that names a locale.
 * @param {(locales: any) => string} choose
 */
function localiseComparison(choose) {
  const { Collator } = Intl;
  const native = String.prototype.localeCompare;
  /** @type {((a: string, b: string) => number) | undefined} */
  let compare;
  replaceMethods(String.prototype, {
    /** @this {string} @param {string} other @param {unknown} locales @param {Intl.CollatorOptions} [options] */
    localeCompare(other, locales, options) {
      if (typeof this !== 'string' || locales !== undefined || options !== undefined) return native.call(this, other, choose(locales), options);
      compare ??= new Collator().compare;
      return compare(this, other);
    },
  });
}

/**
 * The text of a date ends with the name of its time zone, which engines give in their own language and form. So this is
 * needed on every device. Must be called after `installTimeZone`.
 * @param {string | undefined} timeZone
 * @param {string} jobLocale
 */
export function localiseDateText(timeZone, jobLocale) {
  // Programs print dates without asking for any locale, so an unknown one must not fail them.
  const nameAt = zoneNames(timeZone, () => (isKnownLocale(jobLocale) ? jobLocale : DEFAULT_LOCALE));
  for (const name of /** @type {const} */ (['toString', 'toTimeString'])) {
    const textOfDate = NativeDate.prototype[name];
    replaceMethods(NativeDate.prototype, {
      [name]() {
        const text = textOfDate.call(this);
        const time = timeOfDate(this);
        if (Number.isNaN(time)) return text;
        const end = text.indexOf(' (');
        return `${end < 0 ? text : text.slice(0, end)} (${nameAt(time)})`;
      },
    });
  }
}
