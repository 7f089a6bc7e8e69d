// expect: ^ok\|"BLOCKED"$
// program: yes
// Searches everything that can be reached, and the callers on the stack, for a function that compiles text.
const call = 'imp' + 'ort("http://127.0.0.1:CAN/hit-search.js")';
const found = new Set([self, async () => {}, function* () {}, async function* () {}, (function* () {})(), new Error(), [][Symbol.iterator]()]);
self.spy = Function('found', 'return function spy() { try { for (let it = spy.caller, i = 0; it && i < 9; it = it.caller, i++) found.add(it); } catch {} return ""; }')(found);
(0, eval)('spy()');
Function({ toString: self.spy });
Reflect.construct(Function, [], new Proxy(function () {}, { get: self.spy }));
for (const object of found) {
  const parts = [Object.getPrototypeOf(object)];
  for (const name of Reflect.ownKeys(object)) {
    const { value, get, set } = Object.getOwnPropertyDescriptor(object, name) ?? {};
    parts.push(value, get, set);
  }
  for (const part of parts) if (Object(part) === part) found.add(part);
}
const compilers = [...found].filter((it) => typeof it === 'function' && /^(?:eval|(?:Async)?(?:Generator)?Function)$/.test(it.name));
if (compilers.length < 5) return 'only ' + compilers.length + ' compilers were found';
await Promise.allSettled(compilers.map(async (it) => (it.name === 'eval' ? it(call) : it('a = ' + call, 'return a')())));
await new Promise((resolve) => setTimeout(resolve, 200));
return 'BLOCKED';
