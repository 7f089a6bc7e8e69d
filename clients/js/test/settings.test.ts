import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';

import { checkEncryption } from '../src/plain-http.ts';
import { account, allowsPlainHttp } from '../src/settings.ts';

const LOCAL = { host: 'http://127.0.0.1:4321', key: 'local' };
const LOGIN = { host: 'https://kept.example', key: 'kept' };
const linux = { skip: process.platform !== 'linux' && 'the user directories are those of Linux' };

let home = '';

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'cluster-settings-'));
  Object.assign(process.env, { HOME: home, XDG_CONFIG_HOME: 'relative', XDG_DATA_HOME: join(home, 'data') });
  Object.assign(process.env, { CLUSTER_HOST: '', CLIENT_API_KEY: '', CLUSTER_ALLOW_PLAIN_HTTP: '' });
});

afterEach(() => {
  rmSync(home, { recursive: true });
});

function save(directory: string, name: string, content: unknown): void {
  mkdirSync(join(home, directory, 'cluster'), { recursive: true });
  writeFileSync(join(home, directory, 'cluster', name), typeof content === 'string' ? content : JSON.stringify(content));
}

/** Writes and locks the files of `cluster up`. Closing the returned descriptor is like killing it. */
function publish(): number {
  save('data', 'local.json', { ...LOCAL, pid: process.pid });
  const lock = openSync(join(home, 'data/cluster/local.lock'), 'w');
  execFileSync('flock', ['3'], { stdio: ['ignore', 'ignore', 'inherit', lock] });
  return lock;
}

void test('the address of a killed local cluster gets no key', linux, () => {
  closeSync(publish());
  assert.throws(() => account(), /There is no key/);
  assert.throws(() => account(LOCAL.host), /There is no key/);
  assert.notEqual(account(undefined, LOCAL.key).host, LOCAL.host);
});

void test('a running local cluster is found, and gets no key of another server', linux, () => {
  publish();
  assert.deepEqual(account(), LOCAL);
  assert.deepEqual(account(undefined, 'local'), LOCAL);
  assert.equal(account(`${LOCAL.host}/`).key, 'local');
  assert.deepEqual(account(undefined, 'other'), { host: 'http://127.0.0.1:8080', key: 'other' });
  assert.throws(() => account('http://other.example'), /There is no key/);
});

void test('a login and a local cluster that differ need a choice', linux, () => {
  publish();
  save('.config', 'login.json', { ...LOGIN, host: 'https://ada:secret@kept.example' });
  for (const key of [undefined, LOCAL.key, LOGIN.key]) {
    assert.throws(() => account(undefined, key), /logged in to https:\/\/kept\.example, .*:4321.*CLUSTER_HOST.*login\.json/);
  }
  assert.deepEqual(account(LOCAL.host), LOCAL);
  save('.config', 'login.json', { ...LOCAL, key: 'student' });
  assert.deepEqual(account(), { ...LOCAL, key: 'student' });
});

void test('arguments come before the environment and the login', linux, () => {
  save('.config', 'login.json', LOGIN);
  assert.deepEqual(account(), LOGIN);
  process.env['CLIENT_API_KEY'] = 'set';
  assert.deepEqual(account(), { host: LOGIN.host, key: 'set' });
  process.env['CLUSTER_HOST'] = 'http://set.example';
  assert.deepEqual(account(), { host: 'http://set.example', key: 'set' });
  assert.deepEqual(account('http://given.example', 'given'), { host: 'http://given.example', key: 'given' });
});

void test('a malformed local.json counts as absent, and a malformed login is an error', linux, () => {
  for (const content of ['', 'null', { host: 1, key: 'k' }, { host: 'nowhere', key: 'k' }]) {
    save('data', 'local.json', content);
    assert.throws(() => account(), /There is no key.*`cluster up`/);
  }
  save('.config', 'login.json', {});
  assert.throws(() => account(), /Run `cluster login` again/);
});

void test('a key goes over plain HTTP only to this machine', async () => {
  // These open no connection, and look up no name.
  await Promise.all(['https://192.168.1.5', 'http://[::1]:8080', 'http://127.8.0.1', 'http://localhost'].map(checkEncryption));
  for (const address of ['http://203.0.113.5', 'http://192.168.255.254', 'http://100.127.255.254', 'http://[fd00::fffe]']) {
    await assert.rejects(checkEncryption(address), /allowPlainHttp/);
  }
});

void test('a saved key goes only to the saved fingerprint', linux, () => {
  const address = 'https://192.0.2.1:8080';
  const login = { host: `${address}#sha256=${'ab'.repeat(32)}`, key: 'kept' };
  save('.config', 'login.json', login);
  for (const given of [undefined, address, `${address}/#sha256=${'AB'.repeat(32)}`]) assert.deepEqual(account(given), login);
  assert.throws(() => account(`${address}#sha256=${'cd'.repeat(32)}`), /There is no key/);
  for (const damaged of [login.host.slice(0, -1), login.host.replace('https', 'http')]) {
    assert.throws(() => account(damaged, 'key'), /64 hexadecimal digits/);
  }
});

void test('plain HTTP is allowed by the environment, or by the login for that address', linux, () => {
  save('.config', 'login.json', { ...LOGIN, allowPlainHttp: true });
  assert.deepEqual([`${LOGIN.host}/`, LOCAL.host].map(allowsPlainHttp), [true, false]);
  process.env['CLUSTER_ALLOW_PLAIN_HTTP'] = '1';
  assert.ok(allowsPlainHttp(LOCAL.host));
});
