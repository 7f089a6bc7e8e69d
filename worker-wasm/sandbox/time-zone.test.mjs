// The emulated time zone against an engine that really is in it.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import vm from 'node:vm';

const SOURCE = fs.readFileSync(new URL('trampoline/time-zone.js', import.meta.url), 'utf8');

function observe() {
  const seen = [Intl.DateTimeFormat().format(0), String(new Date(NaN)), new Date(NaN).getHours(), new Date(NaN).setFullYear(2020)];
  for (const text of [
    '2024-03-01', '2024', '2024-03-31T02:30', '2024-07-01T00:30:00.5', '2024-07-01T00:30Z', '2024-07-01T00:30-03:00', '2024-7-1',
    '2024-07-01 00:30', '2024-07-01 00:30:00 +0200', '3/1/2024 2:05 PM', 'August 1, 2024', '1 Mar 2024 10:00 EST', '1-Mar-2024',
    'Fri Mar 01 2024 00:00:00 GMT+0100 (CET)', 'Mar 1 2024 (UTC)', 'nonsense', '', ['2024/03/01'], new Date(5), null,
  ]) seen.push(`${text}: ${+new Date(text)}`.replace(/ \(.*\)/, ''));
  // The days of these zones' transitions, the day that Samoa skipped, and the epoch of spreadsheets.
  for (const day of [[2024, 2, 10], [2024, 2, 31], [2024, 3, 7], [2024, 9, 6], [2024, 9, 27], [2024, 10, 3], [2011, 11, 30], [1899, 11, 30]]) {
    for (let minute = -60; minute < 300; minute += 15) {
      const date = new (class extends Date {})(...day, 0, minute);
      seen.push([+date, date.getDay(), date.getHours(), date.getSeconds(), date.getYear(), date.getTimezoneOffset()].join());
      seen.push(String(date).split(' (')[0], date.setHours(2), date.setMonth(6, 1));
    }
    seen.push(new Date(...day).toLocaleString('en-US'), new Date(...day).toLocaleTimeString('en-US', Object.freeze({ timeZone: 'UTC' })));
  }
  return JSON.stringify(seen);
}

function run(deviceZone, list, code) {
  process.env.TZ = deviceZone;
  return vm.runInNewContext(`'use strict';${SOURCE};installTimeZone(${JSON.stringify(list)});${code}`);
}

for (const zone of ['Europe/Berlin', 'America/New_York', 'Asia/Kathmandu', 'Australia/Lord_Howe', 'Pacific/Apia', 'UTC']) {
  test(`dates are those of ${zone}`, () => {
    const expected = JSON.parse(run(zone, '', `(${observe})()`));
    assert.deepEqual(JSON.parse(run('America/Santiago', `zone ${zone}\n`, `(${observe})()`)), expected);
  });
}

test('an unknown zone fails only local time', () => {
  assert.equal(run('UTC', 'zone Mars\n', 'new Date(5).getTime()'), 5);
  assert.throws(() => run('UTC', 'zone Mars\n', 'new Date(5).getHours()'), /time zone Mars; set --time-zone/);
});
