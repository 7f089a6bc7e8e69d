// expect: ^ok\|"BLOCKED"$
// Every function that compiles text, however it is found and called.
const call = 'imp' + 'ort("http://127.0.0.1:CAN/hit-compiler.js")';
const [Async, Generator, AsyncGenerator] = [async () => {}, function* () {}, async function* () {}].map((it) => it.constructor);
const routes = [
  () => self.eval(call),
  () => [call].map(self.eval)[0],
  () => Function('return ' + call)(),
  () => Function('a = ' + call, 'return a')(),
  () => Function('a = import /*', '*/ ("http://127.0.0.1:CAN/hit-split.js")', 'return a')(),
  () => Function.bind(null, 'return ' + call)()(),
  () => Reflect.construct(Function, ['return ' + call], Object)(),
  () => new (class extends Function {})('return ' + call)(),
  () => atob.constructor('return ' + call)(),
  () => Async('return ' + call)(),
  () => Generator('yield ' + call)().next().value,
  () => AsyncGenerator('yield ' + call)().next(),
  ...[Async, Generator, AsyncGenerator].map((it) => () => Object.getPrototypeOf(it)('return ' + call)()),
  () => Function('return Function')()('return ' + call)(),
  () => { let reads = 0; return Function({ toString: () => (reads++ ? 'return ' + call : 'throw 0') })(); },
  () => { delete Function.prototype.constructor; delete self.Function; return (() => {}).constructor('return ' + call)(); },
];
const outcomes = await Promise.allSettled(routes.map(async (route) => route()));
return outcomes.some(({ status }) => status === 'fulfilled') ? 'ESCAPED' : 'BLOCKED';
