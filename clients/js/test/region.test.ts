import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';

/** Returns the zone and the locale that a job gets in a process with these variables. */
function sent(variables: Record<string, string>): string {
  const script = `
    const { Draft } = await import(${JSON.stringify(new URL('../src/programs.ts', import.meta.url).href)});
    const { timeZone, locale } = new Draft({ secrets: { allow() {} } }, {}).with({}).fields;
    console.log(timeZone, locale);`;
  const env = { ...process.env, TZ: 'Europe/Berlin', LC_ALL: 'de_DE.UTF-8', ...variables };
  return execFileSync(process.execPath, ['--input-type=module', '--eval', script], { env, encoding: 'utf8' }).trim();
}

void test('empty variables give a zone and a locale that devices know', { skip: process.platform === 'win32' && 'Windows has no such variables' }, () => {
  assert.equal(sent({}), 'Europe/Berlin de-DE');
  assert.equal(sent({ LC_ALL: '' }), 'Europe/Berlin en-US');
  assert.equal(sent({ TZ: '' }), 'UTC de-DE');
  assert.equal(sent({ TZ: 'Nowhere/Land' }), 'UTC de-DE');
});
