// @ts-check
// npm libraries, each used as its documentation shows.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';

import { ROOT } from './harness.mjs';

/** @type {(packages: string, expected: unknown, source: string, files?: Record<string, string | Uint8Array>) => import('./run.mjs').RealProgram} */
function library(packages, expected, source, files = {}) {
  const npm = packages.split(' ');
  const name = packages.replace(/(.)@.*/, '$1');
  return {
    name,
    npm,
    async check({ cluster, write }) {
      const program = write(`${name.replace(/\W/g, '')}.js`, source);
      const options = Object.entries(files).map(([file, content]) => `--file=${write(file, content)}`);
      assert.deepEqual(JSON.parse((await cluster('run', program, '--timeout-ms', '120000', ...options)).stdout), [expected]);
    },
  };
}

/** A BAM file and its index, with reads of four bases at these positions of `chr1`. @param {number[]} positions */
function bamFiles(positions) {
  const words = (/** @type {number[]} */ ...values) => Buffer.from(Int32Array.from(values).buffer);
  const block = (/** @type {Buffer[]} */ ...parts) => {
    const rest = gzipSync(Buffer.concat(parts)).subarray(10);
    return Buffer.concat([Buffer.from('1f8b08040000000000ff060042430200', 'hex'), words(rest.length + 17).subarray(0, 2), rest]);
  };
  const bin = 4681;
  const header = block(Buffer.from('BAM\x01'), words(0, 1, 5), Buffer.from('chr1\0'), words(10000));
  const reads = block(...positions.flatMap((position) =>
    [words(44, 0, position, (bin << 16) | 2, 1, 4, -1, -1, 0), Buffer.from('r\0'), words(4 << 4), Buffer.from('1248ffffffff', 'hex')]));
  const [first, end] = [header.length << 16, (header.length + reads.length) << 16];
  return {
    'reads.bam': Buffer.concat([header, reads, block()]),
    'reads.bam.bai': Buffer.concat([Buffer.from('BAI\x01'), words(1, 1, bin, 1, first, 0, end, 0, 1, first, 0)]),
  };
}

/** DuckDB as its README starts it, with one query. @type {(module: string, bundles: string, query: string) => string} */
const duckdb = (module, bundles, query) => `
  import * as duckdb from '${module}';
  const bundle = await duckdb.selectBundle(${bundles});
  const url = URL.createObjectURL(new Blob([\`importScripts("\${bundle.mainWorker}");\`], { type: 'text/javascript' }));
  const db = new duckdb.AsyncDuckDB(new duckdb.VoidLogger(), new Worker(url));
  await db.instantiate(bundle.mainModule, bundle.pthreadWorker);
  export default async () => [Number((await (await db.connect()).query("${query}")).getChildAt(0).get(0))];`;

export default [
  library('lodash@4.18.1', [[1, 2], [3]], `
    import _ from 'lodash';
    export default () => [_.chunk([1, 2, 3], 2)];`),
  library('mathjs@15.3.0', '2 * x + 1', `
    import { derivative } from 'mathjs';
    export default () => [derivative('x^2 + x', 'x').toString()];`),
  library('simple-statistics@8.0.0', 2, `
    import { standardDeviation } from 'simple-statistics';
    export default () => [standardDeviation([2, 4, 4, 4, 5, 5, 7, 9])];`),
  library('chess.js@1.4.0', 20, `
    import { Chess } from 'chess.js';
    export default () => [new Chess().moves().length];`),
  library('pdf-lib@1.17.1', 1, `
    import { PDFDocument } from 'pdf-lib';
    export default async () => {
      const pdf = await PDFDocument.create();
      pdf.addPage().drawText('Hello');
      return [(await PDFDocument.load(await pdf.save())).getPageCount()];
    };`),
  library('hash-wasm@4.13.0', '900150983cd24fb0d6963f7d28e17f72', `
    import { md5 } from 'hash-wasm';
    export default async () => [await md5('abc')];`),
  library('papaparse@5.7.2', [{ a: '1', b: 'x,y' }], `
    const Papa = require('papaparse');
    module.exports = () => [Papa.parse('a,b\\n1,"x,y"', { header: true }).data];`),
  library('cheerio@1.2.0', 'Hello', `
    import * as cheerio from 'cheerio';
    export default () => [cheerio.load('<h2 class="title">Hello</h2>')('h2.title').text()];`),
  library('ml-random-forest@2.1.0', [0, 1], `
    import { RandomForestClassifier } from 'ml-random-forest';
    export default () => {
      const rows = Array.from({ length: 40 }, (_, i) => [i, 2 * i, -i]);
      const forest = new RandomForestClassifier({ seed: 3, maxFeatures: 0.8, replacement: true, nEstimators: 25 });
      forest.train(rows, rows.map(([i]) => Number(i >= 20)));
      return [forest.predict([rows[2], rows[37]])];
    };`),
  {
    name: 'jimp',
    npm: ['jimp@1.6.0'],
    /** @param {import('./harness.mjs').Harness} harness */
    async check(harness) {
      harness.write('jimp.js', `
        import { Jimp } from 'jimp';
        export default () => new Jimp({ width: 8, height: 8, color: 0xff0000ff }).getBuffer('image/jpeg');`);
      harness.write('jimp-in/a.jpg', 'x');
      await harness.cluster('map', 'jimp.js', '--input', 'jimp-in', '--output', 'jimp-out');
      assert.equal(harness.read('jimp-out/a.jpg').toString('hex', 0, 2), 'ffd8');
    },
  },
  library('sql.js@1.17.0', 42, `
    import initSqlJs from 'sql.js';
    const SQL = await initSqlJs({ locateFile: (file) => 'https://sql.js.org/dist/' + file });
    export default () => new SQL.Database().exec('select 6 * 7')[0].values[0];`),
  library('pdfjs-dist@6.5.438 pdf-lib@1.17.1', 'Hello', `
    import { PDFDocument } from 'pdf-lib';
    import { getDocument } from 'pdfjs-dist/legacy/build/pdf.mjs';
    export default async () => {
      const written = await PDFDocument.create();
      written.addPage().drawText('Hello');
      const pdf = await getDocument({ data: await written.save() }).promise;
      return (await (await pdf.getPage(1)).getTextContent()).items.map((item) => item.str);
    };`),
  library('@jsquash/jpeg@2.2.0', [16, 8], `
    import { decode, encode } from '@jsquash/jpeg';
    export default async () => {
      const { width, height } = await decode(await encode(new ImageData(16, 8)));
      return [[width, height]];
    };`),
  library('@ffmpeg/core@0.12.10', 'ID3', `
    import createFFmpegCore from '@ffmpeg/core';
    export default async () => {
      const ffmpeg = await createFFmpegCore();
      ffmpeg.exec('-f', 'lavfi', '-i', 'sine=duration=0.2', 'tone.mp3');
      return [String.fromCharCode(...ffmpeg.FS.readFile('tone.mp3').subarray(0, 3))];
    };`),
  library('highs@1.15.4', 11, `
    import loadHighs from 'highs';
    const highs = await loadHighs();
    const problem = 'Maximize\\n obj: 3 x + 2 y\\nSubject To\\n c: x + y <= 4\\nBounds\\n x <= 3\\nEnd';
    export default () => [highs.solve(problem).ObjectiveValue];`),
  library('tesseract.js@7.0.0 @tesseract.js-data/eng@1.0.0', 'Hello world', `
    import { createWorker } from 'tesseract.js';
    export default async () => {
      const canvas = new OffscreenCanvas(400, 80);
      const context = canvas.getContext('2d');
      context.fillStyle = 'white';
      context.fillRect(0, 0, 400, 80);
      Object.assign(context, { fillStyle: 'black', font: '48px sans-serif' }).fillText('Hello world', 20, 56);
      const worker = await createWorker('eng');
      const { data } = await worker.recognize(canvas);
      await worker.terminate();
      return [data.text.trim()];
    };`),
  library('@gmod/bam@7.9.1', [[200, 'ACGT']], `
    import { BamFile } from '@gmod/bam';
    export default async () => {
      const bam = new BamFile({ bamUrl: 'reads.bam', baiUrl: 'reads.bam.bai' });
      await bam.getHeader();
      return [(await bam.getRecordsForRange('chr1', 150, 250)).map((read) => [read.start, read.seq])];
    };`, bamFiles([100, 200, 300])),
  library('stockfish@19.0.0', 'bestmove a1a8', `
    export default () => new Promise((resolve) => {
      const engine = new Worker('node_modules/stockfish/bin/stockfish-19-lite-single.js');
      engine.onmessage = ({ data }) => data.startsWith('bestmove') && resolve([data]);
      for (const command of ['uci', 'position fen 6k1/5ppp/8/8/8/8/8/R3K3 w - - 0 1', 'go depth 5']) engine.postMessage(command);
    });`),
  library('@imagemagick/magick-wasm@0.0.43', 4, `
    import { ImageMagick, MagickColors, initializeImageMagick } from '@imagemagick/magick-wasm';
    await initializeImageMagick(new URL('@imagemagick/magick-wasm/magick.wasm', import.meta.url));
    export default () => ImageMagick.read(MagickColors.Red, 16, 8, (image) => {
      image.resize(8, 8);
      return [image.height];
    });`),
  library('zxing-wasm@3.1.8', 'Hello', `
    import { readBarcodes, writeBarcode } from 'zxing-wasm';
    export default async () => (await readBarcodes((await writeBarcode('Hello', { scale: 3 })).image)).map(({ text }) => text);`),
  library('kuromoji@0.1.2', ['猫', 'が', '好き'], `
    import kuromoji from 'kuromoji';
    export default () => new Promise((resolve, reject) => kuromoji.builder({ dicPath: 'node_modules/kuromoji/dict/' })
      .build((error, tokenizer) => (error ? reject(error) : resolve([tokenizer.tokenize('猫が好き').map((it) => it.surface_form)]))));`),
  library('gdal3.js@2.8.1', 111319, `
    import initGdalJs from 'gdal3.js';
    const Gdal = await initGdalJs({ path: 'https://cdn.jsdelivr.net/npm/gdal3.js@2.8.1/dist/package' });
    export default async () => {
      const { datasets } = await Gdal.open(new File(['{"type":"Point","coordinates":[1,0]}'], 'point.geojson'));
      const output = await Gdal.ogr2ogr(datasets[0], ['-f', 'GeoJSON', '-t_srs', 'EPSG:3857']);
      return [Math.round(JSON.parse(new TextDecoder().decode(await Gdal.getFileBytes(output))).features[0].geometry.coordinates[0])];
    };`),
  // This release has Parquet built in. Current ones download it as an extension, which the package lacks.
  library('duckdb-parquet@npm:@duckdb/duckdb-wasm@1.28.0', 3, duckdb(
    'duckdb-parquet',
    "{ mvp: { mainModule: 'https://unpkg.com/duckdb-parquet/dist/duckdb-eh.wasm', mainWorker: 'https://unpkg.com/duckdb-parquet/dist/duckdb-browser-eh.worker.js' } }",
    "select count(*) from 'https://job.invalid/nested.parquet'",
  ), { 'nested.parquet': fs.readFileSync(path.join(ROOT, 'crates/datasets/tests/fixtures/nested.parquet')) }),
  library('webr@0.6.1', [1, 2], `
    import { WebR } from 'webr';
    const webR = new WebR({ baseUrl: 'https://cdn.jsdelivr.net/npm/webr@0.6.1/dist/' });
    await webR.init();
    export default async () => {
      const table = await new webR.RDataFrame({ x: [1, 2, 3, 4], y: [3, 5, 7, 9] });
      return [await (await webR.evalR('round(coef(lm(y ~ x, table)), 6)', { env: { table } })).toArray()];
    };`),
];
