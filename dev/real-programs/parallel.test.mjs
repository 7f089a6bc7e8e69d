// The same command lines through GNU parallel and `cluster map`. The end-to-end test `projects::gnu_parallel` runs this.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { leftoverScript, NODE } from '../e2e/python/leftovers.mjs';
import { BIN, Harness, ROOT } from './harness.mjs';
import { pipInstall, RESVG } from './wasi.mjs';

const harness = new Harness();
const FILES = {
  'in/a.txt': 'one\ntwo\n',
  'in/b.txt': 'x\ny\nz',
  'in/a.txt.idx': 'index\n',
  "in/sub/it's, é.tar.txt": 'q\n',
  'data/large.bin': Buffer.from(Array.from({ length: 1_500_000 }, (_, at) => (at * 7) % 256)),
  'data/bytes.bin': Buffer.of(255, 0, 27, 13, 10),
  'data/empty.bin': '',
  'out/a.txt': 'old\n',
  '../above.txt': 'above\n',
  'list': 'in/a.txt\n\nin/b.txt',
  'pairs': 'a, 1\nb,2\n',
  'tables/2026/june.csv': 'name,n\n"a, b",1\nc,2\n',
  'tables/july.csv': 'name,n\nd,5\n',
  'bin/unit.txt': 'kg',
  'bin/helper.py': 'calls = []\n',
  'bin/total.py': `"""Adds up a column."""
import argparse, atexit, csv, json, logging, sys
from pathlib import Path
import helper

def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("table", type=Path)
    parser.add_argument("--output", type=Path)
    given = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format=f"{given.table.name}: %(message)s")
    atexit.register(print, "bye")
    helper.calls.append(given.table)
    total = sum(int(row["n"]) for row in csv.DictReader(given.table.open()))
    logging.info("%d calls", len(helper.calls))
    print(sys.argv, total, (Path(__file__).parent / "unit.txt").read_text(), end=" ")
    if given.output:
        given.output.parent.mkdir(parents=True, exist_ok=True)
        global left_open
        left_open = given.output.open("w")
        json.dump(total, left_open)
    return total == 5 and "five is too many"

if __name__ == "__main__":
    sys.exit(main())
`,
  'filter.py': 'import os, sys\nsys.stdout.buffer.write(sys.stdin.buffer.read()[::-1])\nsys.stdout.flush()\nos.write(2, b"done\\n")\n',
  'edit.py': 'import os, sys\nwith open(sys.argv[1], "r+") as file:\n    file.write("#")\nos.rename(sys.argv[2], sys.argv[3])\n',
  'optional.py': 'import os, sys\nprint(os.path.exists(sys.argv[1] + ".idx"))\n',
  'optional.js': "console.log(require('fs').existsSync(process.argv[2] + '.idx'));",
  'modified.py': 'import os, sys\nprint(os.stat(sys.argv[1]).st_mtime, os.stat("list").st_mtime)\n',
  'modified.js': "console.log([process.argv[2], 'list'].map((it) => require('fs').statSync(it).mtimeMs));",
  'listing.py': 'import glob, sys\nprint(sorted(glob.glob(sys.argv[1] + "/*")))\n',
  'variable.py': 'import os\nprint(os.environ.get("SCALE", 1))\n',
  'prefix.py': 'import os\nprint({name: value for name, value in os.environ.items() if name.startswith("MY_")})\n',
  'variable.js': 'console.log(process.env.SCALE ?? 1, { ...process.env }.OTHER);',
  'throw.py': 'print("before")\nraise ValueError("bad")\n',
  'bin/total.js': `#!/usr/bin/env node
const fs = require('fs');
const path = require('path');
const { parse } = require('csv-parse/sync');
let calls = 0;
function main([table, output]) {
  const total = parse(fs.readFileSync(table), { columns: true }).reduce((sum, row) => sum + Number(row.n), 0);
  console.log('%s: %d', table, total, { calls: ++calls }, fs.readFileSync(path.join(__dirname, 'unit.txt'), 'utf8'));
  setTimeout(() => fs.writeFile(output, String(total), () => console.error('saved')), 20);
  if (total === 5) process.exitCode = 3;
}
if (require.main === module) main(process.argv.slice(2));
`,
  'lines.mjs': `import fs from 'node:fs';
import readline from 'node:readline';
import { fileURLToPath } from 'node:url';
const input = process.argv[2] ? fs.createReadStream(process.argv[2]) : process.stdin;
export const isMain = process.argv[1] === fileURLToPath(import.meta.url);
for await (const line of readline.createInterface({ input })) process.stdout.write(\`\${isMain} \${line};\`);
process.exit(0);
console.log('unreachable');
`,
  'gzip.ts': `import fs from 'node:fs';
import zlib from 'node:zlib';
const [from, to]: string[] = process.argv.slice(2);
fs.createReadStream(from).pipe(zlib.createGzip()).pipe(zlib.createGunzip()).pipe(fs.createWriteStream(to));
`,
  'throw.js': "console.log('before');\n(async () => { await null; throw new Error('bad'); })();",
  'many.js': "for (let at = 0; at < 300; at += 1) require('fs').writeFileSync(`in/${at}.part`, String(at % 7).repeat(10_000));",
  'function.js': 'export default (item) => item;',
  'function.py': 'def run(item):\n    return item\n',
};

/** Runs a line of bash in a new copy of `FILES`, with these shell variables. */
function run(line, variables) {
  const top = harness.path('work');
  const directory = path.join(top, 'here');
  fs.rmSync(top, { recursive: true, force: true });
  for (const [name, content] of Object.entries(FILES)) harness.write(path.join('work/here', name), content);
  const env = { ...harness.env, PATH: `${BIN}:${process.env.PATH}`, PARALLEL_HOME: harness.path('.parallel'), PYTHONDONTWRITEBYTECODE: '1', ...variables };
  const ran = spawnSync('bash', ['-c', line], { cwd: directory, env, encoding: 'latin1', stdio: ['ignore', 'pipe', 'pipe'], maxBuffer: 1 << 26, timeout: 300_000 });
  const entries = fs.readdirSync(top, { recursive: true }).filter((name) => fs.statSync(path.join(top, name)).isFile()).sort();
  const described = (name) => [fs.lstatSync(path.join(top, name)).mode, fs.readFileSync(path.join(top, name), 'latin1')];
  return { ...ran, files: Object.fromEntries(entries.map((name) => [name, described(name)])) };
}

/** `$P` is the command, `$T` the program, and `$OURS` the options that only `cluster map` needs. */
const onCluster = (line, ours = '') => run(line.replace('$OURS', ours), { P: 'cluster map', T: harness.path('tool.wasm') });
/** `cluster map` adds lines of its own, such as the job's id and what it waits for. */
const linesAmong = (text, wanted) => text.split(/(?<=\n)/).filter((line) => wanted.includes(line)).join('');

before(async () => {
  const rustc = ['rustc', '--edition=2021', '-O', '-Cstrip=symbols', path.join(ROOT, 'dev/real-programs/tool.rs')];
  // The toolchain is that of the repository.
  for (const more of [['-o', harness.path('tool')], ['--target=wasm32-wasip1', '-o', harness.path('tool.wasm')]]) {
    const built = spawnSync(rustc[0], [...rustc.slice(1), ...more], { cwd: ROOT, encoding: 'utf8' });
    assert.equal(built.status, 0, built.stderr);
  }
  await harness.npmInstall('esbuild@0.28.2', '@jspm/core@2.1.0', 'node-inspect-extracted@3.3.4', 'csv-parse@6.1.0');
  harness.env.XDG_CACHE_HOME = harness.path('.cache');
  await harness.connect();
});

after(() => harness.close());

const SAME = [
  ['$P $T count {} ::: in/*.txt in/sub/*'],
  ["$P $T show ::: 007 3.10 'a,b c' '' '$HOME;' '{}' -x"],
  ['$P $T show {} {.} {/} {//} {/.} {#} ::: a.b/c .rc a/.b a. a/ a/b/ /a ./a.b ../a a.b.c a//b.x . .. /'],
  ['$P $T show x{}y {2} {-1.} {1/} {3} {0} {other} {{}} ::: d/a.x b ::: 1.y 2'],
  ['$P $T show ::: a b c :::+ 1 2 ::: x y'],
  ['$P $T show {#} ::: a b'],
  ['$P $T show :::: list pairs'],
  ['$P $T show :::: list ::::+ pairs'],
  ['$P -a list $T show ::: z'],
  ['$P $T show ::: a :::: data/empty.bin'],
  ['$P $T show :::'],
  ['$P $T show ::: a b ::::+ data/empty.bin'],
  ["$P --colsep , $T show ::: $'\\v a\\xc2\\xa0,\\xe3\\x80\\x80b\\r'"],
  ['ls in/*.txt | $P $T show --input {} --fast -- x'],
  ["$P $T show ::: $'a\\nb'"],
  ['$P --colsep , $T show {2} {1} {} :::: pairs'],
  [`$P $T 'show "a b" c\\ d' "'e'f" ::: g`],
  [`$P -q $T show 'a b' '"*"' '>' ::: g`],
  ['find in -type f | sort | $P $T count'],
  ['find in -type f -print0 | sort -z | $P -0 -k $T count {}'],
  ['ls in/*.txt | $P $T count {} :::: -'],
  [': | $P $T count'],
  ['$P $T cat ::: data/* in/b.txt in/a.txt'],
  ['$P $T cat data/large.bin {} ::: in/*.txt'],
  ['$P $T cat ::: ../above.txt ./in/../in/a.txt "$PWD/in/b.txt"'],
  ['$P $T upper {} {.}.up ::: in/*.txt in/sub/* data/* ../above.txt'],
  ['$P $T upper {} out/{/} ::: in/*.txt'],
  ['$P $T upper {} --to={.}.up ::: "$PWD/in/a.txt"'],
  ['$P $T upper {} -o{.}.up ::: in/a.txt'],
  ['$P $T upper {} missing/{/} ::: in/a.txt'],
  ['chmod 750 in/a.txt; ln -s in/b.txt link; $P $T upper {} {} ::: in/a.txt link'],
  ['ln in/a.txt twin; ln -s absent link; $P $T append {} more ::: twin link'],
  ['$P $T append {} more ::: in/a.txt new.txt'],
  ['$P $T move {} {.}.moved ::: in/*.txt'],
  [`$P "$T upper < {} > {.}.up" ::: in/*.txt data/large.bin`],
  ['$P $T list ::: in tables'],
  ['$P $OURS $T backup ::: in/*.txt', "--collect '{//}/*.bak'"],
  ['$P $OURS $T optional ::: in/*.txt', '--file {}.idx'],
  ['$P $OURS $T list in/{} ::: sub', '--file in'],
  ['A=b $P $OURS $T env ::: A', '--env A=b'],
  ['$P $T complain 500 ::: 0 1 0'],
  ['seq 50 | $P $T complain 1 0{3}'],
  ['$P $T count ::: in/a.txt missing.txt in/b.txt'],
  ['$P $OURS python3 bin/total.py {} --output sums/{/.}.json ::: tables/*.csv tables/*/*.csv missing.csv', '--file bin/unit.txt', 'traceback'],
  ['$P $OURS python3 bin/total.py ::: tables/*.csv tables/*/*.csv tables/*.csv', '--file bin/unit.txt'],
  ["$P python3 filter.py '<' {} ::: data/* in/a.txt"],
  ['$P python3 edit.py ::: in/a.txt ::: data/large.bin ::: "$PWD/moved.bin"'],
  ['$P python3 -u listing.py ::: in'],
  ['$P python3 throw.py ::: 1 2', '', 'traceback'],
  ['$P $OURS node bin/total.js {} {.}.sum ::: tables/*.csv tables/*/*.csv', '--file bin/unit.txt'],
  ['SCALE=2 $P $OURS node variable.js ::: a', '--env SCALE=2'],
  ['MY_SCALE=2 $P $OURS python3 prefix.py ::: a', '--env MY_SCALE=2'],
  ['$P node lines.mjs ::: in/*.txt'],
  ["$P node lines.mjs '<' {} ::: in/*.txt"],
  ['$P node throw.js ::: 1 2', '', 'traceback'],
  ['$P $T crash ::: last words', '', 'traceback'],
  ...['$T modified {} list', 'python3 modified.py', 'node modified.js'].map((command) =>
    [`touch -d @1600000000.25 in/a.txt data/large.bin; touch -d @7 list; $P $OURS ${command} ::: in/a.txt data/large.bin`, '--file list']),
];

for (const [line, ours, hasTraceback] of SAME) {
  test(`as GNU parallel: ${line}`, () => {
    const expected = run(line.replace('$OURS', ''), { P: 'parallel --keep-order', T: harness.path('tool') });
    const actual = onCluster(line, ours);
    assert.ok(actual.stdout === expected.stdout, `${actual.stdout.slice(0, 2000)}\nis not\n${expected.stdout.slice(0, 2000)}\n${actual.stderr}`);
    assert.equal(actual.status, expected.status === 0 ? 0 : 4, actual.stderr);
    assert.deepEqual(actual.files, expected.files);
    if (!hasTraceback) assert.equal(linesAmong(actual.stderr, expected.stderr), expected.stderr);
  });
}

for (let seed = 0; seed < Number(process.env.PROCESS_SEEDS ?? 1); seed += 1) {
  test(`a Node script that leaves state behind does as a native process does, with seed ${seed}`, () => {
    const { code, items } = leftoverScript(NODE, seed, 24);
    harness.write('leftovers.cjs', code);
    harness.write('leftovers.txt', items.map((it) => `${it.join(';')}\n`).join(''));
    // An item's exit code is printed by its exit handler.
    const line = `$P --colsep ';' node ${harness.path('leftovers.cjs')} {1} {2} {1}.open :::: ${harness.path('leftovers.txt')}`;
    const [expected, actual] = [run(line, { P: 'parallel --keep-order' }), onCluster(line)];
    assert.equal(actual.stdout, expected.stdout, actual.stderr);
    assert.deepEqual(actual.files, expected.files);
    assert.doesNotMatch(actual.stderr, /Uncaught/);
  });
}

test('a Node script sees and changes shared files as it does natively, and leaves them to the next item', () => {
  harness.write('shared.cjs', `const fs = require('fs');
const attempt = (action) => { try { return action(); } catch (error) { return error.code; } };
console.log(attempt(() => fs.rmdirSync('tables/2026')), fs.readFileSync('tables/july.csv', 'utf8'), fs.readdirSync('tables', { recursive: true }).sort());
if (process.argv[2] === 'remove') fs.rmSync('tables', { recursive: true });
if (process.argv[2] === 'rename') fs.renameSync('tables', 'moved');`);
  const printed = run(`node ${harness.path('shared.cjs')}`).stdout;
  const ran = onCluster(`$P --file tables --collect moved ${harness.path('shared.cjs')} ::: remove remove remove rename look look`);
  assert.equal(ran.stdout, printed.repeat(6), ran.stderr);
  assert.equal(ran.files['here/moved/2026/june.csv'][1], FILES['tables/2026/june.csv']);
});

const REFUSED = [
  ['$P -j4 $T show ::: a', 2, /no option -j4/],
  ['$P --halt now,fail=1 $T show ::: a', 2, /no option --halt/],
  ['$P $T --seed 5 -- show ::: a', 2, /--seed before -- may be/],
  ['$P -a list $T show :::+ a b', 2, /cannot be combined with -a/],
  [`$P $T 'show {}_R{1,2}' ::: a`, 2, /braces with a list/],
  ['$P python3 -O throw.py ::: a', 2, /no option -O for python3/],
  ['$P node throw.py ::: a', 2, /cannot run throw.py with node/],
  ['$P A=b $T env ::: A', 2, /write --env A=b/],
  [`$P "$T cat {} > {}" ::: in/a.txt`, 2, /would empty it/],
  [`$P "$T cat {} > missing/{/}" ::: in/a.txt`, 2, /no such directory/],
  [`$P "$T cat {} > /dev/stderr" ::: in/a.txt`, 2, /not a regular file/],
  ['$P --header : $T show ::: a', 2, /--header needs --input/],
  ['$P $T show ::: a --output all.tsv', 2, /--output would be a value/],
  ['$P $T show {%} ::: a', 2, /\{%\} is not supported/],
  ["$P $T cat {} '|' wc ::: in/a.txt", 2, /has \|, which needs a shell/],
  ['$P gzip ::: in/a.txt', 2, /cannot run gzip/],
  ['$P $T upper ../above.txt ::: above.txt', 2, /would be the same file/],
  ['$P --output in/a.txt $T cat ::: in/*.txt', 2, /also an input/],
  ['$P $T show ::: $(seq 1001) ::: $(seq 1000)', 2, /the limit is 1,000,000/],
  ['printf "\\377$CLIENT_API_KEY" > ../../key.bin; $P $T cat ::: ../../key.bin', 2, /key.bin contains one of your API keys/],
  ['$P function.js ::: a', 2, /exports a function/],
  ['$P function.py ::: a', 3, /only defines functions/],
  ['$P $T backup ::: in/a.txt', 4, /wrote in\/a.txt.bak.* --collect 'in\/\*.bak'/],
  ['$P $T backup ::: "$PWD/in/a.txt"', 4, /wrote \/.*in\/a.txt.bak/],
  ['$P $T optional ::: in/a.txt', 4, /looked for in\/a.txt.idx, .* --file/],
  ['$P optional.py ::: in/a.txt', 4, /looked for in\/a.txt.idx, .* --file/],
  ['$P optional.js ::: in/a.txt', 4, /looked for in\/a.txt.idx, .* --file/],
  ['$P $T list in{2} ::: a', 4, /looked for in\/\*,/],
  ['SCALE=2 $P variable.py ::: a', 4, /variable SCALE.* --env/],
  ['MY_SCALE=2 $P prefix.py ::: a', 4, /variable MY_SCALE/],
  ['SCALE=2 $P variable.js ::: a', 4, /variable SCALE.* --env/],
  ['OTHER=2 $P variable.js ::: a', 4, /variable OTHER/],
  ['$P listing.py . ::: a', 4, /looked for \*,/],
  ['$P listing.py in ::: a', 4, /looked for in\/\*,/],
  ['$P --max-failures 1 $T complain 0 ::: 1 0', 3, /1 item failed/],
];

for (const [line, status, message] of REFUSED) {
  test(`refused, and no file changes: ${line}`, () => {
    const ran = onCluster(line);
    assert.match(ran.stderr, message);
    assert.equal(ran.status, status, ran.stderr);
    assert.deepEqual(ran.files, run(':').files);
  });
}

test("no item replaces another item's file, and no name that a device chose replaces one of the user's", () => {
  const shared = onCluster('$P $T append log ::: a b');
  // The item that ends first gets the file, and the other fails.
  const failed = /the first is (.): it changed log/.exec(shared.stderr)?.[1];
  assert.deepEqual([shared.status, shared.files['here/log'][1]], [4, { a: 'b\n', b: 'a\n' }[failed]]);
  const own = onCluster("echo mine > in/a.txt.bak; $P --collect 'in/*.bak' $T backup ::: in/a.txt");
  assert.deepEqual([own.status, own.files['here/in/a.txt.bak'][1]], [4, 'mine\n']);
});

test('output is joined into a file, also with --input, and is exact from a single run', () => {
  const contentOf = (line, name) => onCluster(line).files[`here/${name}`]?.[1];
  assert.equal(contentOf('$P --output all.csv $T cat ::: in/*.txt', 'all.csv'), 'one\ntwo\nx\ny\nz');
  assert.equal(contentOf('$P $T --input tables --output all.tsv -- show {/.} {#}', 'all.tsv'), '["june", "1"]\n["july", "2"]\n');
  assert.equal(contentOf('cluster run $T --file data/bytes.bin -- cat data/bytes.bin > copy', 'copy'), FILES['data/bytes.bin'].toString('latin1'));
  assert.equal(contentOf('cluster run gzip.ts -- data/large.bin copy', 'copy'), FILES['data/large.bin'].toString('latin1'));
  assert.match(onCluster('$P $T --input tables -- complain 1 0').stderr, /item 1: \[warn\] warning 0/);
});

test('a single run of a WASI command fails if it loses a file, unless that is discarded', () => {
  const [lost, discarded] = ['', "--collect '!*.log'"].map((flag) => onCluster(`cluster run $T ${flag} -- append a.log x`));
  assert.match(lost.stderr, /nothing collected a\.log/);
  assert.deepEqual([lost.status, discarded.status, discarded.stdout], [3, 0, '']);
});

const NOTES = ['0.txt', '1.txt', '2.txt', '3.txt', '4.txt', '5.txt'];
// More than a pipe holds, so a command whose output is not read stops at its first item.
const PRINTED_BYTES = 300_000;
const MARK = `const fs = require('fs');
const name = process.argv[2];
while (fs.readFileSync(name, 'utf8') === 'endless');
fs.appendFileSync(name, '+');
fs.writeFileSync(name + '.out', name);
process.stdout.write(name[6].repeat(${PRINTED_BYTES}));
`;
const jobsIn = (text) => [...text.matchAll(/^Job ([0-9a-f-]{36})$/gm)].map((it) => it[1]);
const notes = () => Object.fromEntries(fs.readdirSync(harness.path('notes')).map((name) => [name, harness.read(`notes/${name}`).toString()]));
const MARKED = Object.fromEntries(NOTES.flatMap((name) => [[name, 'text+'], [`${name}.out`, `notes/${name}`]]));
const ALL_PRINTED = NOTES.map((name) => name[0].repeat(PRINTED_BYTES)).join('');

/** Starts a map that changes each of the notes, and sends Ctrl-C once it has written a file. Returns its arguments and its job. */
async function interrupted(options, first = 'text') {
  fs.rmSync(harness.path('notes'), { recursive: true, force: true });
  for (const name of NOTES) harness.write(`notes/${name}`, name === NOTES[0] ? first : 'text');
  harness.write('mark.js', MARK);
  const args = ['map', ...options, 'mark.js', '{}', '{}.out', ':::', ...NOTES.map((name) => `notes/${name}`)];
  const command = spawn(path.join(BIN, 'cluster'), args, { cwd: harness.directory, env: harness.env, stdio: ['ignore', 'pipe', 'pipe'], timeout: 120_000 });
  let said = '';
  command.stderr.on('data', (text) => (said += text));
  const ended = Promise.all([once(command, 'exit'), once(command.stderr, 'end')]);
  const hasWritten = () => fs.readdirSync(harness.path('notes')).some((name) => name.endsWith('.out'));
  while (command.exitCode === null && !hasWritten()) await sleep(10);
  command.kill('SIGINT');
  const [[status]] = await ended;
  command.stdout.destroy();
  assert.equal(status, 130, said);
  assert.ok(hasWritten(), said);
  assert.deepEqual(Object.keys(notes()).filter((name) => !(name in MARKED)), []);
  return { args, job: jobsIn(said)[0] };
}

test('an interrupted map continues its job, changes no file twice, and frees what it has received', async () => {
  const { args, job } = await interrupted(['--file', 'notes']);
  const { stdout, stderr } = await harness.cluster(...args);
  assert.deepEqual(jobsIn(stderr), [job]);
  assert.ok(stdout === ALL_PRINTED);
  assert.deepEqual(notes(), MARKED);
  await assert.rejects(harness.cluster('results', job), /The server has deleted results/);
  assert.deepEqual(fs.readdirSync(harness.path('.cache/cluster/maps')), []);
});

test('a map that was interrupted before the answer to its submission starts no second job', async () => {
  const { args, job } = await interrupted([]);
  // The journal becomes what it was when the request left.
  const [journal] = fs.readdirSync(harness.path('.cache/cluster/maps'));
  const log = `.cache/cluster/maps/${journal}/log`;
  harness.write(log, harness.read(log).toString().split('{"Submitted"')[0]);
  const { stderr } = await harness.cluster(...args);
  assert.ok(stderr.includes(`continuing the interrupted job ${job}`), stderr);
});

test('a map whose job was deleted says that it continues, and how to start over', async () => {
  const { args, job } = await interrupted([]);
  const headers = { authorization: `Bearer ${harness.env.CLIENT_API_KEY}` };
  await fetch(`${harness.env.CLUSTER_HOST}/api/jobs/${job}/cancel`, { method: 'POST', headers });
  assert.ok((await fetch(`${harness.env.CLUSTER_HOST}/api/jobs/${job}`, { method: 'DELETE', headers })).ok);
  const { stderr } = await harness.cluster(...args);
  assert.match(stderr, new RegExp(`its job ${job} is gone.* To start over, .*cluster/maps/`));
  assert.deepEqual(notes(), MARKED);
});

test('a map with another --env replaces the interrupted one', async () => {
  const { args, job } = await interrupted(['--env', 'MODE=1']);
  const { stderr } = await harness.cluster(...args.with(2, 'MODE=2'));
  assert.ok(stderr.includes(`changed since job ${job} was interrupted`), stderr);
  assert.deepEqual(fs.readdirSync(harness.path('.cache/cluster/maps')), []);
});

test('files appear behind a slow item, and an edited input gets a new job in place of the first', async () => {
  const { args, job } = await interrupted(['--output', 'notes/all.log'], 'endless');
  harness.write('notes/0.txt', 'text');
  await harness.cluster(...args);
  const { 'all.log': joined, ...others } = notes();
  assert.ok(joined === ALL_PRINTED);
  assert.deepEqual(others, MARKED);
  const state = await fetch(`${harness.env.CLUSTER_HOST}/api/jobs/${job}`, { headers: { authorization: `Bearer ${harness.env.CLIENT_API_KEY}` } });
  assert.equal((await state.json()).controlState, 'cancelled');
});

test('a map whose reader has gone leaves nothing to continue', async () => {
  harness.write('hello.js', "console.log('hello');");
  const options = { cwd: harness.directory, env: harness.env, stdio: ['ignore', 'pipe', 'ignore'], timeout: 120_000 };
  const command = spawn(path.join(BIN, 'cluster'), ['map', 'hello.js', ':::', 'a'], options);
  command.stdout.destroy();
  await once(command, 'exit');
  assert.deepEqual(fs.readdirSync(harness.path('.cache/cluster/maps')), []);
});

test('a result of many files arrives whole', () => {
  const { files, status, stderr } = onCluster("$P --collect 'in/*.part' many.js ::: a");
  assert.equal(status, 0, stderr);
  for (let at = 0; at < 300; at += 1) assert.ok(files[`here/in/${at}.part`][1] === String(at % 7).repeat(10_000), `file ${at}`);
});

test('resvg converts a directory tree', async () => {
  await pipInstall(harness, RESVG.requirement);
  const drawing = (width) => `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="30"><rect width="9" height="9"/></svg>`;
  const line = `echo '${drawing(40)}' > in/a.svg; echo '${drawing(50)}' > in/sub/b.svg; find . -name '*.svg' | $P ${harness.path(RESVG.program)} {} {.}.png`;
  const { files, status, stderr } = onCluster(line);
  assert.equal(status, 0, stderr);
  assert.deepEqual(['a', 'sub/b'].map((name) => Buffer.from(files[`here/in/${name}.png`][1], 'latin1').readUInt32BE(16)), [40, 50]);
});
