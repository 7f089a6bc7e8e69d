// The emulated time zone against an engine that really is in it. The engine is Node's, or with `ENGINE=jsc` Safari's.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { test } from 'node:test';
import vm from 'node:vm';
import { REGION_SOURCE } from './module-source.mjs';

const IN_JSC = process.env.ENGINE === 'jsc';
const skip = IN_JSC && spawnSync('jsc', ['-e', '0']).status !== 0 && 'JavaScriptCore is missing: install `jsc`';

function observe() {
  const seen = [Intl.DateTimeFormat().format(0), String(new Date(NaN)), new Date(NaN).getHours(), new Date(NaN).setFullYear(2020)];
  for (const text of [
    '2024-03-01', '2024', '2024-03-31T02:30', '2024-07-01T00:30:00.5', '2024-07-01T00:30Z', '2024-07-01T00:30-03:00', '2024-7-1',
    '2024-07-01 00:30', '2024-07-01 00:30:00 +0200', '3/1/2024 2:05 PM', 'August 1, 2024', '1 Mar 2024 10:00 EST', '1-Mar-2024',
    'Fri Mar 01 2024 00:00:00 GMT+0100 (CET)', 'Mar 1 2024 (UTC)', 'nonsense', '', ['2024/03/01'], new Date(5), null,
    '2024-01-15 10:00:00', '2024-01-15 10:00:00.123456', '2024-01-15 10:00:00Z', '2024-01-15 10:00:00+01:00', '2024-01-15t10:00',
    '2024-01-15 9:05', '2024-01-15 10:00 PM', ' 2024-01-15 10:00:00 ', '2024-01-15  10:00', '2024-01-15 24:00', '2024-01 10:00',
    '+002024-01-15 10:00', '2024/01/15 10:00:00', '2024-01-15 10:00:00 (local)', '1890-01-15 10:00:00',
    // Times that Berlin skips and repeats, and one that the device's zone skips.
    '2024-03-31 02:30:00', '2024-10-27 02:30:00', '2024-09-08 00:30:00', '2024-9-8 0:30',
  ]) seen.push(`${text}: ${+new Date(text)}`.replace(/ \(.*\)/, ''));
  // The days of these zones' transitions, the day that Samoa skipped, and the epoch of spreadsheets.
  for (const day of [[2024, 2, 10], [2024, 2, 31], [2024, 3, 7], [2024, 9, 6], [2024, 9, 27], [2024, 10, 3], [2011, 11, 30], [1899, 11, 30]]) {
    for (let minute = -60; minute < 300; minute += 15) {
      const date = new (class extends Date {})(...day, 0, minute);
      seen.push([+date, date.getDay(), date.getHours(), date.getMinutes(), date.getSeconds(), date.getMilliseconds(), date.getYear(), date.getTimezoneOffset()].join());
      seen.push(String(date).split(' (')[0], date.setHours(2), date.setMonth(6, 1));
    }
    seen.push(new Date(...day).toLocaleString('en-US'), new Date(...day).toLocaleTimeString('en-US', Object.freeze({ timeZone: 'UTC' })));
  }
  return JSON.stringify(seen);
}

function run(deviceZone, list, code) {
  process.env.TZ = deviceZone;
  const setup = `'use strict';${REGION_SOURCE};installRegion(regionOf(${JSON.stringify(list)}).timeZone, null, null);`;
  if (!IN_JSC) return vm.runInNewContext(setup + code);
  const script = `${setup}try { print(JSON.stringify({ value: ${code} })) } catch ({ message }) { print(JSON.stringify({ message })) }`;
  const { value, message } = JSON.parse(execFileSync('jsc', ['-e', script], { encoding: 'utf8' }));
  if (message !== undefined) throw new Error(message);
  return value;
}

for (const zone of ['Europe/Berlin', 'America/New_York', 'Asia/Kathmandu', 'Australia/Lord_Howe', 'Pacific/Apia', 'UTC']) {
  test(`dates are those of ${zone}`, { skip }, () => {
    // JavaScriptCore alone reads an unpadded date as UTC. The emulation takes it for local time, as the caller's Node does.
    const isCompared = (seen) => !(IN_JSC && String(seen).startsWith('2024-7-1:'));
    const observed = (deviceZone, list) => JSON.parse(run(deviceZone, list, `(${observe})()`)).filter(isCompared);
    assert.deepEqual(observed('America/Santiago', `zone ${zone}\n`), observed(zone, ''));
  });
}

test('formatting dates in another zone builds a few formatters, not one for each date', () => {
  process.env.TZ = 'Asia/Tokyo';
  const counted = vm.runInNewContext(`'use strict';
    let built = 0;
    const counting = { construct: (...given) => (built += 1, Reflect.construct(...given)), apply: (...given) => (built += 1, Reflect.apply(...given)) };
    Intl.DateTimeFormat = new Proxy(Intl.DateTimeFormat, counting);
    Date.prototype.toLocaleDateString = new Proxy(Date.prototype.toLocaleDateString, counting);
    ${REGION_SOURCE};
    installRegion('Europe/Berlin', 'de-DE', null);
    for (let day = 0; day < 1000; day += 1) [new Date(2020, 0, day).toLocaleDateString(), String(new Date(2020, 0, day))];
    built`);
  // Those of the device's settings, the zone's canonical name, its offsets, its long names, and the dates.
  assert.equal(counted, 5);
});

test('an unknown zone fails only local time', { skip }, () => {
  assert.equal(run('UTC', 'zone Mars\n', 'new Date(5).getTime()'), 5);
  assert.throws(() => run('UTC', 'zone Mars\n', 'new Date(5).getHours()'), /time zone Mars; set --time-zone/);
});
