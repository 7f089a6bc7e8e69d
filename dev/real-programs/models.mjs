// @ts-check
// transformers.js and a model on this machine, for comparing a cluster's embeddings with native ones.
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';

import { ROOT } from './harness.mjs';

export const MODEL = 'Xenova/all-MiniLM-L6-v2';
/** Holds the examples' packages and the model between runs. */
export const DOWNLOADS = process.env.CLUSTER_TEST_DOWNLOADS ?? path.join(ROOT, 'target/example-packages');
const EXAMPLES = ['embed-texts', 'pdf-text', 'resize-photos'];

/**
 * Copies the example projects into the harness's directory, with their packages.
 * @param {import('./harness.mjs').Harness} harness
 */
export async function installExamples(harness) {
  /** @type {Record<string, string>} */
  const dependencies = { '@jspm/core': '2.1.0', 'node-inspect-extracted': '3.3.4' };
  for (const name of [...EXAMPLES, 'pictures']) fs.cpSync(path.join(ROOT, 'examples', name), harness.path(name), { recursive: true });
  for (const name of EXAMPLES) Object.assign(dependencies, JSON.parse(String(harness.read(`${name}/package.json`))).dependencies);
  const packages = Object.entries(dependencies).map(([name, version]) => `${name}@${version}`);
  const stamp = path.join(DOWNLOADS, 'installed.txt');
  if (!fs.existsSync(stamp) || fs.readFileSync(stamp, 'utf8') !== packages.join()) {
    await harness.npmInstall('--prefix', DOWNLOADS, ...packages);
    fs.writeFileSync(stamp, packages.join());
  }
  fs.symlinkSync(path.join(DOWNLOADS, 'node_modules'), harness.path('node_modules'));
}

/**
 * Embeds texts with native ONNX Runtime on one thread. The library downloads the model into `DOWNLOADS`.
 * @param {import('./harness.mjs').Harness} harness
 * @param {string} dtype
 * @param {string[]} texts
 * @returns {Promise<{ vector: number[], finishedAt: number }[]>}
 */
export async function embedNatively(harness, dtype, texts) {
  const options = { dtype, cache_dir: path.join(DOWNLOADS, 'models'), session_options: { intraOpNumThreads: 1 } };
  const script = harness.write('native.mjs', `
    import { env, pipeline } from '@huggingface/transformers';
    const options = ${JSON.stringify(options)};
    env.cacheDir = options.cache_dir;
    const extract = await pipeline('feature-extraction', '${MODEL}', options);
    const rows = [];
    for (const text of ${JSON.stringify(texts)}) {
      const { data } = await extract(text, { pooling: 'mean', normalize: true });
      rows.push({ vector: Array.from(data), finishedAt: Date.now() });
    }
    console.log(JSON.stringify(rows));`);
  return JSON.parse((await harness.exec(process.execPath, script)).stdout);
}

/**
 * A stand-in on loopback for the model hub and the npm registry. It serves the downloaded models, and `files`.
 * @param {Record<string, string>} files Local paths by URL path.
 */
export async function startMirror(files) {
  const mirror = {
    url: '',
    /** The paths that were served. @type {string[]} */
    served: [],
    /** Responses for paths that end like this stop half-way. @type {string | null} */
    breaksOff: null,
    close: () => server.close().closeAllConnections(),
  };
  const server = http.createServer((request, response) => {
    const { pathname } = new URL(request.url ?? '', mirror.url);
    const file = files[pathname] ?? path.join(DOWNLOADS, 'models', pathname.replace('/resolve/main/', '/'));
    if (!fs.statSync(file, { throwIfNoEntry: false })?.isFile()) return void response.writeHead(404).end();
    const bytes = fs.readFileSync(file);
    const type = { '.mjs': 'text/javascript', '.html': 'text/html', '.wasm': 'application/wasm' }[path.extname(file)];
    response.writeHead(200, { 'content-length': bytes.length, 'content-type': type ?? 'application/octet-stream' });
    if (mirror.breaksOff !== null && pathname.endsWith(mirror.breaksOff)) {
      return void response.write(bytes.subarray(0, bytes.length >> 1), () => response.destroy());
    }
    mirror.served.push(pathname);
    response.end(bytes);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  mirror.url = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (server.address()).port}`;
  return mirror;
}
