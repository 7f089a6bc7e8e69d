// Every runtime, every way to miss or lose a file, and every reader of results. The end-to-end test `projects::verdicts` runs this.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';

import { Cluster } from '../../clients/js/src/index.ts';
import { BIN, Harness, ROOT } from './harness.mjs';

const harness = new Harness();
const SOURCES = path.join(import.meta.dirname, 'verdicts');
const WORK = harness.path('project/work');
// The step that lacks something, the local file or variable that makes that matter, and what the doubt says.
const MISSES = [
  ['read:rates.json', 'project/work/rates.json', /rates\.json/],
  ['read:tables/2026/a.csv', 'project/work/tables/2026/a.csv', /a\.csv/],
  ['read:../settings.ini', 'project/settings.ini', /settings\.ini/],
  ['read:~/.scalerc', 'home/.scalerc', /\.scalerc/],
  [`read:${harness.path('far/away.txt')}`, 'far/away.txt', /away\.txt/],
  ['list:photos', 'project/work/photos/a.png', /photos/],
  ['list:ref', 'project/work/ref/unsent.txt', /ref/],
  ['probe:cache/#.bin,read:after.cfg', 'project/work/after.cfg', /after\.cfg/],
  ['probe:parts/#.bin', 'project/work/parts/1199.bin', /parts\/.*\.bin/],
  ['update:state.txt', 'project/work/state.txt', /state\.txt/],
  ['variable', undefined, /VERDICT_SCALE/],
];
const SENT = ['ref/words.txt', '../above.txt', harness.path('home/own.txt'), 'tree/a.txt'];
// The last step replaces a file of an earlier run, which is no miss.
const READ_SENT = 'read:ref/words.txt,read:../above.txt,read:~/own.txt,replace:earlier/run/out.txt';
const LIST_TREE = 'list:tree,list:tree/empty';
const FILE_FLAGS = SENT.with(-1, 'tree').flatMap((it) => ['--file', it]);
const FUNCTIONS = {
  JavaScript: (steps) => ['function.mjs', '--arg', `steps=${steps}`],
  Python: (steps) => ['steps.py', '--arg', `steps=${steps}`],
  WASI: (steps) => ['steps.wasm', '--', steps],
};
const SCRIPTS = ['script.mjs', 'steps.py', 'steps.wasm'];

let client, python, pythonLines;

async function cluster(words, { cwd = WORK, ...env } = {}) {
  const child = spawn(path.join(BIN, 'cluster'), words, { cwd, env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] });
  const [stdout, stderr] = await Promise.all([child.stdout, child.stderr].map(async (it) => (await it.toArray()).join('')));
  const code = child.exitCode ?? await new Promise((resolve) => child.on('exit', resolve));
  return { code, stdout, stderr, job: /^Job (\S+)/m.exec(stderr)?.[1] };
}

/** Each returns the reason why it refuses a job's results, or an empty string. None knows where the job came from. */
const READERS = {
  async command(job) {
    const { code, stderr } = await cluster(['results', job], { XDG_CACHE_HOME: harness.path('other-cache') });
    return code === 0 ? '' : stderr;
  },
  javascript: (job) => client.job(job).result().then(() => '', (error) => error.message),
  async python(job) {
    python.stdin.write(`${JSON.stringify([job, process.env.VERDICT_SCALE ?? null])}\n`);
    return (await pythonLines.next()).value;
  },
};

/** Checks a verdict that is stored: it holds although this machine no longer has the cause. */
async function assertRejected(job, outcome, doubt) {
  for (const [name, read] of Object.entries(READERS)) assert.match(await read(job), doubt, name);
  const state = await client.job(job).status();
  assert.deepEqual([state.condition.outcome, state.condition.verdict], [outcome, 'rejected']);
  assert.ok(!state.doubt.includes(harness.path('home')), state.doubt);
  const word = outcome === 'doubted' ? 'in doubt' : 'failed';
  for (const filter of [[], ['--search', job]]) assert.match((await cluster(['jobs', ...filter])).stdout, new RegExp(`^${job}.* ${word}`, 'm'));
  const retried = await cluster(['retry', job]);
  assert.match(`${retried.code} ${retried.stderr}`, new RegExp(`^4 [^]*${doubt.source}`));
}

/** Gives this machine a file or the variable. Returns the function that takes it away. */
function provide(file) {
  if (file === undefined) {
    process.env.VERDICT_SCALE = '3';
    return () => delete process.env.VERDICT_SCALE;
  }
  const directory = fs.mkdirSync(path.dirname(harness.path(file)), { recursive: true });
  harness.write(file, '3');
  return () => fs.rmSync(directory ?? harness.path(file), { recursive: true });
}

before(async () => {
  await harness.connect(2);
  for (const it of SENT) harness.write(path.relative(harness.directory, path.resolve(WORK, it)), 'sent');
  fs.mkdirSync(path.join(WORK, 'tree/empty'));
  harness.write('project/work/earlier/run/out.txt', 'earlier');
  for (const name of ['calls.py', 'steps.py', 'steps.mjs']) fs.copyFileSync(path.join(SOURCES, name), path.join(WORK, name));
  harness.write('project/work/function.mjs', "import { run } from './steps.mjs';\nexport default (_, { args }) => run(args.steps);\n");
  harness.write('project/work/script.mjs', `import fs from 'node:fs';\nimport { run } from './steps.mjs';
fs.writeFileSync(process.argv[3], String(run(process.argv[2])));\n`);
  const flags = ['--edition', '2024', '-C', 'strip=symbols', '--target', 'wasm32-wasip1', '-o', path.join(WORK, 'steps.wasm')];
  await harness.exec('rustc', ...flags, path.join(SOURCES, 'steps.rs'));
  // esbuild and Node's modules are downloaded with the user's own settings, and kept in the user's own cache.
  const home = process.env.HOME;
  Object.assign(process.env, { XDG_CACHE_HOME: `${home}/.cache`, NPM_CONFIG_USERCONFIG: `${home}/.npmrc` }, harness.env, { HOME: harness.path('home') });
  process.chdir(WORK);
  client = new Cluster();
  const env = { ...process.env, PYTHONPATH: path.join(ROOT, 'clients/python/src') };
  python = spawn('python3', ['-B', path.join(SOURCES, 'read.py')], { env, stdio: ['pipe', 'pipe', 'ignore'] });
  pythonLines = createInterface(python.stdout)[Symbol.asyncIterator]();
  console.warn = () => {};
});

after(async () => {
  python?.stdin.end();
  await harness.close();
});

test('a JavaScript program that looks for a name among its `files` lacks that file', async () => {
  harness.write('project/work/fallback.js', `export default (_, job) =>
  [files['a.json']?.json() ?? 1, 'b.json' in job.files, Object.hasOwn(files, 'c.json')];`);
  const job = (await cluster(['run', '--detach', 'fallback.js'])).stdout.trim();
  assert.deepEqual(await client.job(job).result(), [1, false, false]);
  for (const name of ['a.json', 'b.json', 'c.json']) {
    const remove = provide(`project/work/${name}`);
    assert.match(await READERS.javascript(job), new RegExp(name));
    remove();
  }
});

for (const [runtime, program] of Object.entries(FUNCTIONS)) {
  test(`each reader notices each miss of a ${runtime} program`, async () => {
    // Only the submitter knows the names in a WASI module, and the files that it has sent.
    const misses = MISSES.filter(([steps]) => steps !== 'list:ref' && (runtime !== 'WASI' || steps !== 'variable'));
    const steps = [READ_SENT, ...misses.map(([it]) => it)].join();
    const job = (await cluster(['run', '--detach', ...FILE_FLAGS, ...program(steps)])).stdout.trim();
    assert.equal(Number(await client.job(job).result()), 3);
    for (const [steps, file, doubt] of misses) {
      const remove = provide(file);
      for (const [name, read] of Object.entries(READERS)) assert.match(await read(job), doubt, `${name}: ${steps}`);
      remove();
    }
    for (const [name, read] of Object.entries(READERS)) assert.equal(await read(job), '', name);
    assert.equal((await client.job(job).status()).condition.verdict, 'pending');

    // The submitter's machine judges from any directory, and for good.
    const remove = provide('project/settings.ini');
    assert.equal((await cluster(['results', job], { cwd: harness.path('home') })).code, 4);
    remove();
    await assertRejected(job, 'doubted', /settings\.ini/);
  });

  test(`the waiting command judges a ${runtime} program`, async () => {
    const run = () => cluster(['run', ...FILE_FLAGS, ...program(`list:ref,${LIST_TREE},variable`)]);
    const honest = await run();
    assert.deepEqual([honest.code, Number(honest.stdout)], [0, 3], honest.stderr);
    assert.deepEqual((await client.job(honest.job).status()).condition, { working: false, outcome: 'result' });
    for (const [, file, doubt] of MISSES.filter(([steps]) => ['list:ref', 'variable'].includes(steps))) {
      const remove = provide(file);
      const { code, job } = await run();
      remove();
      assert.equal(code, 4);
      await assertRejected(job, 'doubted', doubt);
    }
    const lost = await cluster(['run', ...FILE_FLAGS, ...program('write:lost.txt')]);
    assert.match(`${lost.code} ${lost.stderr}`, /^3 [^]*(lost\.txt|fs\.mkdirSync)/);
  });
}

for (const script of SCRIPTS) {
  test(`an item of ${script} fails for each file that it misses or loses`, async () => {
    const map = async (values) => {
      fs.rmSync(path.join(WORK, 'out'), { recursive: true, force: true });
      fs.mkdirSync(path.join(WORK, 'out'));
      return { ...await cluster(['map', ...FILE_FLAGS, script, '{}', 'out/{#}', ':::', ...values]), written: fs.readdirSync('out') };
    };
    const steps = MISSES.map(([it]) => it);
    const honest = await map([`${READ_SENT},${LIST_TREE}`, ...steps]);
    assert.deepEqual([honest.code, honest.written.length, fs.readFileSync('out/1', 'utf8')], [0, 1 + steps.length, '5'], honest.stderr);
    for (const [name, read] of Object.entries(READERS)) assert.equal(await read(honest.job), '', name);

    const removals = MISSES.map(([, file]) => provide(file));
    // A WASI program gets all variables at once, so each item that asks for its home directory lacks the variable too.
    const doubted = await map([...steps, 'write:lost.txt', 'write:~/results/lost.txt', 'read:ref/words.txt']);
    for (const remove of removals) remove();
    assert.deepEqual([doubted.code, doubted.written], [4, [String(steps.length + 3)]], doubted.stderr);
    await assertRejected(doubted.job, 'doubted', /rates\.json/);

    await assertRejected((await map(['exit', 'exit:'])).job, 'error', /2 of 2 items/);
  });
}

test('a Python call fails for each file that it misses or loses', async () => {
  const env = { ...process.env, PYTHONPATH: path.join(ROOT, 'clients/python/src') };
  const rows = [...MISSES, ['write:lost.txt', 'project/work/lost.txt', /lost\.txt/]];
  const removals = rows.map(([, file]) => provide(file));
  const steps = ['read:ref/words.txt,read:absent.txt', ...rows.map(([it]) => it)];
  const child = spawn('python3', ['-B', 'calls.py', ...steps], { env: { ...env, VERDICT_SCALE: '3' }, stdio: ['ignore', 'pipe', 'inherit'] });
  const [honest, ...outcomes] = JSON.parse((await child.stdout.toArray()).join(''));
  for (const remove of removals) remove();
  assert.equal(honest, '1');
  // A call has no home directory unless it gets the variable.
  rows.forEach(([steps, , doubt], at) => assert.match(outcomes[at], steps.includes('~') ? /variable HOME/ : doubt, steps));
});

test('a client cannot send a JavaScript module whose slots would repeat their random numbers', async () => {
  const file = harness.write('project/work/draw.mjs', 'const rng = mulberry32(42);\nexport default () => rng();\n');
  await assert.rejects(client.run(file, { units: 4 }), /random generator in `rng`/);
});
