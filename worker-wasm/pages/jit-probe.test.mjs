// The probe in real engines. The engine is Node's, or with `ENGINE=jsc` Safari's, which can also run without its JIT compiler.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

const source = readFileSync(new URL('jit-probe.js', import.meta.url), 'utf8');

function probe(engine, flags) {
  const script = `${source};lacksJit().then(globalThis.print ?? console.log)`;
  return JSON.parse(execFileSync(engine, [...flags, '-e', script], { encoding: 'utf8', timeout: 60000 }));
}

const CASES = process.env.ENGINE === 'jsc'
  ? [['jsc', [], false], ['jsc', ['--useOMGJIT=0'], false], ['jsc', ['--useJIT=0'], true]]
  : [[process.execPath, [], false], [process.execPath, ['--liftoff-only'], false]];

for (const [engine, flags, expected] of CASES) {
  test(`an engine with the flags [${flags}] ${expected ? 'lacks' : 'has'} a JIT compiler`, () => {
    assert.equal(probe(engine, flags), expected);
  });
}

test('a compiler is not accused because other programs take the CPU for most windows', async () => {
  // Four of five windows seem to take a hundred times as long.
  let [windows, offset, start] = [0, 0, undefined];
  const now = () => {
    if (start !== undefined && windows % 5 !== 0) offset += 300;
    const time = performance.now() + offset;
    if (start === undefined) [start, windows] = [time, windows + 1];
    else if (time - start >= 3) start = undefined;
    return time;
  };
  const lacksJit = new Function('performance', `${source}\nreturn lacksJit;`)({ now });
  assert.equal(await lacksJit(), false);
});
