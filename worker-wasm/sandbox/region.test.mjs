// A property: a program gives the same result on a device in the job's region, which keeps most of its engine's
// functions, and on any other device, which emulates them. `SEED` and `REGIONS` try other and more regions.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { REGION_SOURCE } from './module-source.mjs';

const SEED = Number(process.env.SEED ?? 1);
const REGIONS = Number(process.env.REGIONS ?? 8);
const EXPRESSIONS_PER_REGION = 400;
const MAX_TIME = 864e13;
const HOUR = 3600_000;

/** Their languages have their own rules for case. The first regions have these. */
const CASED_LOCALES = ['tr-TR', 'el-GR', 'lt-LT', 'az-AZ'];
const LOCALES = [...CASED_LOCALES, ...`ar-EG bn-BD cs-CZ da-DK de-CH de-DE en-GB en-IN en-US es-MX fa-IR fi-FI fr-CA he-IL hi-IN hu-HU hy-AM
  ja-JP ko-KR my-MM nb-NO ne-NP nl-NL pl-PL pt-BR ru-RU sr-RS sv-SE th-TH uk-UA vi-VN zh-CN zh-TW`.split(/\s+/)];
const ZONES = ['UTC', ...Intl.supportedValuesOf('timeZone')];
const LETTERS = [...'iIıİìÌįJjaAäÄåzZßσςΣάήΐΆևčchñ 12-あア中'];
const FIELDS = ['FullYear', 'Month', 'Date', 'Hours', 'Minutes', 'Seconds', 'Milliseconds'];
const SERVICES = ['Collator', 'DateTimeFormat', 'ListFormat', 'NumberFormat', 'PluralRules', 'RelativeTimeFormat', 'Segmenter'];

/** Draws regions, and the source of expressions. */
class Generator {
  constructor(seed) {
    this.state = seed;
  }

  /** An integer from `low` to `high`, inclusive. */
  between(low, high) {
    this.state = (Math.imul(this.state, 1664525) + 1013904223) >>> 0;
    return low + Math.floor((this.state / 2 ** 32) * (high - low + 1));
  }

  pick(choices) {
    return choices[this.between(0, choices.length - 1)];
  }

  /** Calls one of the functions. */
  oneOf(...functions) {
    return this.pick(functions)();
  }

  time() {
    return this.oneOf(
      () => this.pick([MAX_TIME, -MAX_TIME, 0, NaN]),
      () => this.pick([1, -1]) * (MAX_TIME - this.between(0, 30 * HOUR)),
      () => this.between(-MAX_TIME, MAX_TIME),
      () => this.between(Date.UTC(-200, 0), Date.UTC(200, 0)),
      () => this.between(Date.UTC(1850, 0), Date.UTC(2100, 0)),
      // Most transitions are on a weekend in one of these months.
      () => Date.UTC(this.between(1970, 2040), this.pick([2, 3, 9, 10]), this.between(1, 31), this.between(0, 23), 30),
    );
  }

  /** The fields of a time that may be just outside the range of dates. */
  fields() {
    const date = new Date(this.time());
    const fields = FIELDS.map((field) => date[`getUTC${field}`]());
    fields[3] += this.between(-15, 15);
    return fields;
  }

  argument() {
    return this.oneOf(
      () => this.between(-40, 120),
      () => this.pick([275760, -271821, 1e8, 1e8 + 1, -1e8, MAX_TIME, -MAX_TIME, 1.9, -0.5, NaN, Infinity, 'undefined', 'null', '"7"']),
    );
  }

  dateText() {
    const [year, month, day, hours, minutes] = this.fields();
    const pad = (number, digits = 2) => `${Math.abs(number)}`.padStart(digits, '0');
    const isoYear = year >= 0 && year <= 9999 ? pad(year, 4) : `${year < 0 ? '-' : '+'}${pad(year, 6)}`;
    const [date, time] = [`${isoYear}-${pad(month + 1)}-${pad(day)}`, `${pad(hours % 24)}:${pad(minutes)}`];
    const zone = this.pick(['', '', '', 'Z', '+05:30']);
    return this.pick([date, `${date}T${time}${zone}`, `${date}T${time}:07.275760${zone}`, `${month + 1}/${day}/${Math.abs(year)} ${time}`]);
  }

  word() {
    return JSON.stringify(Array.from({ length: this.between(1, 5) }, () => this.pick(LETTERS)).join(''));
  }

  /** The `locales` argument. Most of these leave the choice to the job's locale. */
  locales() {
    return this.pick(['undefined', 'undefined', 'undefined', '[]', '"default"', '"tlh"', `["tlh", "${this.pick(LOCALES)}"]`]);
  }

  dateExpression() {
    const date = `new Date(${this.time()})`;
    const given = Array.from({ length: this.between(0, 4) }, () => this.argument());
    const options = this.pick(['undefined', '{ dateStyle: "full" }', '{ hour: "numeric", timeZoneName: "short" }', '{ era: "long" }']);
    return this.oneOf(
      () => `${JSON.stringify([...FIELDS, 'Day', 'Year', 'TimezoneOffset'])}.map((field) => ${date}["get" + field]())`,
      () => `${date}.${this.pick(['toString', 'toDateString', 'toTimeString'])}()`,
      () => `${date}.set${this.pick([...FIELDS, 'Year'])}(${given})`,
      () => `${date}.setFullYear(${this.fields().slice(0, 3)})`,
      () => `new Date(${this.fields().slice(0, this.between(2, 7))}).getTime()`,
      () => `[Date.parse("${this.dateText()}"), new Date("${this.dateText()}").getTime()]`,
      () => `${date}.toLocale${this.pick(['', 'Date', 'Time'])}String(${this.locales()}, ${options})`,
      () => `new Intl.DateTimeFormat(${this.locales()}, ${options}).format(${date})`,
    );
  }

  textExpression() {
    const number = this.between(-1e9, 1e9) / this.pick([1, 1000, 1e9]);
    const options = this.pick(['undefined', '{ style: "currency", currency: "EUR" }', '{ notation: "compact" }']);
    return this.oneOf(
      () => `${this.word()}.toLocale${this.pick(['Upper', 'Lower'])}Case(${this.pick(['', this.locales()])})`,
      () => `[${[this.word(), this.word(), this.word(), this.word()]}].sort((a, b) => a.localeCompare(b, ${this.locales()}))`,
      () => `(${number}).toLocaleString(${this.locales()}, ${options})`,
      () => `[${number}, ${Math.trunc(number)}n, new Date(${this.time()})].toLocaleString()`,
      () => `new Intl.${this.pick(SERVICES)}(${this.locales()}).resolvedOptions()`,
    );
  }
}

/** Evaluates expressions as a job of the region `job`, in a process with the region `device`. */
function evaluate(device, job, expressions) {
  const input = `'use strict';${REGION_SOURCE};
    const { locale } = new Intl.NumberFormat().resolvedOptions();
    installRegion('${job.zone}', '${job.locale}', null);
    const outcomeOf = (run) => { try { return run(); } catch (error) { return error.name; } };
    console.log(JSON.stringify({ locale, outcomes: [${expressions.map((it) => `() => ${it}`)}].map(outcomeOf) }));`;
  const env = { ...process.env, LC_ALL: `${device.locale.replace('-', '_')}.UTF-8`, TZ: device.zone };
  const { locale, outcomes } = JSON.parse(execFileSync(process.execPath, [], { input, env, encoding: 'utf8' }));
  assert.equal(locale, device.locale, "the process lacks the device's locale");
  return outcomes.map((it) => JSON.stringify(it));
}

const generator = new Generator(SEED);
for (let index = 0; index < REGIONS; index += 1) {
  const job = { locale: CASED_LOCALES[index] ?? generator.pick(LOCALES), zone: generator.pick(ZONES) };
  const other = { locale: generator.pick(LOCALES), zone: generator.pick(ZONES) };
  const expressions = Array.from({ length: EXPRESSIONS_PER_REGION }, (_, at) => (at % 3 === 0 ? generator.textExpression() : generator.dateExpression()));

  test(`seed ${SEED}: a job for ${job.locale} in ${job.zone} has the same results on a device with ${other.locale} in ${other.zone}`, () => {
    const [fast, emulated] = [job, other].map((device) => evaluate(device, job, expressions));
    const differences = expressions.flatMap((it, at) => (fast[at] === emulated[at] ? [] : `${it} is ${fast[at]}, but emulated ${emulated[at]}`));
    assert.deepEqual(differences, []);
  });
}
