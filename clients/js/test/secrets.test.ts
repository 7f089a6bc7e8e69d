/** What a server receives when code or data contains the API key or another secret. */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { type TestContext, test } from 'node:test';

import { Cluster, type ClusterOptions } from '../src/index.ts';
import patterns from '../src/secret-patterns.ts';
import { SecretSearch } from '../src/secrets.ts';
import { type Results, broken, echo, first } from './calls-mock.ts';
import { type MockRequest, json } from './mock.ts';

const KEY = 'made-up-key-5f1c9a7e3b2d4c6a';
const HAS_KEY = { name: 'TypeError', message: /^Your API key is in the code or data/ };
const VECTORS = JSON.parse(await readFile(new URL('../../testdata/secrets.json', import.meta.url), 'utf8')) as {
  files: [text: string, names: string[]][];
  named: [file: string, text: string, names: string[]][];
  rows: [text: string, names: string[]][];
  variables: [name: string, value: string, sent: string, isSecret: boolean][];
};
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
    await assert.rejects(send(cluster, '{"dbPassword": "made-up-41f07be29a6c"}'), /value for dbPassword.*allowSecrets: \['dbPassword'\]/);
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

void test('the patterns are a copy of the file that the other senders read', async () => {
  const original = new URL('../../python/src/cluster_client/_transport/secret_patterns.json', import.meta.url);
  assert.deepEqual(patterns, JSON.parse(await readFile(original, 'utf8')));
});

/** Returns the sorted names that a refusal advises to allow. */
async function refusedNames(send: () => unknown): Promise<string[]> {
  try {
    await send();
    return [];
  } catch (error) {
    assert.match(String(error), /allowSecrets/);
    return Array.from(String(error).matchAll(/'(.+?)'/g), ([, name = '']) => name).sort();
  }
}

void test('the secrets of the vectors are found', async (t) => {
  const search = new SecretSearch(KEY);
  setVariables(t, {});
  for (const [text, names] of VECTORS.files) {
    for (const content of [Buffer.from(text), Buffer.from(`\ufeff${text}`, 'utf16le')]) {
      assert.deepEqual(await refusedNames(() => search.checked(content)), names, text);
    }
    for (const value of [`\n${text}\n`, { $bytes: Buffer.from(text).toString('base64') }]) {
      assert.deepEqual(await refusedNames(() => new SecretSearch(KEY).checkedJob(JSON.stringify(value))), names, text);
    }
    new SecretSearch(KEY, names).checked(Buffer.from(text));
  }
  const { cluster } = await start(t);
  for (const [file, text, names] of VECTORS.named) {
    assert.deepEqual(await refusedNames(() => cluster.run(same, { files: { [`lab/${file}`]: new Blob([text]) } })), names, text);
  }
  for (const [text, names] of VECTORS.rows) {
    const padded = Buffer.from(text.padStart(900, '\n').padEnd(1800, '\n'));
    const chunks = new ReadableStream({
      start(controller) {
        for (let at = 0; at < padded.length; at += 7) controller.enqueue(padded.subarray(at, at + 7));
        controller.close();
      },
    });
    assert.deepEqual(await refusedNames(async () => {
      for await (const chunk of search.stream(chunks, Infinity)) assert.ok(chunk);
    }), names, text);
  }
  for (const [name, value, sent, isSecret] of VECTORS.variables) {
    process.env = { [name]: value };
    assert.deepEqual(await refusedNames(() => search.checkedJob(JSON.stringify([sent]))), isSecret ? [name] : [], name);
  }
});

void test('a named secret is sent if the environment allows it, and a column always', async (t) => {
  const { cluster } = await start(t);
  setVariables(t, { CLUSTER_ALLOW_SECRETS: 'other,password' });
  await cluster.submit(same, { password: 'made-up-41f07be29a6c' });
  const rows = Array.from({ length: 12 }, (_, n) => ({ token: `41f07be29a6c${String(n)}` }));
  await cluster.submit(same, rows);
  await cluster.submit(same, rows[0]);
  await assert.rejects(cluster.submit(same, { apiToken: 'made-up-41f07be29a6c' }), /apiToken/);
});
