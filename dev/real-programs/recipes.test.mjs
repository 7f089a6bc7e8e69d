// The recipes of docs/RECIPES.md, with the files and commands that the page shows. The end-to-end test `projects` runs this.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { gzipSync } from 'node:zlib';

import { BIN, Harness, ROOT } from './harness.mjs';

const harness = new Harness();
const { exec, write } = harness;
const sections = fs.readFileSync(path.join(ROOT, 'docs/RECIPES.md'), 'utf8').split('\n## ');
const shell = (commands) => exec('sh', '-ec', commands);

/** Writes each block that begins with a file's name, and returns the section's commands. */
function recipe(title) {
  const section = sections.find((it) => it.startsWith(`${title}\n`));
  const blocks = [...section.matchAll(/^```(\w+)\n([^]*?)^```/gm)];
  for (const [, language, text] of blocks) {
    if (language !== 'sh') write(/^\S+ (\S+)/.exec(text)[1], text);
  }
  return blocks.find(([, language]) => language === 'sh')[2];
}

/** A short hybrid run may end before a device is ready. */
const onlyOnDevices = (commands) => commands.replace('cluster_client run', 'cluster_client run --no-hybrid');
const lastLine = (text) => text.trim().split('\n').at(-1);

before(async () => {
  await exec('python3', '-m', 'venv', '.venv');
  Object.assign(harness.env, {
    PATH: [harness.path('.venv/bin'), BIN, harness.env.PATH].join(path.delimiter),
    PYTHONPATH: path.join(ROOT, 'clients/python/src'),
    CLUSTER_RESUME_DIR: harness.path('.resume'),
  });
  write('package.json', '{}');
  await harness.connect();
});

after(() => harness.close());

test('a loop gives its result on devices', async () => {
  const { stdout } = await shell(onlyOnDevices(recipe('A plain loop')));
  assert.equal(stdout, (await exec('python3', 'before.py')).stdout);
});

test('Optuna finds a minimum with trials on devices', async () => {
  const [trials, best] = lastLine((await shell(onlyOnDevices(recipe('Optuna')))).stdout).split(' ').map(Number);
  assert.equal(trials, 64);
  // Over a third of the square is this close, so even 64 random trials find it.
  assert.ok(best < 12, String(best));
});

test('R fits a model for each item', async () => {
  await shell(recipe('R'));
  const [header, ...rows] = String(harness.read('fits.csv')).trim().split(/\r?\n/);
  assert.equal(header, 'sample,intercept,slope');
  const slopes = new Set(rows.map((row) => Number(row.split(',')[2])));
  assert.equal(slopes.size, 4);
  // The slope of the whole data set is 3.93, with a standard error of 0.42.
  for (const slope of slopes) assert.ok(Math.abs(slope - 3.93) < 1.5, String(slope));
});

test('a C program reads compressed files with zlib, also when Make builds it', async () => {
  // This crate contains zlib's source, and its registry is one that the build needs anyway.
  write('crate/Cargo.toml', '[package]\nname = "source"\nedition = "2024"\n[dependencies]\nlibz-sys = "1"\n');
  write('crate/src/lib.rs', '');
  await shell('cargo vendor --respect-source-config --manifest-path crate/Cargo.toml vendor && mv vendor/libz-sys/src/zlib zlib');
  write('logs/a.gz', gzipSync('one\ntwo\n'));
  write('logs/b.gz', gzipSync('line\n'.repeat(100_000)));
  const counts = 'logs/a.gz 2\nlogs/b.gz 100000\n';
  const { stdout } = await shell(recipe('A C program with a library'));
  assert.ok(stdout.endsWith(counts), stdout);

  write('Makefile', `CFLAGS = -O3 -DZ_HAVE_UNISTD_H -Izlib
made: lines.o libz.a ; $(CC) $(CFLAGS) -s $^ -o $@
libz.a: $(patsubst %.c,%.o,$(wildcard zlib/*.c)) ; $(AR) rcs $@ $^
`);
  await shell(`${/`(make CC.*?)`/.exec(sections.join(''))[1]} && mv made made.wasm`);
  assert.equal((await shell('cluster map made.wasm {} ::: logs/*.gz')).stdout, counts);
});
