// The scanner that tells calls of `import` and `eval` from methods with those names.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import vm from 'node:vm';
import { sourceOf } from './module-source.mjs';

const scanSource = vm.runInNewContext(`${sourceOf('environment/web/module-syntax')};scanSource`, { match: (pattern, text) => pattern.exec(text) });

function calls(code) {
  const { imports, evals } = scanSource(code);
  return imports.size + evals.size;
}

for (const name of ['eval', 'import']) {
  test(`a method named ${name} is no call, wherever its brace is`, () => {
    for (const gap of [' ', '\n', '\r\n', ' // comment\n', ' /* a\nb */ ']) {
      const method = `${name}(x)${gap}{ return x; }`;
      for (const code of [
        `class A\n{\n${method} }`, `class A extends mix(class { a() {} }) { b() {} static async ${method} }`, `f(class { ${method} })`,
        `const a = { ${method} }`, `return { b: 1, *${method} }`, `f({ a: { ${method} } })`, `export default { ${method} }`, `() => ({ ${method} })`,
      ]) assert.equal(calls(code), 0, code);
    }
  });

  test(`a call of ${name} before a block is a call`, () => {
    const call = `${name}(x)\n{ let y; }`;
    for (const code of [call, `if (a) { ${call} }`, `() => { ${call} }`, `class A { b() { ${call} } }`, `a = { class: 1, b() { ${call} } }`, `a.class\n{ ${call} }`]) {
      assert.equal(calls(code), 1, code);
    }
  });
}
