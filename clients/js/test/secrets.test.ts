/** What a server receives when code or data contains the API key or another secret. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { type TestContext, test } from 'node:test';

import { Cluster } from '../src/index.js';
import { SecretFilter } from '../src/secrets.js';
import { type Results, broken, echo, first } from './calls-mock.js';
import { type MockRequest, json } from './mock.js';

const KEY = 'made-up-key-5f1c9a7e3b2d4c6a';
const MASKED = 'x'.repeat(KEY.length);
const same = (value: unknown): unknown => value;

/** A mock response that echoes each item. Items with files give `null`, because the mock serves no files. */
const echoInline: Results = (job, response) => {
  echo({ ...job, items: job.items.map((item) => (JSON.stringify(item).includes('$file') ? null : item)) }, response);
};

async function start(t: TestContext, key = KEY): Promise<{ cluster: Cluster; asked: MockRequest[]; warnings: string[] }> {
  const warnings: string[] = [];
  t.mock.method(console, 'warn', (text: string) => warnings.push(text));
  const stored = { jobId: 'job', dataset: 'dataset', notes: [] };
  const { address, asked } = await broken(t, echoInline, ({ path }, response) => {
    if (path === '/api/jobs/run' || path === '/api/datasets') json(response, stored);
  });
  return { cluster: new Cluster(address, { key }), asked, warnings };
}

function setVariables(t: TestContext, variables: Record<string, string>): void {
  const original = process.env;
  process.env = variables;
  t.after(() => (process.env = original));
}

const SENDERS: Record<string, (cluster: Cluster, text: string) => Promise<unknown>> = {
  'an argument': (cluster, text) => cluster.submit(same, { text }),
  'a large argument': (cluster, text) => cluster.submit(same, text.padEnd(600_000)),
  'a large buffer': (cluster, text) => cluster.submit(same, Buffer.from(text.padEnd(20_000))),
  'an item': (cluster, text) => first(cluster.map(same, [new Map([[text, 1]])])),
  'a constant': (cluster, text) => cluster.with({ uses: { config: { text } } }).submit(same, 1),
  'a large constant': (cluster, text) => cluster.with({ uses: { config: text.padEnd(20_000) } }).submit(same, 1),
  'a file': (cluster, text) => cluster.run(same, { files: { '.env': new Blob([text]) } }),
  'source text': (cluster, text) => cluster.run(`return ${JSON.stringify(text)}`),
  args: (cluster, text) => cluster.run('return 1', { args: { text } }),
  argv: (cluster, text) => cluster.run('return 1', { argv: [text] }),
  purpose: (cluster, text) => cluster.run('return 1', { purpose: text }),
  'a list of items': (cluster, text) => cluster.run(same, { items: [text] }),
  'two parts of a dataset': (cluster, text) => cluster.dataset(new Blob([' '.repeat((8 << 20) - 20), text])),
};

for (const [place, send] of Object.entries(SENDERS)) {
  void test(`the key is masked in ${place}, and the rest arrives`, async (t) => {
    setVariables(t, {});
    const { cluster, asked, warnings } = await start(t);
    await send(cluster, `before ${KEY} after`);
    const bodies = asked.map(({ body }) => body).join('');
    assert.ok(!bodies.includes(KEY) && bodies.includes(`before ${MASKED} after`));
    assert.match(warnings.join('\n'), /^cluster-client: Your API key is in the code or data for devices[^\n]*$/);
    for (const { path, body } of asked.filter(({ method }) => method === 'PUT')) {
      assert.equal(path, `/api/files/${createHash('sha256').update(body).digest('hex')}`);
    }
  });
}

void test('the key is masked in small buffers at any offset, and the original is unchanged', async (t) => {
  const { cluster } = await start(t);
  for (const prefix of ['', 'a', 'ab']) {
    const buffer = Buffer.from(`${prefix}${KEY}.`);
    const [received] = (await cluster.submit(same, buffer)) as [Uint8Array];
    // The masked API key's first and last byte need not be `x`: their base64 digits also encode a neighbouring byte,
    // and are therefore left unchanged.
    assert.match(Buffer.from(received).toString('latin1'), new RegExp(`^${prefix}.x{${String(KEY.length - 2)}}.\\.$`, 's'));
  }
  const file = new TextEncoder().encode(KEY);
  await cluster.run(same, { files: { file: file.buffer } });
  assert.equal(new TextDecoder().decode(file), KEY);
});

void test('an API key with special characters is masked in its escaped form too', async (t) => {
  const { cluster, asked } = await start(t, 'made up "key" with \\ in it');
  for (const place of ['an argument', 'a constant', 'a file', 'source text']) await SENDERS[place]?.(cluster, 'made up "key" with \\ in it');
  await cluster.submit(same, encodeURIComponent('made up "key" with \\ in it'));
  assert.ok(asked.every(({ body }) => !body.includes('made')));
});

void test('the key is masked at every position, also inside another secret', (t) => {
  t.mock.method(console, 'warn', () => undefined);
  setVariables(t, { AUTH_TOKEN: `Bearer ${KEY}` });
  for (let padding = 0; padding < 32; padding += 1) {
    const filtered = new SecretFilter(KEY).bytes(new TextEncoder().encode(`${' '.repeat(padding)}Bearer ${KEY}`));
    assert.equal(new TextDecoder().decode(filtered.subarray(padding)), `Bearer ${MASKED}`);
  }
});

void test('a copy of the environment arrives without keys, and each other secret gets one warning', async (t) => {
  const { cluster, warnings } = await start(t);
  const secrets = { HF_TOKEN: 'made-up-token', PGPASSWORD: 'pässwörd "€" 1', DATABASE_URL: 'postgres://me:made-up-word@db/x' };
  const plain = { OFFSET: '1', TOKENIZER: 'bert-base-uncased', KEYBOARD: 'international', TOKEN_FILE: '/run/token', KEY: 'id' };
  setVariables(t, { ...secrets, ...plain, CLIENT_API_KEY: 'another-made-up-key' });
  for (let round = 0; round < 2; round += 1) {
    assert.deepEqual(await cluster.submit(same, process.env), [{ ...secrets, ...plain, CLIENT_API_KEY: 'x'.repeat(19) }]);
  }
  assert.deepEqual(warnings.map((text) => /value of (\S+)/.exec(text)?.[1]), [...Object.keys(secrets), undefined]);
});

void test('secret options of the command line get a warning before they are sent', async (t) => {
  const { cluster, asked } = await start(t);
  const options = ['--token', 'made-up-token', '--api-key=made-up-api-key', '--input', 'customers.csv'];
  process.argv.push(...options);
  t.after(() => process.argv.splice(-options.length));
  const warned: unknown[] = [];
  t.mock.method(console, 'warn', (text: string) => warned.push([/value of (\S+)/.exec(text)?.[1], asked.length]));
  await cluster.submit(same, options);
  assert.deepEqual(warned, [['--token', 0], ['--api-key', 0]]);
});

void test('the env option sends a secret without a warning, but never the API key', async (t) => {
  const { cluster, asked, warnings } = await start(t);
  setVariables(t, { HF_TOKEN: 'made-up-token' });
  await cluster.run('return 1', { env: { HF_TOKEN: 'made-up-token' } });
  assert.deepEqual(warnings, []);
  await cluster.run('return 1', { env: { CLIENT_API_KEY: KEY } });
  const sent = asked.map(({ body }) => (JSON.parse(body) as { env: unknown }).env);
  assert.deepEqual(sent, [{ HF_TOKEN: 'made-up-token' }, { CLIENT_API_KEY: MASKED }]);
});
