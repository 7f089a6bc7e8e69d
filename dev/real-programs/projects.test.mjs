// JavaScript projects from the command line to real workers. The end-to-end test `projects` runs this with two tabs.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';

import { BIN, Harness, ROOT } from './harness.mjs';
import { DOWNLOADS, MODEL, embedNatively, installExamples, startMirror } from './models.mjs';

const harness = new Harness();
const { cluster, write } = harness;
const platform = `${process.platform}-${process.arch}`;
const ARCHIVE = `/@esbuild/${platform}/-/${platform}-0.28.2.tgz`;
const mirrored = { [ARCHIVE]: path.join(DOWNLOADS, `esbuild-${platform}-0.28.2.tgz`) };
let mirror;

const run = async (...args) => JSON.parse((await cluster('run', ...args)).stdout);
const rowsOf = (text) => String(text).trim().split('\n').map((line) => JSON.parse(line));
const failureOf = (...args) => cluster(...args).then(({ stdout }) => assert.fail(`it printed ${stdout}`), ({ stderr }) => stderr);
const cached = (name) => fs.readdirSync(harness.path(`.cache/cluster/${name}`));

before(async () => {
  await installExamples(harness);
  if (!fs.existsSync(mirrored[ARCHIVE])) {
    await harness.exec('npm', 'pack', `@esbuild/${platform}@0.28.2`, '--pack-destination', DOWNLOADS);
  }
  mirror = await startMirror(mirrored);
  Object.assign(harness.env, { npm_config_registry: mirror.url, HF_ENDPOINT: mirror.url, XDG_CACHE_HOME: harness.path('.cache') });
  await harness.connect();
});

after(async () => {
  mirror?.close();
  await harness.close();
});

test('the bundler is verified, and downloaded once', async () => {
  write('lib/twice.ts', 'export const twice = (n: number): number => 2 * n;');
  write('main.ts', "import { twice } from './lib/twice';\nexport default (): number => twice(21);");
  const archive = mirrored[ARCHIVE];
  mirrored[ARCHIVE] = write('other.tgz', 'something else');
  assert.match(await failureOf('run', 'main.ts'), /SHA-512 is not the pinned one/);
  mirrored[ARCHIVE] = archive;
  assert.deepEqual(cached('tools'), []);
  mirror.served.length = 0;
  assert.equal(await run('main.ts'), 42);
  assert.equal(await run('main.ts'), 42);
  assert.deepEqual(mirror.served, [ARCHIVE]);
});

test('CommonJS, function bodies, Node built-ins and large bundles run', async () => {
  write('big.json', JSON.stringify('x'.repeat(5 << 20)));
  write('common.cjs', "const fs = require('node:fs');\nexports.default = () => require('./big.json').length;");
  assert.equal(await run('common.cjs'), 5 << 20);
  write('body.js', "return require('./lib/twice.ts').twice(args.n);");
  assert.equal(await run('body.js', '--arg', 'n=4'), 8);
  write('reads.js', "import { readFile } from 'node:fs/promises';\nexport default () => readFile('x');");
  assert.match(await failureOf('run', 'reads.js'), /fs\/promises\.readFile is part of Node\.js.*\(reads\.js:2:/);
});

test("a library's Buffer is returned as bytes", async () => {
  write('buffer.js', `
    class Buffer extends Uint8Array { toJSON() { return { type: 'Buffer', data: [...this] } } }
    return [Buffer.of(0, 1, 250).subarray(1), { type: 'Buffer', data: [1] }];`);
  assert.deepEqual(await run('buffer.js'), [{ $bytes: 'Afo=' }, { type: 'Buffer', data: [1] }]);
});

test('errors name the file and line of the source', async () => {
  write('lib/check it.ts', 'interface Row { n: number }\n\nexport function check(row: Row) {\n  throw new RangeError("bad " + row.n);\n}');
  write('throws.ts', "import { check } from './lib/check it';\n\nexport default (row) => [check(row ?? { n: 0 })];");
  assert.match(await failureOf('run', 'throws.ts'), /RangeError: bad 0 \(lib\/check it\.ts:4:9\)[^]*throws\.ts:3:26/);
  write('rows.ndjson', '{"n":7}');
  assert.match(await failureOf('map', 'throws.ts', '--input', 'rows.ndjson'), /bad 7 \(lib\/check it\.ts:4:9\)/);
  write('missing.js', "\nimport './nowhere.js';\nimport 'not-installed';\nexport default () => 1;");
  assert.match(await failureOf('run', 'missing.js'), /missing\.js:2: .*nowhere\.js.*\nmissing\.js:3: .*not-installed.*npm install/);
});

test('fetch, import() and Worker reach the files of the job', async () => {
  write('data/icon@2x é.txt', 'icon');
  write('data/.env', 'hidden');
  write('data/a.mjs', `
    import count, { next as step, even } from './deep/b.mjs';
    export * as b from './deep/b.mjs';
    export const quoted = /import('x')[/]/.source + \`\${'import.meta'}\`, { url, missing = 1 } = import.meta;
    export function odd(n) { return n > 0 && even(n - 1) }
    export default function () { step(); return count }
    [1].map(String);`);
  write('data/deep/b.mjs', `
    import { odd } from '../a.mjs';
    let count = 0;
    const methods = { import() { return 1 } };
    export const next = () => (count += methods.import()), even = (n) => n === 0 || odd(n - 1);
    export { count as default /* live */ };`);
  write('data/worker.js', "var base = 40; importScripts('deep/add.js'); onmessage = ({ data }) => self.postMessage(add(data));");
  write('data/deep/add.js', 'function add(n) { return base + n }');
  write('web.js', `export default async () => {
    const a = await import('./data/' + 'a.mjs');
    const worker = new Worker(new URL('data/worker.js', import.meta.url));
    worker.postMessage(2);
    const sum = await new Promise((resolve) => worker.addEventListener('message', ({ data }) => resolve(data)));
    const icon = await (await fetch('data/icon@2x é.txt')).text();
    return [a.default(), a.b.even(4), a.quoted, a.url, a.missing, sum, typeof base, icon, (await fetch('data/.env')).status];
  };`);
  const expected = [1, true, "import('x')[/]import.meta", 'https://job.invalid/data/a.mjs', 1, 42, 'undefined', 'icon', 404];
  assert.deepEqual(await run('web.js', '--file', 'data'), expected);
});

test('each job of a session gets its own files', async () => {
  write('shared.js', "globalThis.jobs = (globalThis.jobs ?? 0) + 1; return [jobs, (await fetch('a.txt')).status];");
  const seen = [];
  for (const hasFile of [true, false, true, false, true, false]) {
    const [jobs, status] = await run('shared.js', '--session', 'web', ...(hasFile ? ['--file', write('a.txt', 'a')] : []));
    assert.equal(status, hasFile ? 200 : 404);
    seen.push(jobs);
  }
  assert.ok(Math.max(...seen) > 1, 'no executor was shared');
});

test("the user's own files are never discovered", async () => {
  write('private.txt', 'secret');
  write('asks.js', `export { encode } from '@jsquash/jpeg';
    export default async () => { if (!(await fetch('private.txt')).ok) throw new Error('no file') };`);
  const said = await failureOf('run', 'asks.js');
  assert.match(said, /add --file private\.txt=PATH[^]*no file.*404, not among the job's files: private\.txt/);
});

test('the PDF example finds its worker, and the photo example its WebAssembly', async () => {
  const { stdout } = await cluster('map', 'pdf-text/extract.js', '--input', 'pdf-text/documents');
  assert.equal(rowsOf(stdout)[0].value, 'Invoice 1042\nTwelve garden chairs: 540.00\n\nPayment is due within 30 days.');
  const resize = ['map', 'resize-photos/resize.js', '--arg', 'width=120', '--input', 'pictures', '--output', 'small'];
  assert.match((await cluster(...resize)).stderr, /Library file \S+mozjpeg_enc\.wasm \(\d+\.\d+ kB\)/);
  const jpeg = harness.read(`small/${fs.readdirSync(harness.path('small'))[0]}`);
  assert.equal(jpeg.readUInt16BE(jpeg.indexOf('ffc2', 0, 'hex') + 7), 120);

  const lock = JSON.parse(harness.read('resize-photos/resize.js.lock'));
  Object.values(lock.files)[0].sha256 = '0'.repeat(64);
  write('resize-photos/resize.js.lock', JSON.stringify(lock));
  assert.match(await failureOf(...resize), /mozjpeg_enc\.wasm has the SHA-256 \w{64}, but the lock file \S+ has the hash 0{64}/);
});

test('embeddings match native ONNX Runtime, and the model is downloaded once', async () => {
  const texts = String(harness.read('embed-texts/texts.csv')).trim().split('\n').slice(1).map((row) => row.replace(/^\d+,|"/g, ''));
  const native = await embedNatively(harness, 'fp32', texts);
  write('embed.ts', String(harness.read('embed-texts/embed.ts')).replace(`'${MODEL}'`, "$&, { dtype: 'fp32' }"));
  const embed = ['map', 'embed.ts', '--input', 'embed-texts/texts.csv', '--output', 'vectors.ndjson'];

  mirror.served.length = 0;
  mirror.breaksOff = 'model.onnx';
  assert.match(await failureOf(...embed), /Cannot download \S+model\.onnx: the transfer broke off/);
  assert.equal(cached('models').length, mirror.served.length);
  assert.ok(!fs.existsSync(harness.path('embed.ts.lock')));
  mirror.breaksOff = null;

  const { stderr } = await cluster(...embed);
  assert.match(stderr, /Library file \S+onnx\/model\.onnx \(90\.\d+ MB\)/);
  assert.equal(new Set(mirror.served).size, mirror.served.length);
  const rows = rowsOf(harness.read('vectors.ndjson'));
  assert.equal(rows.length, texts.length);
  rows.forEach(({ value: { vector } }, row) => {
    const dot = (a, b) => a.reduce((sum, x, i) => sum + x * b[i], 0);
    const other = native[row].vector;
    assert.equal(vector.length, 384);
    assert.ok(dot(vector, other) / Math.sqrt(dot(vector, vector) * dot(other, other)) >= 0.9999);
  });

  // With the lock file, neither the hub nor a browser is needed.
  mirror.served.length = 0;
  const again = await harness.exec('env', 'CHROMIUM=/nonexistent', path.join(BIN, 'cluster'), 'bundle', 'embed.ts', '--output', 'built');
  assert.doesNotMatch(again.stderr, /Note/);
  assert.deepEqual(mirror.served, []);
  assert.deepEqual(JSON.parse(again.stdout).requires, { memoryMb: 411 });
});

test('the JavaScript client runs a project', async () => {
  const client = path.join(ROOT, 'clients/js');
  await harness.exec(path.join(client, 'node_modules/.bin/tsc'), '--project', `${client}/tsconfig.build.json`, '--noCheck', '--outDir', 'client');
  write('client/package.json', '{"type":"module"}');
  write('scaled.ts', `import { twice } from './lib/twice';
    export default async (n: number, { args }) => twice(n) + args.plus + (await (await fetch('more.json')).json());`);
  write('client.mjs', `import { Cluster } from './client/index.js';
    const job = new Cluster().run('scaled.ts', { items: [1, 2], args: { plus: 10 }, files: { 'more.json': new Blob(['100']) } });
    for await (const { value } of job.results()) console.log(value);`);
  const { stdout } = await harness.exec('env', `CLUSTER_BIN=${path.join(BIN, 'cluster')}`, process.execPath, 'client.mjs');
  assert.equal(stdout, '112\n114\n');
});
