// Extracts the text of each PDF file in a directory, with PDF.js.
//
//   npm install
//   cluster map extract.js --input documents --output texts --output-name '{stem}.txt'
//
// The library's default build runs only in the newest browsers, so this imports the legacy build.
import { GlobalWorkerOptions, getDocument } from 'pdfjs-dist/legacy/build/pdf.mjs';

GlobalWorkerOptions.workerSrc = new URL('pdfjs-dist/legacy/build/pdf.worker.min.mjs', import.meta.url).href;

// Without its character maps, PDF.js drops Chinese, Japanese and Korean text.
const CHARACTER_MAPS = { cMapUrl: 'node_modules/pdfjs-dist/cmaps/', cMapPacked: true, useWorkerFetch: true };

export default async ({ file }) => {
  const pdf = await getDocument({ data: file.bytes(), ...CHARACTER_MAPS }).promise;
  try {
    const pages = [];
    for (let number = 1; number <= pdf.numPages; number += 1) {
      const { items } = await (await pdf.getPage(number)).getTextContent();
      pages.push(items.map(({ str, hasEOL }) => (hasEOL ? `${str}\n` : str)).join(''));
    }
    return pages.join('\n\n');
  } finally {
    await pdf.loadingTask.destroy();
  }
};
