// The browsers in which language runtimes are told to avoid WebAssembly GC.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import vm from 'node:vm';
import { sourceOf } from './module-source.mjs';

const SOURCE = sourceOf('shards/languages');
const IPHONE = 'Mozilla/5.0 (iPhone; CPU iPhone OS 18_6 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko)';
const IPAD = 'Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko)';

for (const [browser, userAgent, expected] of [
  ['Safari 18 on an iPhone', `${IPHONE} Version/18.6 Mobile/15E148 Safari/604.1`, true],
  ['Safari 18 on an iPad', `${IPAD} Version/18.3 Safari/605.1.15`, true],
  ['Chrome on an iPhone', `${IPHONE} CriOS/133.0.6943.84 Mobile/15E148 Safari/604.1`, true],
  ['Safari 26', `${IPHONE} Version/26.0 Mobile/15E148 Safari/604.1`, false],
  ['Chrome', 'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36', false],
  ['Firefox', 'Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0', false],
]) {
  test(`WebAssembly GC is ${expected ? 'avoided' : 'used'} in ${browser}`, () => {
    assert.equal(vm.runInNewContext(`${SOURCE};hasUnsafeWasmGc`, { userAgent }), expected);
  });
}
