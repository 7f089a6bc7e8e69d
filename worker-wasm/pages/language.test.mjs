// Every catalogue has exactly the texts of the volunteer's pages.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { test } from 'node:test';

const read = (path) => readFileSync(new URL(path, import.meta.url), 'utf8');
const list = (path) => readdirSync(new URL(path, import.meta.url), { recursive: true }).sort();
const found = (text, pattern) => Array.from(text.matchAll(pattern), (it) => it[1].trim());

const html = read('not-found.html') + read('worker.html').replace(/<noscript>.*/s, '');
const rust = list('../src/page').filter((it) => it.endsWith('.rs')).map((it) => read(`../src/page/${it}`)).join('');
const english = new Set([
  ...found(html, />([^<]*[a-z][^<]*)</g),
  ...found(html, /aria-label="([^"]+)"/g),
  ...found(rust.replace(/\\\n\s*/g, '').replaceAll('\\u{a0}', '\xa0'), /\btr\(\s*"([^"]+)"/g),
  ...found(read('worker-gpu.js'), /'([A-Z][^'\n]+\.)'/g),
  ...found(read('floor.js').replace(/' \+\s+'/g, ''), /'(WebAssembly is [^']+|This browser [^']+)'/g),
]);

for (const file of list('.').filter((it) => it.startsWith('text-'))) {
  test(`${file} is complete`, () => {
    const texts = JSON.parse(read(file));
    assert.ok(read('language.js').includes(file), 'language.js does not list it');
    assert.deepEqual([...english].filter((it) => !texts[it]), []);
    for (const [key, text] of Object.entries(texts)) {
      assert.ok(english.has(key), `unused: ${key}`);
      assert.equal(text.split('{}').length, key.split('{}').length, `placeholders: ${key}`);
    }
  });
}
