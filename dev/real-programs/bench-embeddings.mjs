// @ts-check
// Embeddings per second on a cluster, in plain Web Workers, and natively: node dev/real-programs/bench-embeddings.mjs [TEXTS]
//
// All three run the same library with its default 8-bit weights, one text per call. Start-up is not counted.
import fs from 'node:fs';
import path from 'node:path';

import { Harness } from './harness.mjs';
import { DOWNLOADS, MODEL, embedNatively, installExamples, startMirror } from './models.mjs';

const TARGET = 0.9;
const WORDS = 'the quiet harbour opens after a long winter while traders count their boats and wait for news'.split(' ');
const texts = Array.from({ length: Number(process.argv[2] ?? 300) }, (_, row) =>
  Array.from({ length: 25 }, (_, i) => WORDS[(row + i * (1 + (row % 7))) % WORDS.length]).join(' '));

const PROGRAM = `
  const extract = await pipeline('feature-extraction', '${MODEL}');
  const embed = async ({ text }) => {
    const { data } = await extract(text, { pooling: 'mean', normalize: true });
    return { vector: Array.from(data), finishedAt: Date.now() };
  };`;
const IMPORT = "import { env, pipeline } from '@huggingface/transformers';";

/**
 * Returns the rate while all slots are busy: without the first quarter and the last tenth.
 * @param {{ finishedAt: number }[]} rows
 */
function rateOf(rows) {
  const times = rows.map(({ finishedAt }) => finishedAt).sort((a, b) => a - b);
  const [from, to] = [Math.floor(times.length / 4), Math.floor(times.length * 0.9)];
  return (1000 * (to - from)) / (times[to] - times[from]);
}

/** @type {(slots: number, texts: string[]) => Promise<object[]>} Runs in the page. */
const inPlainWorkers = async (slots, texts) => {
  /** @type {object[]} */
  const rows = [];
  await Promise.all(Array.from({ length: slots }, () => new Promise((resolve, reject) => {
    const worker = new globalThis.Worker('/plain.mjs', { type: 'module' });
    worker.onerror = ({ message }) => reject(message);
    worker.onmessage = ({ data }) => {
      if (data !== null) rows.push(data);
      if (texts.length > 0) worker.postMessage({ text: texts.shift() });
      else resolve(worker.terminate());
    };
  })));
  return rows;
};

const harness = new Harness();
/** @type {Record<string, string>} */
const served = { '/': harness.write('index.html', '<title>Plain workers</title>'), '/plain.mjs': harness.path('plain.mjs') };
const mirror = await startMirror(served);
try {
  await installExamples(harness);
  const native = rateOf(await embedNatively(harness, 'q8', texts));

  const runtime = path.join(DOWNLOADS, 'node_modules/onnxruntime-web/dist');
  for (const name of fs.readdirSync(runtime)) served[`/${name}`] = path.join(runtime, name);
  harness.write('worker.js', `${IMPORT}
    env.remoteHost = location.origin;
    const { wasmPaths } = env.backends.onnx.wasm;
    for (const kind in wasmPaths) wasmPaths[kind] = location.origin + '/' + wasmPaths[kind].split('/').pop();
    ${PROGRAM}
    onmessage = async ({ data }) => postMessage(await embed(data));
    postMessage(null);`);
  await harness.npmInstall('--prefix', 'tools', 'esbuild@0.28.2');
  const esbuild = harness.path(`tools/node_modules/@esbuild/${process.platform}-${process.arch}/bin/esbuild`);
  await harness.exec(esbuild, 'worker.js', '--bundle', '--format=esm', '--outfile=plain.mjs');

  Object.assign(harness.env, { HF_ENDPOINT: mirror.url, ESBUILD_BINARY_PATH: esbuild, XDG_CACHE_HOME: harness.path('.cache') });
  await harness.connect();
  const headers = { authorization: `Bearer ${harness.env.CLIENT_API_KEY}` };
  const { totalSlots: slots } = await (await fetch(new URL('api/workers', harness.env.CLUSTER_HOST), { headers })).json();
  const plain = rateOf(await harness.browser.open(`${mirror.url}/`, `(${inPlainWorkers})(${slots}, ${JSON.stringify(texts)})`));

  harness.write('embed.js', `${IMPORT}${PROGRAM}\nexport default embed;`);
  harness.write('texts.csv', `text\n${texts.join('\n')}\n`);
  const { stdout } = await harness.cluster('map', 'embed.js', '--input', 'texts.csv');
  const cluster = rateOf(stdout.trim().split('\n').map((line) => JSON.parse(line).value));

  console.log(`Texts per second with ${slots} slots: cluster ${cluster.toFixed(1)}, plain Web Workers ${plain.toFixed(1)}`);
  console.log(`Native on one thread: ${native.toFixed(1)}`);
  console.log(`Cluster / plain: ${(cluster / plain).toFixed(2)} (target ${TARGET}); slot / native core: ${(cluster / slots / native).toFixed(2)}`);
} finally {
  mirror.close();
  await harness.close();
}
