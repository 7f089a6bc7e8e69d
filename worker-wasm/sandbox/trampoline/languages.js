// Programs in other languages than JavaScript.
//
// The first of a job's files is what runs them. In it are eight digits, the length of a script; that script,
// which gives the function that runs a shard; and bytes for it (`languages/`).

const RUNTIME = ':runtime';

let isForeign = false;
// `null` before it has started, and where it has ended with a shard.
let foreign = null;

async function startRuntime(hasItems) {
  const pack = job.files[1];
  const { code, args, seed } = job;
  try {
    const begin = 8 + +textIn(pack, 0, 8);
    const start = new AsyncFunction(
      'pack,job,files,itemFiles,console,hold',
      '"use strict";\n' + textIn(pack, 8, begin),
    );
    const bytes = bytesIn(pack, begin);
    const restartClock = () => {
      reads = 0;
    };
    const shared = { code, args, seed, hasItems, restartClock };
    foreign = await awaitable(start(bytes, shared, files, () => itemFiles, freshConsole(), tellFrame));
    post(port, 'ready');
  } catch (thrown) {
    post(port, 'ready\t-' + stringify(excerpt(describe(thrown), MAX_LINE)));
  }
}

// What came of a shard, in the runtime's words, which job code can put into its mouth: JSON texts after a `!`, or
// after a `=`, a note and a line break.
function answered(answer) {
  if (answer[0] === '!') {
    const error = parse(sliceText(answer, 1));
    return failed(textOf(error[0]), textOf(error[1]));
  }
  const end = indexOf(answer, '\n');
  const note = sliceText(answer, 1, end);
  const text = sliceText(answer, end + 1);
  // No more than one value, which cannot look like a line of the reply.
  if (indexOf(text, '\n') >= 0 || indexOf(text, '\t') >= 0) throw new NativeSyntaxError('line breaks in a value');
  parse(text);
  return fitting(text, note === '' ? null : note);
}

function runForeign(table, row, item) {
  prepare(table, row, undefined);
  const run = foreign;
  foreign = null;
  const answer = run(item, asLiteral(table[row + 1]), asLiteral(table[row + 2]), asLiteral(table[row + 3]));
  if (typeof answer !== 'string') throw new NativeTypeError('the program has broken what runs it');
  foreign = run;
  return answered(answer);
}
