// @ts-check
// The names and offsets of the job's time zone. Conversions follow `Date`, but these come from the snapshot.

// `Intl` has an abbreviation only in the locales that use it.
const ABBREVIATING_LOCALES = ['en-US', 'en-GB', 'en-AU', 'en-IN', 'en-ZA', 'en-HK', 'en-CA', 'ja-JP'];

/** @param {Date} date */
function zoneAbbreviation(date) {
  for (const locale of ABBREVIATING_LOCALES) {
    const name = / ([A-Z]{3,5})$/.exec(date.toLocaleDateString(locale, { timeZoneName: 'short' }));
    if (name !== null) return name[1];
  }
  return date.toTimeString().slice(12, 17).replace(/00$/, '');
}

/** @param {Pyodide} python */
function applyTimeZone(python) {
  const dates = [0, 6].map((month) => new Date(Date.UTC(new Date().getUTCFullYear(), month)));
  try {
    dates.sort((a, b) => b.getTimezoneOffset() - a.getTimezoneOffset());
  } catch {
    // The zone is unknown, which a program learns if it uses local time.
    return;
  }
  const names = dates.map(zoneAbbreviation);
  const [standard, daylight] = dates.map((it) => 60 * it.getTimezoneOffset());
  const libc = python._module;
  libc._tzset();
  for (const [at, name] of names.entries()) {
    const address = libc._malloc(name.length + 1);
    libc.stringToUTF8(name, address, name.length + 1);
    libc.HEAPU32[(libc._tzname >>> 2) + at] = address;
  }
  const values = `timezone=${standard}, altzone=${daylight}, daylight=${+(standard !== daylight)}, tzname=tuple(${JSON.stringify(names)})`;
  python.runPython(`vars(__import__('time')).update(${values})`);
}
