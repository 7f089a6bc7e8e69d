// npm packages and local times on devices, against Node on this machine. The end-to-end test `projects` runs this.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Harness } from './harness.mjs';
import { startMirror } from './models.mjs';

const harness = new Harness();
const { cluster, exec, write } = harness;
let mirror;

const valuesOf = ({ stdout }) => stdout.trim().split('\n').map((line) => JSON.parse(line).value);

async function assertSameAsNode(code, items, ...flags) {
  write('p.mjs', code);
  write('in.json', JSON.stringify(items));
  write('local.mjs', `import f from './p.mjs';
    for (const item of ${JSON.stringify(items)}) console.log(JSON.stringify({ value: await f(item) }));`);
  const mapped = await cluster('map', 'p.mjs', '--input', 'in.json', ...flags);
  assert.doesNotMatch(mapped.stderr, /The job lacks/);
  assert.deepEqual(valuesOf(mapped), valuesOf(await exec('node', 'local.mjs')));
}

before(async () => {
  await harness.npmInstall('esbuild@0.28.2', 'tiktoken@1.0.22', 'xml2js@0.6.2', 'csv-parse@6.1.0', 'gray-matter@4.0.3', 'jpeg-js@0.4.4', 'pngjs@7.0.0');
  write('same.mjs', 'export const same = (value) => value;');
  await exec('npm', 'pack', '@jspm/core@2.1.0', 'node-inspect-extracted@3.3.4');
  mirror = await startMirror({
    '/@jspm/core/-/core-2.1.0.tgz': harness.path('jspm-core-2.1.0.tgz'),
    '/node-inspect-extracted/-/node-inspect-extracted-3.3.4.tgz': harness.path('node-inspect-extracted-3.3.4.tgz'),
  });
  Object.assign(harness.env, { npm_config_registry: mirror.url, XDG_CACHE_HOME: harness.path('.cache'), TZ: 'Asia/Kathmandu' });
  await harness.connect();
});

after(async () => {
  mirror?.close();
  await harness.close();
});

test("a package's .wasm import is linked", () => assertSameAsNode(`
  import { get_encoding } from 'tiktoken';
  export default (line) => [...get_encoding('gpt2').encode(line)];`, ['How many tokens is this?']));

test("packages that use Node's globals run unchanged", async () => {
  await assertSameAsNode("import { parse } from 'csv-parse/sync'; export default (text) => parse(text);", ['a,"b,c"\n1,2']);
  await assertSameAsNode("import matter from 'gray-matter'; export default (text) => matter(text).data;", ['---\na: 1\n---\nb']);
  await assertSameAsNode(`import jpeg from 'jpeg-js';
    export default (grey) => [...jpeg.decode(jpeg.encode({ width: 2, height: 1, data: Array(8).fill(grey) }).data).data];`, [90]);
  await assertSameAsNode(`import { PNG } from 'pngjs';
    export default (width) => new Promise((resolve) => {
      const bytes = PNG.sync.write(new PNG({ width, height: 2 }));
      new PNG().parse(bytes, (error, image) => resolve([String(error), image.width, PNG.sync.read(bytes).height]));
    });`, [3, 4, 5]);
});

test("fs reads the job's files by their typed paths, and a package reads its own", async () => {
  write('ref/v1/words.txt', 'one\ntwo');
  write('ref/v1/more/é a.txt', 'three');
  write('node_modules/reader/lib/table.txt', 'own');
  write('node_modules/reader/lib/index.js', "exports.own = () => require('fs').readFileSync(__dirname + '/table.txt', 'utf8');");
  await assertSameAsNode(`import fs from 'node:fs';
    import { readFile } from 'node:fs/promises';
    import { own } from 'reader/lib/index.js';
    export default async (name) => [
      own(), fs.readFileSync(name).toString('hex'), await readFile(new URL(name, import.meta.url), 'utf8'), fs.statSync(name).size,
      fs.readdirSync('ref', { recursive: true }).sort(), (await fs.createReadStream(name, 'utf8')[Symbol.asyncIterator]().next()).value,
    ];`, ['ref/v1/words.txt', './ref/v1/more/é a.txt'], '--file', 'ref/v1');
});

test("a package's default import of a .wasm file is an address and bytes, and the user's own is bytes", async () => {
  for (const name of ['node_modules/located/a.wasm', 'own.wasm']) write(name, Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0));
  write('node_modules/located/lib/index.js', "export default (await import('../a.wasm')).default;");
  write('wasm.mjs', `import located from 'located/lib';
    import own from './own.wasm';
    export default async () => [(await (await fetch(located)).arrayBuffer()).byteLength, located.length, String(own)];`);
  assert.deepEqual(JSON.parse((await cluster('run', 'wasm.mjs')).stdout), [8, 8, '0,97,115,109,1,0,0,0']);
});

test("pure built-in modules give Node's results in shard after shard", () => assertSameAsNode(`
  import { Buffer } from 'node:buffer';
  import path from 'node:path';
  import { Readable } from 'node:stream';
  import { format, inspect, promisify } from 'node:util';
  import { gunzipSync, gzip } from 'node:zlib';
  import xml2js from 'xml2js';
  export default async (line) => [
    await xml2js.parseStringPromise(line), inspect({ a: [1] }), format('%d', 2), path.parse('/a/b.c'),
    await Readable.from([line]).toArray(), String(gunzipSync(await promisify(gzip)(Buffer.from(line)))),
  ];`, Array.from({ length: 8 }, (_, id) => `<order id="${id}"/>`)));

test('built-in modules take typed arrays, and format values as Node does', () => assertSameAsNode(`
  import querystring from 'node:querystring';
  import { StringDecoder } from 'node:string_decoder';
  import { format, inspect, promisify } from 'node:util';
  import zlib from 'node:zlib';
  export default async (text) => {
    const bytes = new TextEncoder().encode('.' + text).subarray(1);
    const packed = new Uint8Array(zlib.gzipSync(bytes, { level: zlib.constants.Z_BEST_SPEED }));
    const decoder = new StringDecoder();
    return [
      String(zlib.gunzipSync(packed)), String(await promisify(zlib.unzip)(packed.buffer)),
      decoder.write(bytes.subarray(0, 2)), decoder.end(new DataView(bytes.buffer, 3)),
      format('%i %f %s %o', 1.5, '2.5', 3n, [1]), inspect(new Map([[text, new Set([bytes])]])), inspect(Buffer.from(text)),
      querystring.escape(text), querystring.unescape('%C3%A9+a&b=%zz%ff'),
    ];
  };`, ['hé ?>']));

test('Buffer is a global, and has base64url', () => assertSameAsNode(`
  import { same } from './same.mjs';
  export default (text) => {
    const encoded = Buffer.from(same(text)).toString('base64url');
    return [encoded, String(Buffer.from(encoded, 'base64url')), Buffer.byteLength(encoded, 'base64url')];
  };`, ['', '?', '???>>>é']));

test('a package that probes for Buffer finds none in a program for browsers', async () => {
  write('node_modules/probe/index.js', "export default typeof Buffer === 'undefined' ? 'none' : Buffer.name;");
  write('probe.mjs', "import found from 'probe';\nexport default () => [found, ArrayBuffer.name];");
  assert.deepEqual(JSON.parse((await cluster('run', 'probe.mjs')).stdout), ['none', 'ArrayBuffer']);
});

test("JavaScript has this machine's time zone", () => assertSameAsNode(
  'export default (time) => [new Date(time).toISOString(), new Date(2024, 2, 1).getTime()];', ['2024-07-01T00:30:00']));

test('Python has the time zone, a file under its name, and one from a pipe', async () => {
  write('in/a.txt', 'a');
  write('p.py', `import datetime, time
def run(item):
    summer = datetime.datetime(2024, 7, 1).astimezone()
    return [f'{summer:%z %Z}', time.timezone, item['file'].name, open('/data/piped').read()]`);
  const line = '"$CLUSTER_BIN_DIR/cluster" map p.py --input in --time-zone Europe/Berlin --file piped=<(printf b)';
  assert.deepEqual(valuesOf(await exec('bash', '-c', line)), [['+0200 CEST', -3600, 'a.txt', 'b']]);
});
