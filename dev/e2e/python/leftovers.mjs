// @ts-check
// Seeded scripts that print the state that they find, leave random state behind, and close nothing.

/**
 * @typedef {object} Language
 * @property {string} head defines `name`, the stem of the item's files, and `picks`, the numbers of its traces
 * @property {[look: string, leave: string][]} traces `look` is an expression, and `leave` a statement that changes it
 * @property {string[]} endings
 * @property {(expression: string) => string} print
 * @property {(number: number, statement: string) => string} ifPicked
 */

/** @param {number} seed */
function randomOf(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  return () => (state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32;
}

/**
 * Returns a script, and the arguments of its items.
 * @param {Language} language
 * @param {number} seed
 * @param {number} count
 */
export function leftoverScript({ head, traces, endings, print, ifPicked }, seed, count) {
  const random = randomOf(seed);
  const order = traces.map((trace, number) => ({ trace, number, rank: random() })).sort((a, b) => a.rank - b.rank);
  const body = order.flatMap(({ trace: [look, leave], number }) => [print(look), ifPicked(number, leave)]);
  const end = endings.map((statement, number) => ifPicked(traces.length + number, statement));
  const items = Array.from({ length: count }, (_, item) => {
    // Some items leave little, because a single open file makes the runtime end a process more thoroughly.
    const share = item % 3 === 0 ? 0.4 : 0.04;
    const picks = [...traces.keys()].filter((number) => number % count === (item + seed) % count || random() < share);
    return [`item${item}`, [...picks, traces.length + Math.floor(random() * 2 * endings.length)].join()];
  });
  return { code: `${[head, ...body, ...end].join('\n')}\n`, items };
}

/** @type {Language} It needs a module `helper`, and the shared file `shared.txt`. */
export const PYTHON = {
  head: `import atexit, builtins, calendar, decimal, gc, gzip, importlib, io, json, logging, logging.config, logging.handlers
import mimetypes, mmap, os, random, signal, sys, tempfile, warnings, weakref, zipfile
import helper
name, picks = sys.argv[1], set(map(int, sys.argv[2].split(',')))
WORD = 'global'
def opened(suffix):
    file = open(f'{name}.{suffix}', 'w')
    file.write(suffix)
    return file
class Last:
    def __init__(self, suffix): self.descriptor = os.open(f'{name}.{suffix}', os.O_WRONLY | os.O_CREAT)
    def __del__(self, write=os.write): write(self.descriptor, WORD.encode())
class Farewell:
    def __del__(self): print('farewell', WORD)
def generator():
    try: yield
    finally: print('generator closed', file=sys.stderr)
def mapped(suffix):
    with open(f'{name}.{suffix}', 'w+b') as file:
        file.write(bytes(8))
        file.flush()
        return mmap.mmap(file.fileno(), 8)
def late(): import fractions; return fractions`,
  traces: [
    ['hasattr(builtins, "seen")', 'builtins.seen = True'],
    ['type(print).__name__', 'import functools; builtins.print = functools.partial(print, name)'],
    ['calendar.firstweekday()', 'calendar.setfirstweekday(6)'],
    ['decimal.Decimal(1) / 3', 'decimal.getcontext().prec = decimal.DefaultContext.prec = 4'],
    ['helper.calls', 'helper.calls.append(name)'],
    ['os.environ.get("LEFT")', 'os.environ["LEFT"] = name'],
    ['sys.getrecursionlimit() == 777', 'sys.setrecursionlimit(777)'],
    ['gc.get_threshold()[0] == 99', 'gc.set_threshold(99)'],
    ['signal.getsignal(signal.SIGTERM)', 'signal.signal(signal.SIGTERM, signal.SIG_IGN)'],
    ['[it[0] for it in warnings.filters if it[2] is FutureWarning]', 'warnings.simplefilter("error", FutureWarning)'],
    ['mimetypes.guess_type("a.left")', 'mimetypes.add_type("text/left", ".left")'],
    ['hasattr(late().Fraction, "left")', 'late().Fraction.left = 1'],
    ['"colorsys" in sys.modules', 'importlib.import_module("colorsys").left = 1'],
    ['hasattr(json.JSONEncoder, "file")', 'json.JSONEncoder.file = opened("class")'],
    ['hasattr(os, "file")', 'os.file = opened("module")'],
    ['hasattr(helper, "file")', 'helper.file = opened("helper")'],
    ['"held" in globals()', 'held = opened("global")'],
    ['"cycle" in globals()', 'cycle = Last("cycle"); cycle.own = cycle'],
    ['"farewell" in globals()', 'farewell = Farewell()'],
    ['"started" in globals()', 'started = generator(); next(started)'],
    ['"target" in globals()', 'target = set(); weakref.finalize(target, print, "finalize")'],
    ['"packed" in globals()', 'packed = gzip.GzipFile("", "wb", 0, open(name + ".gz", "wb"), 0); atexit.register(packed.close)'],
    ['"archive" in globals()', 'archive = zipfile.ZipFile(name + ".zip", "w"); archive.writestr(zipfile.ZipInfo("a"), name)'],
    ['"memory" in globals()', 'memory = mapped("map"); memory[2:5] = b"map"; print(open(name + ".map", "rb").read())'],
    ['os.open(os.devnull, os.O_RDONLY) < 12', '[os.open(os.devnull, os.O_RDONLY) for _ in range(20)]'],
    ['len(logging.root.handlers)', 'logging.basicConfig(filename=name + ".log", level="INFO"); logging.info("logged")'],
    ['logging.getLogger("a").disabled', 'logging.config.dictConfig({"version": 1, "incremental": True, "loggers": {"a": {"level": 5}}}); logging.getLogger("a").disabled = True'],
    ['logging.getLogger("b").handlers', 'logging.getLogger("b").addHandler(logging.handlers.MemoryHandler(9, target=logging.FileHandler(name + ".b"))); logging.getLogger("b").warning("kept")'],
    ['random.getstate() == random.Random(1).getstate()', 'random.seed(1)'],
    ['tempfile.tempdir == "."', 'tempfile.tempdir = "."'],
    ['open("shared.txt").read()', 'os.rename("shared.txt", name + ".moved"); open("shared.txt", "w").write(name)'],
    ['sorted(os.listdir("tree"))', 'os.rename("tree/a", "tree/b"); open("tree/b", "a").write(name)'],
    ['sys.stdin.read(3)', 'print(ascii(sys.stdin.read()))'],
    ['sys.stdout.encoding', 'sys.stdout.reconfigure(encoding="latin-1"); print("\\xe9")'],
    ['sys.stdout is sys.__stdout__', 'sys.stdout.flush(); sys.stdout = open(1, "w", closefd=False)'],
    ['sys.excepthook is sys.__excepthook__', 'sys.excepthook = lambda kind, *_: print("hook", kind.__name__)'],
    ['"handler" in globals()', 'handler = atexit.register(lambda: print("exit handler", WORD))'],
  ],
  endings: ['sys.exit(259)', 'sys.exit("message")', 'raise ValueError(name)', 'sys.stdout.flush(); os._exit(5)', 'os.chdir("/")'],
  print: (expression) => `print(${expression})`,
  ifPicked: (number, statement) => `if ${number} in picks: ${statement}`,
};

/** @type {Language} */
export const NODE = {
  head: `'use strict';
const events = require('events'), fs = require('fs'), path = require('path'), util = require('util');
const [name, picks] = [process.argv[2], process.argv[3].split(',').map(Number)];
process.on('exit', (code) => console.log('exit code', code));
const iterators = Object.getPrototypeOf([][Symbol.iterator]());
const later = (action) => crypto.subtle.digest('SHA-256', new Uint8Array(1 << 20)).then(action);`,
  traces: [
    ['globalThis.seen', 'globalThis.seen = name'],
    ["globalThis[Symbol.for('left')]", "globalThis[Symbol.for('left')] = name"],
    ['typeof declared', "(0, eval)('var declared = 1')"],
    ['typeof structuredClone', 'delete globalThis.structuredClone'],
    ['globalThis.locked', "Object.defineProperty(globalThis, 'locked', { value: name })"],
    ['[].left', "Object.defineProperty(Array.prototype, 'left', { get: () => name, configurable: true })"],
    ['(1).toFixed(1)', 'Number.prototype.toFixed = () => name'],
    ['JSON.stringify(new Date(0))', 'Date.prototype.toJSON = () => name'],
    ['Math.random() === 2', 'Math.random = () => 2'],
    ['Object.isFrozen(Math)', 'Object.freeze(Math)'],
    ['Math.hypot.left', 'Math.hypot.left = name'],
    ['iterators.left', 'iterators.left = name'],
    ['(async () => {}).left', 'Object.getPrototypeOf(async () => {}).left = name'],
    ['WeakSet.left', 'Object.setPrototypeOf(WeakSet, Object.assign(() => {}, { left: name }))'],
    ['Error.stackTraceLimit', 'Error.stackTraceLimit = 3'],
    ['crypto.subtle.left', 'crypto.subtle.left = name'],
    ['new URL("a:b").left', 'URL.prototype.left = name'],
    ["performance.getEntriesByType('mark').length", 'performance.mark(name)'],
    ['console.left', 'console.left = name'],
    ['process.env.LEFT', 'process.env.LEFT = name'],
    ['path.left, fs.left, Buffer.left', 'path.left = fs.left = Buffer.left = name'],
    ['events.defaultMaxListeners', 'events.defaultMaxListeners = 3'],
    ['util.inspect.defaultOptions.depth', 'util.inspect.defaultOptions.depth = 5'],
    ['typeof globalThis.onmessage === "function"', 'globalThis.onmessage = () => {}'],
    ['fs.existsSync(`${name}.open`)', "fs.writeSync(fs.openSync(`${name}.open`, 'w'), name)"],
    ['globalThis.ticks', 'setInterval(() => (globalThis.ticks = name), 1).unref()'],
    ['globalThis.late', 'later(() => (globalThis.late = name))'],
  ],
  endings: ['process.exitCode = 3', 'process.exit(4)', '(async () => process.exit(5))()', "Promise.reject(new Error('bad'))"],
  print: (expression) => `console.log(${expression});`,
  ifPicked: (number, statement) => `if (picks.includes(${number})) ${statement};`,
};
