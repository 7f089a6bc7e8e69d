// @ts-check
// The job's time zone and locale. Only what differs from the device's is replaced, since replacements are slower.

import { NativeDate, replaceDateConstructor, replaceMethods } from './date-constructor.js';
import { DEFAULT_LOCALE, localiseCaseMapping, localiseDateText, localiseMethods, localiseServices } from './locale.js';
import { installTimeZone } from './time-zone.js';
import { NativeDateTimeFormat } from './zone-rules.js';

/**
 * The settings that a file list names (`shared/src/spec/program.rs`). They are the same for all jobs of an executor,
 * because they are part of their environment. Without a zone, the device's applies. The locale `und` is undetermined:
 * stored jobs may have it.
 * @param {string} fileList
 * @returns {{ timeZone: string | undefined, locale: string }}
 */
export const regionOf = (fileList) => ({
  timeZone: /^zone (\S+)$/m.exec(fileList)?.[1],
  locale: /^locale (?!und\b)(\S+)$/m.exec(fileList)?.[1] ?? DEFAULT_LOCALE,
});

/**
 * Must be called once, before any job code runs.
 * @param {string | undefined} timeZone
 * @param {string | null} locale `null` for a language that has no use for JavaScript's
 * @param {(() => number) | null} clock The time for `Date`; `null` for the real one.
 */
export function installRegion(timeZone, locale, clock) {
  // A date format takes milliseconds to build, so a job without a zone asks a number format for the device's locale.
  const device = timeZone === undefined ? null : new NativeDateTimeFormat().resolvedOptions();
  const localTime = timeZone === undefined || device === null ? null : installTimeZone(timeZone, device.timeZone);
  if (locale !== null) {
    const isDeviceLocale = locale === (device ?? new Intl.NumberFormat().resolvedOptions()).locale;
    const choosers = localiseServices(locale);
    if (!isDeviceLocale) localiseMethods(choosers);
    localiseCaseMapping(locale);
    localiseDateText(timeZone, locale);
  }
  if (clock !== null) replaceMethods(NativeDate, { now: () => clock() });
  replaceDateConstructor(localTime, clock);
}
