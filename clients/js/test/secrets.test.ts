/** What a server receives when code or data contains the API key or another secret. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';

import { Cluster, type ClusterOptions } from '../src/index.ts';
import { SecretSearch } from '../src/secrets.ts';
import { type Results, broken, echo, first } from './calls-mock.ts';
import { type MockRequest, json } from './mock.ts';

const KEY = 'made-up-key-5f1c9a7e3b2d4c6a';
const HAS_KEY = { name: 'TypeError', message: /^Your API key is in the code or data/ };
const same = (value: unknown): unknown => value;

/** A mock response that echoes each item. Items with files give `null`, because the mock serves no files. */
const echoInline: Results = (job, response) => {
  echo({ ...job, items: job.items.map((item) => (JSON.stringify(item).includes('$file') ? null : item)) }, response);
};

async function start(t: TestContext, options: ClusterOptions = {}): Promise<{ cluster: Cluster; asked: MockRequest[] }> {
  const stored = { jobId: 'job', dataset: 'dataset', notes: [] };
  const { address, asked } = await broken(t, echoInline, ({ path }, response) => {
    if (path === '/api/jobs/run' || path === '/api/datasets') json(response, stored);
  });
  return { cluster: new Cluster(address, { key: KEY, ...options }), asked };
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
  void test(`neither the key nor another secret is sent in ${place}`, async (t) => {
    setVariables(t, { HF_TOKEN: 'made-up-token' });
    const { cluster, asked } = await start(t);
    await assert.rejects(send(cluster, `before ${KEY} after`), HAS_KEY);
    await assert.rejects(send(cluster, 'before the made-up-token'), /value of HF_TOKEN .*allowSecrets/);
    assert.ok(asked.every(({ body }) => !body.includes('made-up')));
    await send(cluster, 'harmless');
  });
}

void test('the key is found in small buffers at any offset', async (t) => {
  const { cluster } = await start(t);
  for (const prefix of ['', 'a', 'ab']) await assert.rejects(cluster.submit(same, Buffer.from(`${prefix}${KEY}.`)), HAS_KEY);
});

void test('an API key with special characters is found in its escaped forms', async (t) => {
  const key = 'made up "key" with \\ in it';
  const { cluster } = await start(t, { key });
  for (const place of ['an argument', 'a constant', 'a file', 'source text']) {
    await assert.rejects(async () => SENDERS[place]?.(cluster, key), HAS_KEY);
  }
  await assert.rejects(cluster.submit(same, encodeURIComponent(key)), HAS_KEY);
});

void test('the key is found at every position, also inside an allowed secret', (t) => {
  setVariables(t, { AUTH_TOKEN: `Bearer ${KEY}` });
  for (let padding = 0; padding < 32; padding += 1) {
    const content = new TextEncoder().encode(`${' '.repeat(padding)}Bearer ${KEY}`);
    assert.throws(() => new SecretSearch(KEY, ['AUTH_TOKEN']).checked(content), HAS_KEY);
  }
});

void test('secrets of the environment are refused by name, and other variables are sent', async (t) => {
  const { cluster } = await start(t);
  const secrets = { SIGNING_KEY: 'made-up-text', PGPASSWORD: 'pässwörd "€" 1', DATABASE_URL: 'postgres://me:made-up-word@db/x' };
  const plain = { OFFSET: '1', TOKENIZER: 'bert-base-uncased', KEYBOARD: 'international', TOKEN_FILE: '/run/token', SORT_KEY: 'customer_name' };
  setVariables(t, { ...secrets, ...plain, CLIENT_API_KEY: 'another-made-up-key' });
  for (const [name, value] of Object.entries(secrets)) await assert.rejects(cluster.submit(same, value), new RegExp(`value of ${name} `));
  await assert.rejects(cluster.submit(same, 'another-made-up-key'), HAS_KEY);
  assert.deepEqual(await cluster.submit(same, plain), [plain]);
});

void test('secret options of the command line are refused, unless they are allowed', async (t) => {
  const { cluster } = await start(t, { allowSecrets: ['--token'] });
  const options = ['--token', 'made-up-token', '--input', 'customers.csv', '--api-key=made-up-api-key'];
  process.argv.push(...options);
  t.after(() => process.argv.splice(-options.length));
  await assert.rejects(cluster.submit(same, options), /value of --api-key /);
  assert.deepEqual(await cluster.submit(same, options.slice(0, -1)), [options.slice(0, -1)]);
});

void test('the env option sends a secret, but never the API key', async (t) => {
  const { cluster, asked } = await start(t);
  setVariables(t, { HF_TOKEN: 'made-up-token' });
  await cluster.run('return 1', { env: { HF_TOKEN: 'made-up-token' } });
  await assert.rejects(cluster.run('return 1', { env: { CLIENT_API_KEY: KEY } }), HAS_KEY);
  assert.deepEqual(asked.map(({ body }) => (JSON.parse(body) as { env: unknown }).env), [{ HF_TOKEN: 'made-up-token' }]);
});
