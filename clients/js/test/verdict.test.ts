import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { test } from 'node:test';

import { Origin, type Questions } from '../src/verdict.ts';

interface Vectors {
  files: string[];
  sent: string[];
  variables: string[];
  cases: { questions: Questions; code?: string; names?: string }[];
}

void test('the answers to questions are those of the shared vectors', (t) => {
  const json = fs.readFileSync(new URL('../../../shared/testdata/questions.json', import.meta.url), 'utf8');
  const { files, sent, variables, cases } = JSON.parse(json) as Vectors;
  const [root, cwd] = [fs.mkdtempSync(path.join(os.tmpdir(), 'verdict-')), process.cwd()];
  t.after(() => {
    process.chdir(cwd);
    fs.rmSync(root, { recursive: true });
  });
  for (const file of files.map((it) => path.join(root, it))) {
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, '');
  }
  process.chdir(path.join(root, 'project/work'));
  t.mock.method(os, 'homedir', () => path.join(root, 'home'));
  t.mock.property(process, 'env', Object.fromEntries(variables.map((name) => [name, '1'])));
  for (const { questions, code = '', names } of cases) {
    const doubt = new Origin({ code }, sent.map((it) => path.join(root, it))).doubt(questions);
    assert.ok(names === undefined ? doubt === undefined : doubt?.includes(names), `${JSON.stringify(questions)}: ${String(doubt)}`);
    assert.ok(!doubt?.includes(root), doubt);
  }
});
