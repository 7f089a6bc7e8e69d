import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Cluster } from '../src/index.ts';
import { CONFIG, json, mock } from './mock.ts';

void test('what is certain to be refused is not uploaded', async (t) => {
  const server = await mock(t, (_, response) => response.end(), 0, { ...CONFIG, maxFileBytes: 17e6, maxStorageBytes: 18e6 });
  const cluster = new Cluster(server.address, { key: 'key' });
  const large = new Blob([new Uint8Array(19e6)]);
  await assert.rejects(
    cluster.run('return 1', { files: { small: new Uint8Array(1), large } }),
    /files\['large'\] has 19,000,000 bytes, and the limit for a file is 17,000,000: .* UPLOAD_MAX_BYTES/,
  );
  await assert.rejects(cluster.dataset(large), /quota is 18,000,000: .* STORAGE_MAX_BYTES/);
  await assert.rejects(cluster.run(`return 1;${' '.repeat(4 << 20)}`), /the limit is 4,194,304/);
  for (const [timeZone, advice] of [
    ['Berlin', /did you mean Europe\/Berlin\?/],
    ['Asia/Tokio', /did you mean Asia\/Tokyo\?/],
    ['UTC+1', /did you mean Etc\/GMT-1\?/],
    ['Atlantis/Poseidonia', /use an IANA name/],
  ] as const) {
    await assert.rejects(cluster.run('return 1', { timeZone }), advice);
  }
  assert.deepEqual(server.asked, []);
});

void test('nothing is sent to a server of another API revision', async (t) => {
  for (const [config, message] of [
    [{}, /server has API revision 1, and this client has revision \d+\. Upgrade the server/],
    [{ apiRevision: 1000 }, /server has API revision 1000, .* Upgrade the client/],
  ] as const) {
    const server = await mock(t, (_, response) => response.writeHead(404).end('{"error":"No such file."}'), 0, config);
    const cluster = new Cluster(server.address, { key: 'key' });
    await assert.rejects(cluster.run('return 1', { items: [1], private: true }), message);
    await assert.rejects(cluster.submit(() => 1), message);
    await assert.rejects(cluster.dataset(new Blob(['a\n1\n'])), message);
    assert.deepEqual(server.asked.filter(({ method }) => method === 'POST' || method === 'PUT'), []);
  }
});

void test('a rejected size names its setting', async (t) => {
  const server = await mock(t, (_, response) => {
    json(response, { error: 'args exceeds max size (1024 bytes).', hint: 'Raise CUSTOM_JOB_MAX_ARGS_BYTES.' }, 400);
  });
  await assert.rejects(new Cluster(server.address, { key: 'key' }).run('return 1'), /\(1024 bytes\)\. .* CUSTOM_JOB_MAX_ARGS_BYTES/);
});

void test("a failed job's error begins with that of the program", async (t) => {
  const server = await mock(t, (_, response) => {
    json(response, { status: 'failed', error: 'reducer_error:…', errorMessage: 'Error: no such planet' });
  });
  await assert.rejects(new Cluster(server.address, { key: 'key' }).job('a').result(), { message: 'Job a failed: Error: no such planet' });
});
