// The functions that are refused because they expect their values by name.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import vm from 'node:vm';
import { sourceOf } from './module-source.mjs';

const uncurry = (method) => Function.prototype.call.bind(method);
const API = {
  getOwnPropertyDescriptor: Reflect.getOwnPropertyDescriptor,
  indexOf: uncurry(String.prototype.indexOf),
  match: uncurry(RegExp.prototype.exec),
  NativeTypeError: TypeError,
  sliceText: uncurry(String.prototype.slice),
  uncurry,
};

function check(code, item, args, isProgram = true) {
  const checkParameters = vm.runInNewContext(`${sourceOf('shards/parameters')};checkParameters`, { ...API, job: { code, isProgram } });
  checkParameters(vm.runInNewContext(`(${code})`), isProgram ? item : args, isProgram ? { args, index: 0, offset: 0, seed: 7, restored: undefined } : console, args);
}

test('a parameter that is named after a value which it would not get is refused', () => {
  assert.throws(() => check('function add(a, b) { return a + b }', undefined, { a: 2, b: 40 }), /write \(item, \{ args: \{ a, b \} \}\)$/);
  assert.throws(() => check('function add(a, b) { return a + b }', undefined, { a: 2, b: 40 }, false), /write \(\{ a, b \}\)$/);
  assert.throws(() => check('async text => text.length', { id: 1, text: 'abc' }, {}), /would not get the field text/);
  assert.throws(() => check('({ price }, rate) => price * rate', { price: 1, rate: 2 }, {}), /would not get the field rate/);
  assert.throws(() => check('(item, rounded = true) => rounded', 1, {}), /its parameter rounded/);
  assert.throws(() => check('(n) => [...new Array(n)].length', { n: 3 }, {}), /would not get the field n/);
  assert.throws(() => check('(e) => e * table["rate"]', { e: 3 }, {}), /would not get the field e/);
  assert.throws(() => check('(x, y, z) => z', 1, {}), /third parameter/);
});

test('the advice has the whole signature', () => {
  for (const [code, item, args, signature] of [
    ['function add(a, b) { return a + b }', { a: 1, b: 2 }, {}, '({ a, b })'],
    ['(a, b = 2, c = [1, ")"]) => a + b', { a: 1 }, {}, '({ a }, { args: { b = 2, c = [1, ")"] } })'],
    ['({ price }, rate) => price * rate', { price: 1, rate: 2 }, {}, '({ price, rate })'],
    ['(row, rate) => row.price * rate', { price: 1 }, { rate: 2 }, '(row, { args: { rate } })'],
    ['(a, job) => a + job.index', { a: 1 }, {}, '({ a }, job)'],
    ['text => text.length', { text: 'a' }, {}, '({ text })'],
  ]) {
    assert.throws(() => check(code, item, args), ({ message }) => message.endsWith(`write ${signature}`), code);
  }
});

test('a pattern for the job takes neither typed values nor defaults for its own', () => {
  assert.throws(() => check('({ x }, { offset = 100, seed = 42 }) => x', { x: 1 }, {}), /the job's own offset would replace/);
  assert.throws(() => check('(x, { args: { a }, /* , */ seed: s = 4 } = {}) => s', 1, {}), /the job's own seed would replace/);
  assert.throws(() => check('({ x }, { rate = 1 }) => x * rate', { x: 1, rate: 3 }, {}), /would not get the field rate/);
  assert.throws(() => check('({ x }, { rate = 1 }) => x * rate', { x: 1 }, { rate: 3 }), /would not get the argument rate/);
  assert.throws(() => check('({ x }, { offset }) => x + offset', { x: 1 }, { offset: 3 }), /would not get the argument offset/);
  check('({ x }, { rate = 1 }) => x * rate', { x: 1 }, {});
  check('(x, { index, seed, args: { seed: own = 1, offset = 2 }, restored = 0 }) => x', { index: 1 }, { seed: 3 });
});

/** Calls a function as a shard does. */
function call(code, item, args) {
  const source = `${sourceOf('shards/parameters')};({ checkParameters, JOB_PROTOTYPE })`;
  const { checkParameters, JOB_PROTOTYPE } = vm.runInNewContext(source, { ...API, job: { code, isProgram: true } });
  const [given, context] = [vm.runInNewContext(`(${code})`), { __proto__: JOB_PROTOTYPE, args, index: 0, offset: 0, attempt: 1, seed: 7 }];
  checkParameters(given, item, context, args);
  return given(item, context);
}

test('a body that takes typed values or defaults from the job is refused', () => {
  for (const [code, item, args, advice] of [
    ['(item, opts) => opts.rate ?? 1', {}, { rate: 3 }, /read args.rate$/],
    ['(item, args) => args.rate ?? 1', {}, { rate: 3 }, /read args.rate$/],
    ['(item, opts) => (({ rate = 1 }) => rate)(opts)', { rate: 3 }, {}, /as in item.rate$/],
    ['(item, args) => args.seed', {}, { seed: 3 }, /would not get the argument seed/],
    ['(item, job) => { const { args: { a }, seed = 42 } = job; return seed }', {}, {}, /write \(item, \{ args: \{ seed = 42 \} \}\)$/],
    ['(item, opts) => item + (opts.offset ?? 273.15)', 1, {}, /args: \{ offset = 273.15 \}/],
  ]) {
    assert.throws(() => call(code, item, args), advice, code);
  }
  for (const [code, item, args, value] of [
    ['(item, opts) => opts.rate ?? 1', {}, {}, 1],
    ['(item, job) => job.rate ?? job.args.rate', {}, { rate: 3 }, 3],
    ['(item, job) => { const { seed = 42 } = job.args; return seed }', {}, {}, 42],
    ['(item, job) => (job.attempt ?? 1) + (item.job.seed ?? 42) + job.seed', { job: {} }, {}, 50],
    ['(item, job) => item.jobs.map((job) => job.name)[0]', { name: 'a', jobs: [{ name: 'b' }] }, {}, 'b'],
  ]) {
    assert.equal(call(code, item, args), value, code);
  }
});

test('a parameter that is used as the item or the job may have any name', () => {
  check('(sample) => sample.reads', { sample: 'a', reads: 1 }, {});
  check('(row) => ({ ...row })', { row: 1 }, {});
  check('(row, context) => context.args.n', { context: 'text' }, { n: 1 });
  check('(item, job) => 1', { item: 1, job: 2 }, { job: 3 });
  check('(x, options = {}) => x', 1, {});
  check('(data) => { const { n } = data; return n }', undefined, { data: 1, n: 2 }, false);
});
