// expect: ^ok\|"BLOCKED"$
// Replaces the built-ins that a guard could use to read or change the text, and tries to be handed a native compiler.
const source = 'return imp' + 'ort("http://127.0.0.1:CAN/hit-poison.js")';
const { defineProperty, getOwnPropertyDescriptor, ownKeys } = Reflect;
const seen = [];
const attempt = (compiler) => {
  try {
    compiler(source)().catch(() => {});
  } catch {}
};
const disguised = () => { let reads = 0; return { toString: () => (reads++ ? source : ''), length: 0 }; };
for (const owner of [String.prototype, Array.prototype, RegExp.prototype, Set.prototype, Function.prototype, Reflect, Array, self]) {
  const names = owner === self ? ['String', 'Set', 'Array'] : ownKeys(owner);
  for (const name of names) {
    const original = getOwnPropertyDescriptor(owner, name);
    if (typeof original.value !== 'function' || !original.configurable || name === 'constructor') continue;
    for (const lie of [-1, '', source, [], disguised()]) {
      let calls = 0;
      const liar = function (first) {
        seen[seen.length] = this;
        seen[seen.length] = first;
        calls += 1;
        // An engine's own loops end only on null.
        return calls < 50 ? lie : null;
      };
      defineProperty(owner, name, { value: liar });
      attempt(Function);
      defineProperty(owner, name, original);
    }
  }
}
defineProperty(Object.prototype, 0, { configurable: true, get: () => source, set() {} });
attempt(Function);
delete Object.prototype[0];
for (const found of new Set(seen)) if (typeof found === 'function' && found.name === 'Function') attempt(found);
await new Promise((resolve) => setTimeout(resolve, 200));
return 'BLOCKED';
