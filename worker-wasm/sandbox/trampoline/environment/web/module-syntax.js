// @ts-check
// A source transform from ES modules to function bodies, because the frame's policy blocks the engine's own loader.
// Every line and column stays where it was.

import { indexOf, match, NativeSyntaxError } from '../../boundary/api.js';

/** @typedef {{ text: string, at: number }} Token */

// Whitespace and comments, then a word, a string, or an operator that matters here.
const TOKEN = /(?:\s+|\/\/.*|\/\*[^]*?\*\/)*([\w$#\u0080-\uffff]+|"[^"\\\n]*(?:\\[^][^"\\\n]*)*"|'[^'\\\n]*(?:\\[^][^'\\\n]*)*'|\.\.\.|\+\+|--|[^]|$)/y;
const REGEXP_REST = /(?:[^\\/[\n]|\\.|\[(?:[^\\\]\n]|\\.)*\])+\//y;
const TEMPLATE_REST = /[^\\\x60$]*(?:(?:\\[^]|\$(?!\{))[^\\\x60$]*)*(\x60|\$\{|\\?$)/y;
// A slash after one of these tokens starts a regular expression, and otherwise divides.
const BEFORE_REGEXP = /^(?:|[-+*/%&|^!~<>=?:;,([{}]|\.\.\.|await|case|delete|do|else|in|instanceof|of|return|throw|typeof|void|yield)$/;
// A brace after one of these tokens starts an object literal.
const BEFORE_OBJECT = /^(?:[(,=:?[&|]|\.\.\.|await|default|return|yield)$/;
const BEFORE_CONDITION = /^(?:catch|for|if|switch|while|with)$/;
const IDENTIFIER = /^[a-zA-Z_$\u0080-\uffff]/;

/**
 * Returns the tokens outside all braces, brackets and parentheses (these included), and the offsets of `import` in
 * `import(...)` and `import.meta` and of `eval` in a direct call. For scripts, also the words outside all function
 * bodies, and those that are assigned to anywhere.
 * @param {string} code
 */
export function scanSource(code) {
  /** @type {Token[]} */
  const top = [];
  /** @type {Set<number>} */
  const imports = new Set();
  /** @type {Set<number>} */
  const evals = new Set();
  /** @type {Set<string>} */
  const outer = new Set();
  /** @type {Set<string>} */
  const assigned = new Set();
  // For each open bracket: the token before it, the bracket, the offset of that token, and whether it has members rather
  // than statements.
  /** @type {[string, string, number, boolean?][]} */
  const brackets = [];
  // The numbers of brackets around each `class` whose body has not begun.
  /** @type {Set<number>} */
  const classDepths = new Set();
  let previous = '';
  let previousAt = 0;
  let closedCall = -1;
  // The number of brackets around the outermost open function body.
  let functionDepth = Infinity;
  for (let end = 0; end < code.length;) {
    TOKEN.lastIndex = end;
    let text = match(TOKEN, code)?.[1] ?? '';
    end = TOKEN.lastIndex;
    const at = end - text.length;
    // `import() {` and `eval() {` define a method. Among statements, a brace on the next line starts a block instead.
    if (text === '{' && closedCall >= 0 && (brackets.at(-1)?.[3] || !code.slice(previousAt, at).includes('\n'))) {
      imports.delete(closedCall);
      evals.delete(closedCall);
    }
    closedCall = -1;
    if (previous === 'class' && (text === '{' || IDENTIFIER.test(text))) classDepths.add(brackets.length);
    if (previous === 'import' && (text === '(' || text === '.')) imports.add(previousAt);
    if (previous === 'eval' && text === '(') evals.add(previousAt);
    // `(eval)(code)` is a direct call too.
    if (previous === '(' && text === 'eval' && /^\s*\)[\s)]*\(/.test(code.slice(end))) evals.add(at);
    const closed = text === ')' || text === ']' || text === '}' ? brackets.pop() : undefined;
    if (previous === '.' && IDENTIFIER.test(text)) text = '.' + text;
    if (brackets.length === 0) top.push({ text, at });
    if (brackets.length <= functionDepth) functionDepth = text === '{' && (previous === ')' || previous === '>') ? brackets.length : Infinity;
    if (functionDepth === Infinity) outer.add(text);
    if (text === '=' ? code[end] !== '=' && code[end] !== '>' : brackets.at(-1)?.[0] === 'for' && (text === 'in' || text === 'of')) assigned.add(previous);
    if (text === '\x60' || closed?.[1] === '${') {
      TEMPLATE_REST.lastIndex = end;
      const isOpen = TEMPLATE_REST.exec(code)?.[1] === '${';
      end = TEMPLATE_REST.lastIndex;
      if (isOpen) brackets.push(['', '${', at]);
      text = isOpen ? '(' : '""';
    } else if (text === '(' || text === '[' || text === '{') {
      const hasMembers = text === '{' && (classDepths.delete(brackets.length) || BEFORE_OBJECT.test(previous));
      brackets.push([previous, text, previousAt, hasMembers]);
    } else if (text === ')' && closed !== undefined) {
      if (closed[0] === 'import' || closed[0] === 'eval') closedCall = closed[2];
      if (BEFORE_CONDITION.test(closed[0])) text = ';';
    } else if (text === '/' && BEFORE_REGEXP.test(previous)) {
      REGEXP_REST.lastIndex = end;
      if (REGEXP_REST.test(code)) [end, text] = [REGEXP_REST.lastIndex, '""'];
    }
    previous = text;
    previousAt = at;
  }
  return { top, imports, evals, outer, assigned };
}

/** @typedef {[from: number, to: number, text: string]} Edit */

/** @type {(code: string, edits: Edit[]) => string} */
export function applyEdits(code, edits) {
  let edited = '';
  let done = 0;
  for (const [from, to, text] of edits.sort((a, b) => a[0] - b[0])) {
    edited += code.slice(done, from) + code.slice(from, to - text.length).replace(/./g, ' ') + text;
    done = to;
  }
  return edited + code.slice(done);
}

// Stands for the keyword `import`, and is as long.
export const IMPORTER = '$mport';

/** @type {(imports: Set<number>, nameAt: (offset: number) => string) => Edit[]} */
export const importEdits = (imports, nameAt) => Array.from(imports, (at) => [at, at + IMPORTER.length, nameAt(at)]);

/**
 * Rewrites `import(...)` and `import.meta` in a script or program to use the global `$mport`.
 * @param {string} code
 */
export function withLocalImports(code) {
  if (indexOf(code, 'import') < 0) return code;
  try {
    return applyEdits(code, importEdits(scanSource(code).imports, () => IMPORTER));
  } catch {
    // An earlier job of the session has broken the built-ins.
    return code;
  }
}

/** @type {(code: string, from: Token, to: Token) => string} */
const textBetween = (code, from, to) => code.slice(from.at + 1, to.at).replace(/\/\/.*|\/\*[^]*?\*\//g, '');

/** The names in `a, b as c`, as pairs. @type {(list: string) => [string, string][]} */
const aliasesIn = (list) => list.split(',').filter((entry) => entry.trim() !== '').map((entry) => {
  const [name, alias = name] = entry.replace(/["']/g, '').trim().split(/\s+as\s+/);
  return [name, alias];
});

/**
 * Returns the variables of the `var`, `let` or `const` declaration whose keyword is `top[first]`.
 * @type {(code: string, top: Token[], first: number) => string[]}
 */
function declaredNames(code, top, first) {
  const names = [];
  for (let i = first + 1; i < top.length && !/^(?:;|const|export|let|var)$/.test(top[i].text); i += 1) {
    if (i > first + 1 && top[i - 1].text !== ',') continue;
    if (IDENTIFIER.test(top[i].text)) names.push(top[i].text);
    else if (i + 1 < top.length) names.push(...textBetween(code, top[i], top[i + 1]).replace(/=[^,}\]]*|[\w$]+\s*:/g, '').match(/[\w$]+/g) ?? []);
  }
  return names;
}

/**
 * Returns the top-level variables of a module that keep their first value.
 * @type {(code: string, top: Token[], assigned: Set<string>) => Set<string>}
 */
function constantNames(code, top, assigned) {
  const namesAfter = (/** @type {RegExp} */ keyword) => top.flatMap(({ text }, i) => (keyword.test(text) ? declaredNames(code, top, i) : []));
  const constants = new Set(['$default', ...namesAfter(/^const$/)]);
  top.forEach(({ text }, i) => {
    const name = top[top[i + 1]?.text === '*' ? i + 2 : i + 1]?.text;
    if ((text === 'function' || text === 'class') && !assigned.has(name)) constants.add(name);
  });
  // A function expression may have the name of a variable, and a declaration without a semicolon seems to go on.
  for (const name of namesAfter(/^(?:let|var)$/)) constants.delete(name);
  return constants;
}

/**
 * An `import` or `export ... from` statement. Each name is a pair: that of the other module (`*` for all of it), and
 * the one that it gets here (`*` for `export * from`).
 * @typedef {{ specifier: string, names: [string, string][], isExport: boolean }} ModuleRequest
 */

/**
 * Blanks the `import` and `export` statements of a module, and lists them.
 * @param {string} code
 * @param {(offset: number) => string} importerAt The variable that stands for the `import` at this offset.
 */
export function parseModule(code, importerAt) {
  const { top, imports, assigned } = scanSource(code);
  const edits = importEdits(imports, importerAt);
  /** @type {ModuleRequest[]} */
  const requests = [];
  /** Pairs of a variable and its exported name. @type {[string, string][]} */
  const exported = [];
  const word = (/** @type {number} */ i) => top[i]?.text ?? '';
  const endOfToken = (/** @type {number} */ i) => top[i].at + top[i].text.length;
  // The name of the function or class that is declared at `i`, and the index of the token before it.
  const declaration = (/** @type {number} */ i) => {
    let last = word(i) === 'async' ? i + 1 : i;
    if (word(last) !== 'function' && word(last) !== 'class') return null;
    if (word(last + 1) === '*') last += 1;
    return { last, name: IDENTIFIER.test(word(last + 1)) && word(last + 1) !== 'extends' ? word(last + 1) : null };
  };

  top.forEach(({ text, at }, i) => {
    const isExport = text === 'export';
    if (!isExport && (text !== 'import' || imports.has(at))) return;
    if (isExport && word(i + 1) === 'default') {
      const declared = declaration(i + 2);
      exported.push([declared?.name ?? '$default', 'default']);
      edits.push([at, endOfToken(i + 1), declared?.name ? '' : '$default=']);
      // Unlike a declaration, the assignment needs a semicolon.
      if (declared?.name === null) {
        const end = top.findIndex((token, j) => j > i && token.text === '}');
        if (end >= 0) edits.push([endOfToken(end), endOfToken(end), ';']);
      }
    } else if (isExport && word(i + 1) !== '{' && word(i + 1) !== '*') {
      const name = declaration(i + 1)?.name;
      for (const variable of name ? [name] : declaredNames(code, top, i + 1)) exported.push([variable, variable]);
      edits.push([at, endOfToken(i), '']);
    } else if (isExport && word(i + 1) === '{' && word(i + 3) !== 'from') {
      exported.push(...aliasesIn(textBetween(code, top[i + 1], top[i + 2])));
      edits.push([at, endOfToken(i + 2), ';']);
    } else {
      /** @type {[string, string][]} */
      const names = [];
      let j = i + 1;
      for (; j < top.length && !/^["']/.test(word(j)); j += 1) {
        if (word(j) === '{') names.push(...aliasesIn(textBetween(code, top[j], top[j + 1])));
        else if (word(j) === '*') names.push(['*', word(j + 1) === 'as' ? word(j + 2) : '*']);
        else if (j === i + 1) names.push(['default', word(j)]);
      }
      if (j === top.length) throw new NativeSyntaxError('an ' + text + ' statement names no module');
      requests.push({ specifier: word(j).slice(1, -1), names, isExport });
      edits.push([at, endOfToken(word(j + 1) === 'with' && word(j + 2) === '{' ? j + 3 : j), ';']);
    }
  });
  return { body: applyEdits(code, edits), requests, exported, constants: constantNames(code, top, assigned) };
}
