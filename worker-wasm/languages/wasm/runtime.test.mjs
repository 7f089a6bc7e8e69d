import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';

const directory = new URL('.', import.meta.url);
const scripts = fs.readdirSync(directory).filter((name) => name.endsWith('.js') && name !== 'run.js').sort();
const names = 'Errno, WasiProcess, wasiImport, runProcess, readJob, jsonInvocation, commandInvocation, successReply, failureReply, finishLogs, readableText, runCommandLine';
const source = scripts.map((name) => fs.readFileSync(new URL(name, directory), 'utf8')).join('');
const wasi = new Function(`"use strict";${source}; return { ${names} };`)();
const { Errno } = wasi;

const [A, B] = ['a', 'b'].map((letter) => letter.repeat(64));
const [CREATE, DIRECTORY, TRUNCATE] = [1, 2, 8];
const stored = (text) => ({ size: Buffer.byteLength(text), bytes: () => new TextEncoder().encode(text) });
const asText = (bytes) => JSON.stringify(`<${Buffer.from(bytes).toString('latin1')}>`);
const fileItem = (name) => JSON.stringify({ name, file: { $file: A } });

function jobOf(command, { files = {}, args = '{}', seed = 7 } = {}) {
  const given = Object.fromEntries(Object.entries(files).map(([name, text]) => [name, stored(text)]));
  const itemFiles = () => ({ [A]: stored('own'), [B]: stored('other') });
  return wasi.readJob({ code: `title\n${JSON.stringify(command)}\n`, args, seed, files: given }, { itemFiles });
}

const invocationOf = (job, item = null, shard = {}) =>
  (job.isCommand ? wasi.commandInvocation : wasi.jsonInvocation)(job, { item, index: 5, units: 1, offset: 0, ...shard });

// Records what the runtime hands to the executor.
function hostOf(checkpoint) {
  const host = {
    lines: [], saved: [], reads: 0,
    console: { log: (line) => host.lines.push(`log ${line}`), warn: (line) => host.lines.push(`warn ${line}`) },
    bytesJson: asText,
    lack() {},
    checkpoint: (encode) => host.saved.push(encode()),
    hasCheckpoint: () => checkpoint !== undefined,
    restored: () => ((host.reads += 1), new TextEncoder().encode(checkpoint)),
  };
  return host;
}

// Runs `program` in place of a module's `_start`, and returns its result. `host` gets the result's note.
function run(job, item, program, host = hostOf()) {
  const invocation = invocationOf(job, item);
  const process = new wasi.WasiProcess(invocation, host);
  process.memory = new WebAssembly.Memory({ initial: 64 });
  const memory = Buffer.from(process.memory.buffer);
  const call = (name, ...parameters) => {
    let free = 1024;
    const place = (text) => [free, -free + (free += memory.write(text, free))];
    return wasi.wasiImport(name)(...parameters.flatMap((it) => (typeof it === 'string' ? place(it) : it)));
  };
  const must = (...parameters) => assert.equal(call(...parameters), 0, parameters.join(' '));
  const result = () => memory.readUInt32LE(0);
  const vector = (length) => (memory.writeUInt32LE(65536, 8), memory.writeUInt32LE(length, 12), [8, 1]);
  const open = (path, how = 0, base = 3) =>
    (must('path_open', base, 1, path, how, how & DIRECTORY ? 0n : 66n, 0n, 0, 0), result());
  const system = {
    call, must, open, vector, memory,
    write: (fd, text) => must('fd_write', fd, vector(memory.write(text, 65536, 'latin1')), 0),
    read: (fd) => (must('fd_read', fd, vector(4096), 0), memory.toString('latin1', 65536, 65536 + result())),
    inode: (path) => (must('path_filestat_get', 3, 1, path, 64), memory.readBigUInt64LE(72)),
    save(text, path = 'checkpoint') {
      system.write(open('state', CREATE), text);
      must('path_rename', 3, 'state', 3, path);
    },
    list(path) {
      must('fd_readdir', open(path, DIRECTORY), 65536, 4096, 0n, 0);
      const listed = [];
      for (let at = 65536; at < 65536 + result(); at += 24 + listed.at(-1).length) {
        listed.push(memory.toString('utf8', at + 24, at + 24 + memory.readUInt32LE(at + 16)));
      }
      return listed.slice(2);
    },
  };
  const code = wasi.runProcess(process, () => program(system));
  wasi.finishLogs(process, code === 0 ? null : host.console.log);
  const [note, json] = wasi.successReply(process, job, invocation, host, JSON.stringify).slice(1).split('\n');
  host.note = note;
  return JSON.parse(json);
}

const argsOf = (argv, item) => invocationOf(jobOf({ argv }), item).args().slice(1);

test('directories are listed, paths are normalised, and files have their own inodes', () => {
  run(jobOf({}, { files: { 'a.txt': 'a', 'sub/b.txt': 'b', ':program': '' } }), fileItem('x'), ({ list, read, open, inode }) => {
    assert.deepEqual(list('data'), ['a.txt', 'sub']);
    assert.deepEqual(list('items'), [A]);
    for (const path of ['a.txt', 'data//a.txt', 'data/../data/./a.txt', '../data/a.txt']) assert.equal(read(open(path)), 'a');
    assert.equal(read(open('b.txt', 0, open('data/sub', DIRECTORY))), 'b');
    assert.equal(inode('data/a.txt'), inode('data/sub/../a.txt'));
    assert.notEqual(inode('data/a.txt'), inode('data/sub/b.txt'));
  });
});

test('a job directory named data keeps its path in command mode, and /data keeps its meaning in JSON mode', () => {
  const files = { x: 'top', 'data/x': 'nested' };
  run(jobOf({ argv: [] }, { files }), null, ({ read, open }) => assert.equal(read(open('data/x')), 'nested'));
  run(jobOf({}, { files }), null, ({ read, open }) => assert.equal(read(open('data/x')), 'top'));
});

test('files written by one shard are invisible to the next', () => {
  const job = jobOf({ argv: [], collect: ['!*'] }, { files: { a: 'input' } });
  for (let shard = 0; shard < 2; shard += 1) {
    const stdout = run(job, null, ({ call, must, read, write, open }) => {
      assert.equal(read(open('a')), 'input');
      assert.equal(call('path_filestat_get', 3, 0, 'scratch', 64), Errno.NOENT);
      write(open('a'), 'ou');
      assert.equal(read(open('a')), 'ouput');
      open('scratch', CREATE);
      must('fd_seek', 1, BigInt(2 * shard), 0, 0);
      write(1, 'xy');
    });
    assert.equal(stdout, ['xy', '\0\0xy'][shard]);
  }
});

test('long integers keep their digits, and other values their released form', () => {
  const args = '{"id":12345678901234567891,"x":1.0,"s":"a,\\"}","no":null,"list":[1],"yes":true}';
  assert.deepEqual(invocationOf(jobOf({ env: { A: 'b' } }, { args }), '9007199254740993').env(), [
    'HOME=/~', 'A=b', 'id=12345678901234567891', 'x=1', 's=a,"}', 'yes=true',
    'index=5', 'units=1', 'offset=0', 'shard=5', 'seed=7', 'item=9007199254740993',
  ]);
  assert.deepEqual(argsOf(['{}'], '9007199254740993'), ['9007199254740993']);
  assert.deepEqual(argsOf(['{id}'], '{"id":-9007199254740993}'), ['-9007199254740993']);
  assert.deepEqual(invocationOf(jobOf({ argv: [], env: { A: 'b' } }, { args }), '1').env(), ['HOME=/~', 'A=b']);
});

test('placeholders are filled in once, and other braces stay', () => {
  const row = '{"text":"a b {index}","unit price":1.50,"none":null,"list":[1,{"a":2}]}';
  assert.deepEqual(argsOf(['{text}', '-p={unit price}', '{none}', '{list}', '{index}'], row), ['a b {index}', '-p=1.50', '', '[1,{"a":2}]', '5']);
  assert.deepEqual(argsOf(['{"a":{"b":1}}', 'x{2}', '{{print}}', '{{}}', '{{ a }}'], row), ['{"a":{"b":1}}', 'x{2}', '{print}', '{}', '{{ a }}']);
  assert.deepEqual(argsOf(['{in}', '{}', '{name}', '{stem}', '{out}.png'], fileItem('d.x/a.b.svg')), [
    '/d.x/a.b.svg', '/d.x/a.b.svg', 'd.x/a.b.svg', 'd.x/a.b', '/tmp/out.png',
  ]);
  assert.deepEqual(argsOf(['{}', '{stem}'], null), ['{}', '5']);
  assert.throws(() => argsOf(['{txet}'], row), /\{txet\}: the item has no such column; its columns are text, unit price/);
  assert.throws(() => argsOf(['{in}'], '"a.svg"'), /\{in\}: there is no input file/);
  assert.throws(() => argsOf(['{}'], '"a\\u0000"'), /NUL/);
});

test("an item's file never replaces a job file", () => {
  const job = jobOf({ argv: ['{in}'] }, { files: { 'a.txt': 'job' } });
  for (const name of ['a.txt', '../a.txt', '/a.txt']) {
    assert.equal(invocationOf(job, fileItem(name)).args()[1], '/tmp/in/a.txt');
    run(job, fileItem(name), ({ read, open }) => assert.deepEqual([read(open('a.txt')), read(open('tmp/in/a.txt'))], ['job', 'own']));
  }
});

test('standard input is the file, the bytes or the text of the item', () => {
  const stdinOf = (command, item) => Buffer.from(invocationOf(jobOf(command), item).stdin()).toString();
  const storedBytes = `{"$bytes":{"$file":"${A}"}}`;
  for (const [item, text] of [[fileItem('a'), 'own'], [storedBytes, 'own'], ['{"$bytes":"aGk="}', 'hi'], ['"ä"', 'ä'], ['[1]', '[1]']]) {
    assert.equal(stdinOf({ stdin: 'item' }, item), text);
  }
  assert.equal(stdinOf({ argv: [] }, '"ä"'), '');
  assert.equal(stdinOf({}, storedBytes), '{"item":{"$bytes":"b3du"},"index":5,"units":1,"offset":0,"shard":5,"seed":7,"args":{}}');
});

test('the result is {out}, else the collected files, else standard output', () => {
  const resultOf = (command, paths, printed = '') =>
    run(jobOf(command, { files: { 'job.png': '' } }), fileItem('in.png'), ({ must, open, write }) => {
      for (const path of paths) {
        if (path.endsWith('/')) must('path_create_directory', 3, path);
        else write(open(path, CREATE | TRUNCATE), path);
      }
      write(1, printed);
    });
  const collected = (glob) => Object.keys(resultOf({ argv: [], collect: [glob] }, ['b.png', 'a+.png', 'd/', 'd/c.png', 'd/c.txt']).$files);
  assert.equal(resultOf({ argv: ['{out}'], collect: ['*'] }, ['tmp/out']), '<tmp/out>');
  assert.deepEqual(resultOf({ argv: ['{out}'] }, ['tmp/out/', 'tmp/out/a']), { $files: { a: '<tmp/out/a>' } });
  assert.throws(() => resultOf({ argv: ['{out}'] }, ['other']), /did not write \{out\}.*it wrote \/other/);
  assert.deepEqual(collected('*.png'), ['a+.png', 'b.png']);
  assert.deepEqual(collected('**/*.png'), ['a+.png', 'b.png', 'd/c.png']);
  assert.deepEqual(collected('./d'), ['d/c.png', 'd/c.txt']);
  assert.deepEqual(collected('[!b]+.pn?'), ['a+.png']);
  assert.throws(() => collected('*.gif'), /wrote no file that matches --collect/);
  assert.deepEqual(resultOf({ argv: [], collect: ['*.gif'] }, []), { $files: {} });
  assert.equal(resultOf({ argv: [] }, [], '\xef\xbb\xbf{"a": 1}\n'), '\ufeff{"a": 1}\n');
  assert.equal(resultOf({ argv: [] }, [], '\x89PNG'), '<\x89PNG>');
});

test('limits end a program even if it ignores errors', () => {
  const job = jobOf({ argv: [] });
  const endless = (step) => (system) => {
    for (let i = 0; i < 200_000; i += 1) step(system, i);
  };
  const flood = (fd) => endless(({ call, vector }) => call('fd_write', fd, vector(1 << 20), 0));
  assert.throws(() => run(job, null, flood(1)), /more than 256 MiB to standard output/);
  assert.throws(() => run(job, null, flood(2)), /more than 512 MiB to standard error/);
  assert.throws(() => run(job, null, endless(({ call }, i) => call('path_create_directory', 3, `${i}`))), /more than 100000 files/);
  const catching = ({ call, open }) => assert.throws(() => call('fd_filestat_set_size', open('a', CREATE), 1n << 40n));
  assert.throws(() => run(job, null, catching), /files exceed 512 MiB/);
});

test('a deleted file frees its space once it is closed', () => {
  const fill = (closes) => ({ must, open }) => {
    for (let i = 0; i < 2; i += 1) {
      const fd = open('a', CREATE);
      must('fd_allocate', fd, 0n, 300n << 20n);
      must('path_unlink_file', 3, 'a');
      if (closes) must('fd_close', fd);
    }
  };
  assert.equal(run(jobOf({ argv: [] }), null, fill(true)), '');
  assert.throws(() => run(jobOf({ argv: [] }), null, fill(false)), /files exceed 512 MiB/);
});

test('links and renames cannot make a cycle', () => {
  run(jobOf({ argv: [] }), null, ({ call, must }) => {
    for (const path of ['a', 'a/b']) must('path_create_directory', 3, path);
    assert.equal(call('path_rename', 3, 'a', 3, 'a/b/c'), Errno.INVAL);
    assert.equal(call('path_link', 3, 0, 'a', 3, 'a/b/c'), Errno.PERM);
    must('path_symlink', 'loop', 3, 'loop');
    assert.equal(call('path_filestat_get', 3, 1, 'loop', 64), Errno.LOOP);
  });
});

test('a rename of a file to /checkpoint saves it, and nothing else does', () => {
  const host = hostOf();
  run(jobOf({ argv: [] }), null, ({ call, must, open, write, save }) => {
    assert.equal(call('path_filestat_get', 3, 1, 'checkpoint', 64), Errno.NOENT);
    must('path_create_directory', 3, 'directory');
    must('path_rename', 3, 'directory', 3, 'checkpoint');
    must('path_remove_directory', 3, 'checkpoint');
    save('elsewhere', 'tmp/checkpoint');
    save('one');
    write(open('checkpoint'), 'ten');
    save('two', 'tmp/../checkpoint');
  }, host);
  assert.deepEqual(host.saved.map((bytes) => Buffer.from(bytes).toString()), ['one', 'two']);
  assert.deepEqual(argsOf(['{in}'], fileItem('checkpoint')), ['/tmp/in/checkpoint']);
});

test('a resumed shard finds its checkpoint, which is restored when it is first opened or examined', () => {
  const size = ({ must, memory }) => (must('path_filestat_get', 3, 1, 'checkpoint', 64), memory.readBigUInt64LE(96));
  for (const look of [(system) => assert.equal(size(system), 5n), ({ open }) => open('checkpoint')]) {
    for (const job of [jobOf({}), jobOf({ argv: [] }, { files: { checkpoint: 'initial' } })]) {
      const host = hostOf('saved');
      run(job, null, (system) => {
        const { list, read, open, save } = system;
        assert.ok(list('.').includes('checkpoint'));
        assert.equal(host.reads, 0);
        look(system);
        assert.equal(host.reads, 1);
        assert.equal(read(open('checkpoint')), 'saved');
        save('later');
        assert.equal(read(open('checkpoint')), 'later');
      }, host);
      assert.equal(host.reads, 1);
    }
  }
});

test('a checkpoint is collected only by its name', () => {
  const collected = (glob, program, host) => run(jobOf({ argv: [], collect: [glob] }), null, program, host).$files;
  assert.deepEqual(collected('*', ({ save }) => save('a')), {});
  assert.deepEqual(collected('**', () => {}, hostOf('a')), {});
  assert.deepEqual(collected('checkpoint', ({ save }) => save('a')), { checkpoint: '<a>' });
  assert.deepEqual(collected('/checkpoint', () => {}, hostOf('a')), { checkpoint: '<a>' });
  assert.deepEqual(collected('*', ({ open, write }) => write(open('checkpoint', CREATE), 'a')), { checkpoint: '<a>' });
});

test('a checkpoint above 16 MiB fails the shard', () => {
  const saving = (size) => ({ must, open }) => {
    must('fd_filestat_set_size', open('state', CREATE), size);
    must('path_rename', 3, 'state', 3, 'checkpoint');
  };
  assert.equal(run(jobOf({ argv: [] }), null, saving(16n << 20n)), '');
  assert.throws(() => run(jobOf({ argv: [] }), null, saving((16n << 20n) + 1n)), /16777217 bytes, and the limit is 16 MiB/);
});

test('lines are logged as they are completed, from standard output only if that is not the result', () => {
  for (const [command, stdout] of [[{}, []], [{ argv: [] }, []], [{ argv: ['{out}'] }, ['log b']], [{ collect: ['*'] }, ['log b']]]) {
    const host = hostOf();
    run(jobOf(command), null, ({ open, write }) => {
      open('tmp/out', CREATE);
      write(2, 'a\xc3');
      assert.deepEqual(host.lines, []);
      write(2, '\xa4\n\nrest');
      write(1, 'b\n');
      assert.deepEqual(host.lines, ['warn aä', ...stdout]);
    }, host);
    assert.deepEqual(host.lines, ['warn aä', ...stdout, 'warn rest']);
  }
});

test('the log keeps every line of a burst, and the end of a flood', () => {
  const logOf = (count) => {
    const host = hostOf();
    run(jobOf({}), null, ({ write }) => {
      for (let i = 0; i < count; i += 1) write(2, `${i}`.padEnd(99) + '\n');
    }, host);
    return host.lines.map((line) => Number(line.slice(5)));
  };
  const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i);
  assert.deepEqual(logOf(2000), range(0, 2000));
  assert.deepEqual(logOf(30_000).slice(-160), range(29_840, 30_000));
});

test('the standard output of a failed command leaves space in the log for standard error', () => {
  const host = hostOf();
  run(jobOf({ argv: [] }), null, ({ call, write }) => {
    write(2, 'cause\n');
    write(1, 'output\n'.repeat(500));
    call('proc_exit', 1);
  }, host);
  assert.deepEqual(host.lines, ['warn cause', ...Array(100).fill('log output')]);
});

test('devices can be read and written, and no listing shows them', (t) => {
  t.mock.method(Math, 'random', () => 65 / 256);
  for (const job of [jobOf({}), jobOf({ argv: [] }), jobOf({ argv: [] }, { files: { 'dev/set.txt': 'job' } })]) {
    const host = hostOf();
    run(job, null, ({ call, must, open, read, write, list, memory }) => {
      const hasDirectory = job.files.size > 0;
      const sink = open('dev/null', CREATE | TRUNCATE);
      write(sink, 'gone');
      must('path_unlink_file', 3, 'dev/null');
      assert.deepEqual([read(sink), read(open('./dev/../dev/null'))], ['', '']);
      assert.equal(read(open('dev/urandom')), 'A'.repeat(4096));
      assert.equal(read(open('zero', 0, open('dev', DIRECTORY))), '\0'.repeat(4096));
      must('path_filestat_get', 3, 1, 'dev/null', 64);
      assert.equal(memory[80], 2);
      assert.equal(call('path_readlink', 3, 'dev', 64, 8, 0), Errno.INVAL);
      assert.equal(call('path_filestat_get', 3, 1, 'null', 64), Errno.NOENT);
      assert.equal(list('.').includes('dev'), hasDirectory);
      assert.deepEqual(list('dev'), hasDirectory ? ['set.txt'] : []);
    }, host);
    assert.equal(host.note, '');
  }
});

test('a program can still have a directory named dev', () => {
  for (const creates of [true, false]) {
    const { $files } = run(jobOf({ argv: [], collect: ['**'] }), null, ({ must, open, write }) => {
      write(open('dev/null'), 'a');
      if (creates) must('path_create_directory', 3, 'dev');
      write(open('dev/scores', CREATE), 'b');
      write(open('dev/null', CREATE), 'c');
    });
    assert.deepEqual($files, { 'dev/scores': '<b>' });
  }
});

test('the standard streams have paths, and output through them stays in order', () => {
  const host = hostOf();
  const stdout = run(jobOf({ stdin: 'item' }), '"input"', ({ must, open, read, write }) => {
    assert.deepEqual([read(open('dev/stdin')), read(open('dev/stdin')), read(0)], ['input', 'input', 'input']);
    write(1, 'a');
    const again = open('dev/stdout', CREATE | TRUNCATE);
    write(again, 'b');
    must('fd_close', again);
    write(1, 'c');
    write(open('dev/stderr', CREATE | TRUNCATE), 'd\n');
  }, host);
  assert.deepEqual([stdout, host.lines], ['abc', ['warn d']]);
});

test('{seed}, {offset} and {units} are filled in unless the item has such a column', () => {
  const filled = (item, shard, seed) => invocationOf(jobOf({ argv: ['{seed}', '{offset}', '{units}'] }, { seed }), item, shard).args().slice(1);
  assert.deepEqual(filled(null, { offset: 2 ** 40, units: 3 }).slice(1), ['1099511627776', '3']);
  assert.deepEqual(filled('{"seed":"007","offset":1.50,"units":1e5}'), ['007', '1.50', '1e5']);
  assert.deepEqual(filled('{"a":1}'), filled(null));
  const seeds = [0, 1, 2 ** 31, 2 ** 53 - 1].map((seed) => Array.from({ length: 500 }, (_, index) => Number(filled(null, { index }, seed)[0])));
  assert.equal(new Set(seeds.flat()).size, 2000);
  assert.ok(seeds.flat().every((seed) => Number.isInteger(seed) && seed > 0 && seed < 2 ** 31));
});

test('{seed} follows the item in a job that is seeded by item', () => {
  const seedOf = (item, index) => invocationOf({ ...jobOf({ argv: ['{seed}'] }), isSeededByItem: true }, item, { index }).args()[1];
  assert.equal(seedOf('"a"', 0), seedOf('"a"', 5));
  assert.notEqual(seedOf('"a"', 0), seedOf('"b"', 0));
});

test('an unknown placeholder is an error, and other braces are text', () => {
  for (const item of [null, '"line"']) {
    assert.throws(() => invocationOf(jobOf({ argv: ['-s{sede}'] }), item), /cannot fill in \{sede\}.* write \{\{sede\}\}$/);
  }
  assert.deepEqual(invocationOf(jobOf({ argv: ['{{print}}', '{}', 'x{2}', '{"a":1}'] }), null).args().slice(1), ['{print}', '{}', 'x{2}', '{"a":1}']);
});

test('a lost file is an error, or with --collect a note; scratch files, caches and checkpoints are neither', () => {
  const noteOf = (command, paths) => {
    const host = hostOf();
    run(jobOf(command, { files: { 'lib/a': '' } }), fileItem('in.png'), ({ must, open, write, save }) => {
      save('state');
      must('path_create_directory', 3, 'lib/__pycache__');
      for (const path of ['tmp/scratch', 'lib/__pycache__/a.pyc', ...paths]) write(open(path, CREATE), 'x');
    }, host);
    return host.note;
  };
  assert.equal(noteOf({ argv: ['{in}', '{out}'] }, ['tmp/out']), '');
  assert.throws(() => noteOf({}, ['b', 'a.png']), /nothing collected a\.png, b, which the program wrote; use --collect or \{out\}/);
  assert.throws(() => noteOf({ argv: ['{in}'] }, ['in.png']), /nothing collected in\.png,/);
  assert.throws(() => noteOf({ argv: ['-o/tmp/a.png'] }, ['tmp/a.png']), /nothing collected tmp\/a\.png,/);
  assert.throws(() => noteOf({ argv: ['{out}.bam'] }, ['tmp/out.bam', 'tmp/out.bam.bai']), /nothing collected tmp\/out\.bam\.bai,.*in its place/);
  assert.throws(() => noteOf({ argv: [], collect: ['!*.log'] }, ['a.png', 'a.log']), /nothing collected a\.png, which/);
  assert.match(noteOf({ argv: [], collect: ['*.png'] }, ['a.png', 'a.log']), /^nothing collected a\.log,/);
  assert.throws(() => noteOf({ argv: [], collect: ['*.gif'] }, ['a.png']), /no file that matches --collect; nothing collected a\.png,/);
  assert.throws(() => noteOf({ argv: [] }, Array.from({ length: 500 }, (_, i) => `${i}.png`)), /: .{80,90} and 49\d more,/);
});

test('a failure shows the last lines and the command line', () => {
  const messageOf = (printed, command = null) => JSON.parse(wasi.failureReply({ name: 'ExitCode', message: '2' }, printed, command).slice(1))[0];
  const command = invocationOf(jobOf({ argv: ['-x', '{in}', ''] }), fileItem("it's.txt"));
  assert.equal(messageOf('error: bad\r\n\nTry --help.\n', command), `ExitCode: 2: error: bad\nTry --help.\n(command: job.wasm -x '/it'\\''s.txt' '')`);
  assert.equal(messageOf(''), 'ExitCode: 2');
  assert.equal(messageOf(`tool 1.0\nError: bad\n${'usage\n'.repeat(50)}`), `ExitCode: 2: Error: bad\n…${'\nusage'.repeat(10)}`);
  assert.equal(messageOf("thread 'main' panicked at a.rs:1:2:\nboom\n"), 'Panic: boom (a.rs)');
  const long = 'x'.repeat(9000);
  assert.ok(messageOf(`${long}\n`.repeat(30), invocationOf(jobOf({ argv: [long] }))).length < 4096);
});

test('output that is not UTF-8 keeps its bytes, in results and in the log', () => {
  const host = hostOf();
  const result = run(jobOf({}), null, ({ write }) => {
    write(1, '"caf\xe9"\n');
    write(2, 'caf\xe9 \xc3\xa4\n');
  }, host);
  assert.deepEqual([result, host.lines], ['<"caf\xe9"\n>', ['warn caf\\xe9 ä']]);
  assert.match(host.note, /not UTF-8/);
  const bytes = Buffer.concat([Buffer.from('\ufffd€😀'), Buffer.from('c0afeda080f4908080e282', 'hex')]);
  assert.equal(wasi.readableText(bytes), '\ufffd€😀\\xc0\\xaf\\xed\\xa0\\x80\\xf4\\x90\\x80\\x80\\xe2\\x82');
});

test('the files of a row are at the paths that its cells name', () => {
  const job = jobOf({ argv: ['{a}', '{b}', '{in}', '{stem}'] }, { files: { taken: 'job' } });
  for (const [a, b, expected] of [
    ['reads/s.bam', 'reads/s.bam.bai', ['reads/s.bam', 'reads/s.bam.bai', 'reads/s.bam', 's']],
    ['../x y.fq', '/home/u/x.fq', ['../x y.fq', '/home/u/x.fq', '../x y.fq', 'x y']],
    ['C:\\d\\x.fq', 'd/x.fq', ['/d/x.fq', '/tmp/columns/2/x.fq', '/d/x.fq', 'x']],
    ['taken', 'tmp/out.txt', ['/tmp/columns/1/taken', '/tmp/columns/2/out.txt', '/tmp/columns/1/taken', 'taken']],
  ]) {
    const row = JSON.stringify({ id: 1, a: { $file: A, name: a }, b: { $file: B, name: b } });
    assert.deepEqual(invocationOf(job, row).args().slice(1), expected);
    run(job, row, ({ open, read }) => assert.deepEqual(expected.slice(0, 2).map((path) => read(open(path.replace(/^\//, '')))), ['own', 'other']));
  }
});

test('job files are mounted lazily, by directory', () => {
  const files = Object.fromEntries(Array.from({ length: 20_000 }, (_, i) => [`lib/${i % 100}/${i}/a/b/file`, `${i}`]));
  const job = jobOf({ argv: [], collect: ['**'] }, { files });
  assert.ok(invocationOf(job).fileSystem().nextNumber < 20);
  const { $files } = run(job, null, ({ must, open, read }) => {
    assert.equal(read(open('data/lib/7/19907/a/b/file')), '19907');
    must('path_rename', 3, 'lib/7/7', 3, 'moved');
  });
  assert.deepEqual($files, { 'moved/a/b/file': '<7>' });
});

test('argv0 is the name of the program in both modes', () => {
  assert.deepEqual(invocationOf(jobOf({ argv0: 'gunzip', argv: ['x'] })).args(), ['gunzip', 'x']);
  assert.deepEqual(invocationOf(jobOf({ argv0: 'gunzip' })).args(), ['gunzip']);
});

test('a command line that an earlier release has stored without `okExit` runs', () => {
  const line = { argv: [], directories: [], files: {}, modified: {} };
  const reply = wasi.runCommandLine(jobOf({}), { argv0: 'tool', env: {}, directories: [] }, line, hostOf(), () => {});
  assert.equal(JSON.parse(reply.slice(1)).exit, 0);
});
