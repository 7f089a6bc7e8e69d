// JavaScript projects from the command line to real workers. The end-to-end test `projects` runs this with two tabs.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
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
/** Returns the result of a program that looks for a local file which was not sent. */
const runWithoutFile = (...args) => cluster('run', ...args).then(() => assert.fail('it succeeded'), ({ code, stdout, stderr }) => {
  assert.match(stderr, /which was not sent/);
  assert.equal(code, 4);
  return JSON.parse(stdout);
});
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
  write('reads.js', "import { writeFile } from 'node:fs/promises';\nexport default () => writeFile('x', '');");
  assert.match(await failureOf('run', 'reads.js'), /fs\.promises\.writeFile is part of Node\.js.*\(reads\.js:2:/);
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
  assert.deepEqual(await runWithoutFile('web.js', '--file', 'data'), expected);
});

test('XMLHttpRequest and fetch read ranges of a file', async () => {
  write('digits.txt', '0123456789');
  write('ranges.js', `
    const seen = [];
    for (const [method, range] of [['GET', '3-5'], ['GET', '-2'], ['GET', '8-99'], ['HEAD', '0-'], ['GET', '10-'], ['GET', '5-3'], ['POST', '0-']]) {
      const response = await fetch('digits.txt', { method, headers: { range: 'bytes=' + range } });
      const request = new XMLHttpRequest();
      request.open(method, 'digits.txt', false);
      request.setRequestHeader('Range', 'bytes=' + range);
      request.send();
      seen.push([...new Set([
        [response.status, response.headers.get('content-range'), await response.text()].join(),
        [request.status, request.getResponseHeader('Content-Range'), request.responseText].join(),
      ])].join(' but '));
    }
    const request = Object.assign(new XMLHttpRequest(), { responseType: 'arraybuffer' });
    const states = [];
    request.onreadystatechange = () => states.push(request.readyState);
    request.open('GET', 'digits.txt');
    request.send();
    await new Promise((resolve) => request.addEventListener('load', resolve));
    return [...seen, states.join(), request.response.byteLength];`);
  assert.deepEqual(await run('ranges.js', '--file', 'digits.txt'), [
    '206,bytes 3-5/10,345', '206,bytes 8-9/10,89', '206,bytes 8-9/10,89', '206,bytes 0-9/10,', '416,bytes */10,', '200,,0123456789',
    '405,,', '1,2,3,4', 10,
  ]);
});

test('workers have their own globals, scripts and modules', async () => {
  write('w/classic.js', `var total = 1, onmessage; implicit = (self.implicit ?? 0) + 1;
    importScripts('strict.js', 'shares.js');
    add(10);
    let undeclared; try { nowhere } catch (error) { undeclared = error.name }
    onmessage = ({ ports }) => ports[0].postMessage([total, self.total, LIMIT, 'LIMIT' in self, new Shape().sides, isStrict(), implicit,
      typeof mine, undeclared, Escaped, self.name, location.search]);`);
  write('w/strict.js', "'use strict'; const LIMIT = 5; class Shape { sides = 3 } function isStrict() { return (function () { return !this })() }");
  write('w/shares.js', 'var total; if (total) { var step = 100 } function add(n) { total += n + self.step } (function () { this.Escaped = 7 })();');
  write('w/module.js', `import { order, early } from './a.js'; import * as all from './all.js';
    const { data } = await new Promise((resolve) => { onmessage = resolve });
    let refused; try { importScripts('strict.js') } catch (error) { refused = error.name }
    const inner = new Worker('inner.js');
    inner.onmessage = (event) => postMessage([data, order, early, Object.keys(all), all.order, refused, event.data]);`);
  write('w/a.js', "import { early } from './b.js'; export { early }; export const order = ['a']; export function hoisted() { return 'hoisted' }");
  write('w/b.js', "import { hoisted } from './a.js'; export const early = hoisted();");
  write('w/all.js', "export * from './a.js'; export const order = 'own';");
  write('w/inner.js', "import('./b.js').then(({ early }) => postMessage(location.pathname + ' ' + early), (error) => postMessage(error.name));");
  write('workers.js', `globalThis.mine = 1;
    const classic = (name) => new Promise((resolve) => {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = ({ data }) => resolve(data);
      new Worker('w/classic.js?q', { name }).postMessage(null, [port2]);
    });
    const module = new Worker('w/module.js', { type: 'module' });
    module.postMessage('first');
    return [await new Promise((resolve) => { module.onmessage = ({ data }) => resolve(data) }), await classic('x'), await classic('y'), typeof total];`);
  const classic = (name) => [111, 111, 5, false, 3, true, 1, 'undefined', 'ReferenceError', 7, name, '?q'];
  const module = ['first', ['a'], 'hoisted', ['early', 'hoisted', 'order'], 'own', 'TypeError', '/w/inner.js hoisted'];
  assert.deepEqual(await run('workers.js', '--file', 'w'), [module, classic('x'), classic('y'), 'undefined']);
});

test('an error in a worker fails the shard unless it is handled', async () => {
  write('e/throws.js', '\nonmessage = () => { throw new RangeError("boom") };');
  write('e/timer.js', 'setTimeout(() => { throw "late" });');
  write('e/async.js', 'onmessage = async () => { await 0; throw "lost" };');
  write('e/nested.js', 'new Worker("timer.js");');
  write('e/syntax.js', 'let let = 1');
  write('errors.js', `const worker = new Worker('e/' + args.name + '.js');
    worker.postMessage(0);
    if (args.then === 'return') return 1;
    return new Promise((resolve) => { worker.onerror = { resolve: (event) => resolve(event.lineno), log: () => {} }[args.then] });`);
  write('top.js', "new Worker('absent.js'); await new Promise(() => {}); export default () => 1;");
  const options = (name, then) => ['errors.js', '--file', 'e', '--args-json', JSON.stringify({ name, then })];
  const fails = async (pattern, ...args) => assert.match(await failureOf('run', ...args), pattern);
  await Promise.all([
    fails(/e\/throws\.js failed: RangeError: boom.* waited without making progress/, ...options('throws', 'log')),
    fails(/The worker e\/throws\.js failed: RangeError: boom \(e\/throws\.js:2:\d+\)/, ...options('throws')),
    fails(/e\/async\.js has an unhandled rejection: lost/, ...options('async')),
    fails(/e\/timer\.js failed: late/, ...options('nested')),
    fails(/e\/syntax\.js cannot start: SyntaxError/, ...options('syntax')),
    fails(/e\/absent\.js cannot start/, ...options('absent', 'return')),
    fails(/absent\.js cannot start/, 'top.js'),
    run(...options('throws', 'resolve')).then((line) => assert.equal(line, 2)),
  ]);
});

test('a missing file is reported although the shard succeeds, and a BigInt shows its cast', async () => {
  write('optional.js', `await fetch('maps/a.bin'); await fetch('maps/a.bin?again');
    try { importScripts('plugin.js') } catch {}
    for (let i = 0; i < 200; i += 1) console.log(i);
    return 1;`);
  const { stdout, stderr } = await cluster('run', 'optional.js');
  assert.equal(stdout, '1\n');
  assert.deepEqual(stderr.match(/\[warn\] Missing file: .*/g), ['[warn] Missing file: maps/a.bin', '[warn] Missing file: plugin.js']);
  assert.match(stderr, /Note: The job lacks maps\/a\.bin and 1 more/);
  assert.match(await failureOf('run', write('big.js', 'return { n: 2n ** 64n }')), /result\.n is of type bigint.*String\(value\)/);
});

test('a checked job with a reducer gets the library file of a later item, and reports other missing files', async () => {
  write('sum/node_modules/tables/package.json', '{"exports":{"./late.json":"./dist/7.json"}}');
  write('sum/node_modules/tables/dist/7.json', '100');
  write('sum/names.txt', 'none\nnone\nlate\nown\n');
  write('sum/sum.js', `const addresses = { late: 'tables/late.json', own: 'own.json' }; // See node_modules.
    const response = item in addresses ? await fetch(addresses[item]) : null;
    return { n: response?.ok ? await response.json() : 1 };`);
  const checked = ['map', 'sum/sum.js', '--input', 'sum/names.txt', '--redundancy', 'quorum'];
  const { stdout, stderr } = await cluster(...checked, '--reducer', 'sum:n');
  assert.equal(JSON.parse(stdout).n, 103);
  assert.match(stderr, /Note: item 3: The job lacks own\.json/);
  const listed = await cluster(...checked);
  assert.match(listed.stderr, /Note: item 3: The job lacks own\.json.* send it with --file/);
  assert.deepEqual(Object.keys(rowsOf(listed.stdout)[3]), ['index', 'value', 'notes']);
});

test("the stand-in for path gives Node's results", async () => {
  const source = fs.readFileSync(path.join(ROOT, 'crates/cli/src/job/project/node_builtin.js'));
  const standIn = (await import(write('builtin.mjs', source))).builtin('path');
  const names = ['', '.', '..', '/', 'a', 'a/', '/a', './a/../..', '/../a.b/c.tar.gz', '.a', 'a.', 'a//b/./', 'a/.gz', 'https://a.b/c'];
  for (const one of names) {
    for (const call of ['normalize', 'basename', 'dirname', 'extname', 'isAbsolute']) {
      assert.equal(standIn[call](one), path.posix[call](one), `${call} ${one}`);
    }
    assert.equal(standIn.basename(one, '.gz'), path.posix.basename(one, '.gz'), one);
    for (const other of names) {
      assert.equal(standIn.join(one, other), path.posix.join(one, other));
      assert.equal(standIn.resolve(one, other), path.posix.resolve('/', one, other));
      assert.equal(standIn.relative(one, other), path.posix.relative(`/${one}`, `/${other}`));
    }
  }
});

test('after a trap or an out-of-memory error, later items get a fresh executor', async () => {
  // A module whose function `f` is `unreachable`.
  write('t/trap.js', `const bytes = Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0, 1, 4, 1, 96, 0, 0, 3, 2, 1, 0, 7, 5, 1, 1, 102, 0, 0, 10, 5, 1, 3, 0, 0, 11);
    const { f } = new WebAssembly.Instance(new WebAssembly.Module(bytes)).exports;
    onmessage = () => { try { f() } catch { postMessage(0) } };`);
  write('traps.js', `const worker = new Worker('t/trap.js');
    let isBroken = false;
    export default async (item) => {
      if (isBroken) return 'broken';
      isBroken = item % 10 === 5;
      if (item == 5) await new Promise((resolve) => { worker.onmessage = resolve; worker.postMessage(0) });
      if (item == 15) try { new WebAssembly.Memory({ initial: 1, maximum: 1 }).grow(1) } catch {}
      if (item == 25) throw 'RuntimeError: memory access out of bounds';
      if (item == 35) new ArrayBuffer(2 ** 50);
      return 'fine';
    };`);
  write('numbers.txt', Array.from({ length: 60 }, (_, i) => (i < 40 ? i : 0)).join('\n'));
  const said = await failureOf('map', 'traps.js', '--input', 'numbers.txt', '--file', 't', '--output', 'traps.ndjson');
  assert.match(said, /item 5: The program caught a WebAssembly failure: RuntimeError/);
  const others = rowsOf(harness.read('traps.ndjson')).filter(({ value }) => value !== 'fine');
  assert.deepEqual(others.map(({ index, value }) => [index, value]), [[25, undefined], [35, undefined]]);
});

test('each job of a session gets its own files', async () => {
  write('shared.js', "globalThis.jobs = (globalThis.jobs ?? 0) + 1; return [jobs, (await fetch('a.txt')).status];");
  const seen = [];
  for (const hasFile of [true, false, true, false, true, false]) {
    const line = ['shared.js', '--session', 'web'];
    const [jobs, status] = await (hasFile ? run(...line, '--file', write('a.txt', 'a')) : runWithoutFile(...line));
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
  assert.match(said, /private\.txt.* send it with --file[^]*no file.*404, not among the job's files: private\.txt/);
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

test('a model hub that denies or rate-limits a download is reported, and gets no token', async (t) => {
  const tokens = new Set();
  const statuses = { '/a/gated': [401], '/a/blocked': [302], '/storage': [403], '/a/busy': [429, 200] };
  const hub = http.createServer(({ url, headers }, response) => {
    tokens.add(headers.authorization);
    const queue = statuses[url.split('/resolve/')[0]];
    const location = `http://localhost:${hub.address().port}/storage`;
    response.writeHead(queue.length > 1 ? queue.shift() : queue[0], { location, ratelimit: '"resolvers";r=0;t=2' }).end('7');
  });
  await once(hub.listen(0, '127.0.0.1'), 'listening');
  Object.assign(harness.env, { HF_ENDPOINT: `http://127.0.0.1:${hub.address().port}`, HF_TOKEN: 'secret' });
  t.after(() => {
    harness.env.HF_ENDPOINT = mirror.url;
    hub.close().closeAllConnections();
    fs.rmSync(harness.path('.cache/cluster/models'), { recursive: true });
  });
  const program = (model, use) => write(`${model}.js`,
    `export default async () => (await fetch('https://huggingface.co/a/${model}/resolve/main/n.json')).${use};`);
  const needed = 'json().then((n) => n.toFixed())';
  assert.match(await failureOf('run', program('gated', needed)), /answered with HTTP status 401.* add --file https:/);
  assert.match(await failureOf('run', program('blocked', needed)), /localhost:\d+ answered with HTTP status 403/);
  assert.match((await cluster('run', program('gated', 'ok'))).stderr, /Note: the program runs without a file.* 401/);
  const { stdout, stderr } = await cluster('run', program('busy', 'json()'));
  assert.match(stderr, /Note: retrying \S+ in 2 s: .* 429/);
  assert.equal(stdout.trim(), '7');
  assert.deepEqual([...tokens], [undefined]);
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
  // Devices get the plain build of ONNX Runtime, which older Safari can run, in place of the Asyncify build.
  const plain = fs.statSync(harness.path('node_modules/onnxruntime-web/dist/ort-wasm-simd-threaded.wasm'));
  assert.ok(stderr.includes(`asyncify.wasm (${(plain.size / 1e6).toFixed(2)} MB)`), stderr);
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
