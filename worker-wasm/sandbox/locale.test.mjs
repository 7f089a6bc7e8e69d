// The emulated locale against an engine that really has it.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { REGION_SOURCE } from './module-source.mjs';

function observe() {
  const date = new Date(1720000000000);
  const names = () => ['Zoe', 'Åsa', 'ılık', 'Adam', 'Ida', 'Ähre'];
  const seen = [String(date), date.toTimeString(), `${new Date(NaN)}`, Date().replace(/.*\(/, ''), date instanceof Date];
  seen.push(names().sort((a, b) => a.localeCompare(b)), 'a2'.localeCompare('a10', undefined, { numeric: true }), 'a'.localeCompare());
  seen.push('Iı'.toLocaleLowerCase(), 'i'.toLocaleUpperCase([]), 'i'.toLocaleUpperCase('tr'));
  // None of these but the last two names a locale that the engine has.
  for (const locales of [undefined, [], 'default', 'tlh', ['tlh'], ['tlh', 'fr'], new Intl.Locale('ja')]) {
    seen.push((1234.5).toLocaleString(locales), 1234567n.toLocaleString(locales), [1234.5, date].toLocaleString(locales));
    seen.push(Float64Array.of(1234.5).toLocaleString(locales), date.toLocaleDateString(locales, { month: 'long' }), date.toLocaleTimeString(locales));
    seen.push(names().sort(Intl.Collator(locales).compare), new Intl.ListFormat(locales).format(['a', 'b']));
    seen.push(new Intl.RelativeTimeFormat(locales).format(-1, 'day'), new Intl.PluralRules(locales).select(0));
    seen.push(new Intl.DisplayNames(locales, { type: 'region' }).of('FR'), new (class extends Intl.NumberFormat {})(locales).format(0.5));
    seen.push(new (new Intl.DateTimeFormat('fr').constructor)(locales).format(date));
  }
  for (const invalid of [null, 'not a tag']) {
    try {
      (1).toLocaleString(invalid);
    } catch (error) {
      seen.push(error.name);
    }
  }
  return seen;
}

function run(deviceLocale, deviceZone, list, code) {
  const setup = list === null ? '' : `${REGION_SOURCE};const { timeZone, locale } = regionOf(${JSON.stringify(list)});installRegion(timeZone, locale, null);`;
  const input = `'use strict';${setup};console.log(JSON.stringify(${code}))`;
  const env = { ...process.env, LC_ALL: `${deviceLocale.replace('-', '_')}.UTF-8`, TZ: deviceZone };
  return JSON.parse(execFileSync(process.execPath, [], { input, env, encoding: 'utf8', stdio: 'pipe' }));
}

for (const [locale, line] of [['en-US', ''], ['sv-SE', 'locale sv-SE\n'], ['tr-TR', 'locale tr-TR\n']]) {
  test(`a German device formats and sorts as in ${locale}`, () => {
    const expected = run(locale, 'Europe/Berlin', null, `(${observe})()`);
    for (const deviceZone of ['Europe/Berlin', 'Asia/Tokyo']) {
      assert.deepEqual(run('de-DE', deviceZone, `zone Europe/Berlin\n${line}`, `(${observe})()`), expected);
    }
  });
}

test('a device with the zone and the locale of the job keeps the functions of its engine', () => {
  const functions = `[Date.now, Date.parse, Date.prototype.getDay, Date.prototype.toLocaleDateString, ''.localeCompare, (1).toLocaleString]`;
  const natives = `${functions}.filter((it) => /^function \\w+\\(\\) { \\[native/.test(Function.prototype.toString.call(it))).length`;
  assert.equal(run('de-DE', 'Europe/Berlin', 'zone Europe/Berlin\nlocale de-DE\n', natives), 6);
  assert.equal(run('de-DE', 'Asia/Calcutta', 'zone Asia/Kolkata\nlocale de-DE\n', natives), 6);
  const expected = run('de-DE', 'Europe/Berlin', null, `(${observe})()`);
  assert.deepEqual(run('de-DE', 'Europe/Berlin', 'zone Europe/Berlin\nlocale de-DE\n', `(${observe})()`), expected);
});

test('case mapping follows the language of the job, also on a device that has it', () => {
  for (const device of ['tr-TR', 'en-US']) {
    assert.deepEqual(run(device, 'UTC', 'locale tr-TR\n', '["izmir".toLocaleUpperCase(), "ISPARTA".toLocaleLowerCase()]'), ['İZMİR', 'ısparta']);
  }
  assert.equal(run('el-GR', 'UTC', 'locale el-GR\n', '"Αθήνα".toLocaleUpperCase()'), 'ΑΘΗΝΑ');
});

test('every device rejects an invalid locale after the first one of a case mapping', () => {
  for (const device of ['de-DE', 'en-US']) {
    assert.throws(() => run(device, 'UTC', 'locale de-DE\n', '"i".toLocaleUpperCase(["en", "not a tag"])'), /RangeError/);
  }
});

test('a date has a text in a locale that the device lacks', () => {
  for (const locale of ['tlh', 'de-DE-DE']) {
    const texts = run('de-DE', 'Asia/Tokyo', `zone UTC\nlocale ${locale}\n`, '[String(new Date(0)), new Date(0).toTimeString(), Date()]');
    for (const text of texts) assert.match(text, /GMT\+0000 \(Coordinated Universal Time\)$/);
  }
});

test('the undetermined locale is the default one', () => {
  for (const locale of ['und', 'und-US']) assert.equal(run('de-DE', 'UTC', `locale ${locale}\n`, '(1234.5).toLocaleString()'), '1,234.5');
});

test('an unknown locale fails only the programs that use it', () => {
  assert.equal(run('de-DE', 'UTC', 'locale tlh\n', '(1234.5).toLocaleString("en")'), '1,234.5');
  assert.throws(() => run('de-DE', 'UTC', 'locale tlh\n', '(1).toLocaleString()'), /does not know the locale tlh; set --locale/);
  assert.throws(() => run('de-DE', 'UTC', 'locale de-DE-DE\n', '(1).toLocaleString()'), /does not know the locale de-DE-DE/);
});
