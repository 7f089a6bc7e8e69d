import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';

/** Runs a page's script without its WebAssembly, and returns its globals. */
async function run(name, globals) {
  const source = readFileSync(new URL(name, import.meta.url), 'utf8').replace(/^import .*/m, '');
  const scope = { async init() {}, ...globals };
  scope.self = scope;
  await runInNewContext(`(async () => {${source}})()`, scope);
  return scope;
}

test('the runtime starts no nested worker, which can deadlock Firefox', async () => {
  const { unpack } = await run('worker-runtime.js', {
    start_runtime() {},
    MessageChannel,
    postMessage({ packed, hash }, [port]) {
      port.postMessage(hash === 'right' ? `un${packed}` : null);
      port.close();
    },
  });
  assert.equal(await unpack('packed', 'right'), 'unpacked');
  await assert.rejects(unpack('packed', 'wrong'));
});

test('a bundle is unpacked although the storage never responds', async () => {
  let onMessage, posted;
  await run('unpack.js', {
    Blob,
    Unpacker: class {
      unpack = (bytes) => bytes;
      hash = () => 'hash';
    },
    indexedDB: { open: () => ({}) },
    setTimeout: (callback) => setTimeout(callback),
    addEventListener: (_, listener) => (onMessage = listener),
    postMessage: (file) => (posted = file),
    close() {},
  });
  await onMessage({ data: { packed: new Blob(['bytes']), hash: 'hash' } });
  assert.equal(await posted.text(), 'bytes');
});
