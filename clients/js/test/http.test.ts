import assert from 'node:assert/strict';
import { setGlobalProxyFromEnv } from 'node:http';
import { test } from 'node:test';

import { ClusterError } from '../src/errors.ts';
import { Http } from '../src/http.ts';
import { json, mock } from './mock.ts';

void test('transient errors are retried with the same Idempotency-Key', async (t) => {
  const refusals = [429, 503, 502, 409];
  const server = await mock(t, (_, response) => {
    const status = refusals.shift();
    if (status === undefined) json(response, { jobId: 'a' }, 201);
    else if (status === 502) response.writeHead(502).end('<html>Bad gateway</html>');
    else json(response, { error: 'Later.' }, status, { 'retry-after': '0' });
  });
  const http = new Http(server.address, 'key');
  assert.deepEqual(await http.request({ method: 'POST', path: '/api/jobs/run', body: '{}' }), { jobId: 'a' });
  const tags = new Set(server.asked.map(({ headers }) => headers['idempotency-key']));
  assert.equal(server.asked.length, 5);
  assert.equal(tags.size, 1);
  assert.match(String([...tags][0]), /^[0-9a-f]{32}$/);
  await http.request({ method: 'POST', path: '/api/jobs/run', body: '{}' });
  assert.notEqual(server.asked.at(-1)?.headers['idempotency-key'], [...tags][0]);
});

void test('a key for this machine goes through a proxy only if plain HTTP is allowed', async (t) => {
  const start = (name: string) => mock(t, (_, response) => {
    json(response, name);
  });
  const [server, proxy] = [await start('server'), await start('proxy')];
  t.after(setGlobalProxyFromEnv({ http_proxy: proxy.address }));
  assert.equal(await new Http(server.address, 'key').request({ path: '/' }), 'server');
  assert.equal(proxy.asked.length, 0);
  assert.equal(await new Http(server.address, 'key', 0, true).request({ path: '/' }), 'proxy');
});

void test('a login in the URL is sent as basic auth beside the key', async (t) => {
  const server = await mock(t, (_, response) => {
    json(response, 1);
  });
  await new Http(server.address.replace('://', '://class:four%20words@'), 'key').request({ path: '/' });
  const headers = server.asked[0]?.headers;
  assert.equal(headers?.authorization, `Basic ${btoa('class:four words')}`);
  assert.equal(headers['x-client-token'], 'key');
});

void test('Retry-After is honoured', async (t) => {
  const times: number[] = [];
  const server = await mock(t, (_, response) => {
    times.push(Date.now());
    if (times.length > 1) json(response, 1);
    else json(response, { error: 'Too many requests.' }, 429, { 'retry-after': '1' });
  });
  await new Http(server.address, 'key').request({ path: '/' });
  assert.ok(Number(times[1]) - Number(times[0]) >= 990);
});

void test('a 400 is not retried, and its message is kept', async (t) => {
  const server = await mock(t, (_, response) => {
    json(response, { error: "There is no field 'unit'; did you mean 'units'?" }, 400);
  });
  const asked = new Http(server.address, 'key').request({ method: 'POST', path: '/' });
  await assert.rejects(asked, (error: ClusterError) => {
    assert.equal(error.message, "There is no field 'unit'; did you mean 'units'?");
    assert.equal(error.status, 400);
    return true;
  });
  assert.equal(server.asked.length, 1);
});

void test('a 401 and a non-JSON response give errors with advice', async (t) => {
  const server = await mock(t, ({ path }, response) => {
    if (path === '/key') json(response, { error: 'Unauthorized client token.' }, 401);
    else response.writeHead(path === '/sent' ? 200 : 404).end('<html>');
  });
  const http = new Http(`${server.address}/`, 'key');
  await assert.rejects(http.request({ path: '/key' }), /Unauthorized client token\. Set CLIENT_API_KEY/);
  await assert.rejects(http.request({ path: '/sent' }), /status 200, but not as a cluster server does.*base path/);
  await assert.rejects(http.request({ path: '/lost' }), /status 404, but not as a cluster server does/);
});

void test('requests are retried while the server restarts', async (t) => {
  const first = await mock(t, (_, response) => { json(response, 1); });
  const http = new Http(first.address, 'key');
  assert.equal(await http.request({ path: '/' }), 1);
  await first.stop();
  const answer = http.request({ path: '/' });
  setTimeout(() => void mock(t, (_, response) => { json(response, 2); }, first.port), 500);
  assert.equal(await answer, 2);
});

void test('an outage of a day is retried, unless retryMs sets a limit', async (t) => {
  let now = Date.now();
  let failures = 0;
  t.mock.method(Date, 'now', () => now);
  const server = await mock(t, ({ path }, response) => {
    const isDown = path === '/later' && failures++ < 2;
    if (isDown) now += 24 * 3_600_000;
    json(response, isDown ? { error: 'Starting.' } : 1, isDown ? 503 : 200);
  });
  const afterOutage = async (http: Http): Promise<unknown> => {
    failures = 0;
    await http.request({ path: '/' });
    return http.request({ path: '/later' });
  };
  assert.equal(await afterOutage(new Http(server.address, 'key')), 1);
  await assert.rejects(afterOutage(new Http(server.address, 'key', 60_000)), /Starting/);
  assert.throws(() => new Http(server.address, 'key', NaN), /retryMs must be/);
});

void test('a refused connection gives a "Cannot reach" error', async (t) => {
  const server = await mock(t, () => undefined);
  await server.stop();
  const asked = new Http(server.address, 'key').request({ path: '/' });
  await assert.rejects(asked, /Cannot reach http:\/\/127\.0\.0\.1:\d+: .*ECONNREFUSED.*Is the server running\?/);
});

void test('a signal aborts requests and their backoff', async (t) => {
  const server = await mock(t, ({ path }, response) => {
    if (path === '/busy') json(response, { error: 'Busy.' }, 503, { 'retry-after': '4' });
  });
  const http = new Http(server.address, 'key');
  for (const path of ['/silent', '/busy']) {
    const request = http.request({ path, signal: AbortSignal.timeout(100) });
    // Timers fire in order, however busy the machine is: the signal's, this one, and then that of the backoff.
    const later = new Promise((resolve) => setTimeout(resolve, 2000).unref());
    await assert.rejects(Promise.race([request, later]), { name: 'TimeoutError' });
  }
  const aborted = AbortSignal.abort(new Error('never mind'));
  await assert.rejects(http.request({ path: '/', signal: aborted }), /never mind/);
  assert.equal(server.asked.length, 2);
});

void test('invalid addresses and keys are rejected', () => {
  assert.throws(() => new Http('localhost:8080', 'key'), /does not begin with http/);
  assert.throws(() => new Http('http://', 'key'), /not a valid server address/);
  assert.throws(() => new Http('http://a', 'k\n'), /contains invalid characters/);
});

void test('a request that first fails after a long wait is retried', async (t) => {
  const now = Date.now.bind(Date);
  let elapsedMs = 0;
  t.mock.method(Date, 'now', () => now() + elapsedMs);
  const server = await mock(t, (_, response) => {
    if (elapsedMs > 0) json(response, 1);
    else response.destroy();
    elapsedMs = 10 * 60_000;
  });
  assert.equal(await new Http(server.address, 'key').request({ path: '/' }), 1);
});
