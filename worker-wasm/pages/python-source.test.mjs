// The reader of pickled definitions, on the output of Python's pickle.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

const script = readFileSync(new URL('python-source.js', import.meta.url), 'base64');
const { functionsIn } = await import(`data:text/javascript;base64,${script}`);

// [1.5, 2**70, b"K\x01\x8c\x01x\x89t", "def data(): pass", ("a.py", 300, "def é(): pass\n", False)]
const MIXED = 'gAWVVgAAAAAAAABdlChHP/gAAAAAAACKCQAAAAAAAAAAQEMHSwGMAXiJdJSMEGRlZiBkYXRhKCk6IHBhc3OUKIwEYS5weZRNLAGMD2RlZiDDqSgpOiBwYXNzCpSJdJRlLg==';
// ("a.py", 1, "class B: pass", True)
const CLASS = Buffer.from('gAWVHgAAAAAAAAAojARhLnB5lEsBjA1jbGFzcyBCOiBwYXNzlIh0lC4=', 'base64');

test('definitions are found in args and files, and data is not', async () => {
  const args = JSON.stringify({ calls: { definitions: [['a', MIXED], ['b', null]], initializer: null } });
  assert.equal(await functionsIn(args, new Blob([CLASS])), 'def é(): pass\n\nclass B: pass');
});

test('other args and broken pickles give nothing', async () => {
  for (const args of ['', 'null', '{"calls":{"definitions":[["a","?"]]}}']) {
    assert.equal(await functionsIn(args, CLASS.subarray(0, -6), Buffer.alloc(20, 0x8e)), '');
  }
});
