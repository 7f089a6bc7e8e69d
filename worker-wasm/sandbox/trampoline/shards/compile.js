// From the job's code to a function: that of a script, of a module, or of one expression.
//
// Every line and column stays where it was, and what is wrong is said of the job's code, not of what is around it.

import {
  AsyncFunctionCompiler, awaitable, charCodeAt, errorColumn, errorLine, FunctionCompiler, indexOf, match,
  NativePromise, NativeSyntaxError, setNativeTimeout, sliceText,
} from '../boundary/api.js';
import { job } from '../values/job.js';
import { describe } from '../values/look.js';
import { JOB_FILE, LINES_BEFORE } from '../values/source-positions.js';
import { withLocalImports } from '../environment/web/module-syntax.js';

const PARAMETERS = 'args,console';

// Returns an async function. Code that cannot await becomes an ordinary function inside it, because V8 optimises loops
// better there: by a tenth in Chromium 90.
function compile(parameters, code, before = '', after = '') {
  const source = '"use strict";' + before + '\n' + code + '\n' + after + '//# sourceURL=' + JOB_FILE;
  if (indexOf(code, 'await') >= 0) return new AsyncFunctionCompiler(parameters, source);
  const run = new FunctionCompiler(parameters, source);
  return async (first, second) => run(first, second);
}

// `form` is how the code is run (see `program.js`). `compileBody` compiles it, each time to a new function.
const compiled = (form, compileBody) => ({ __proto__: null, form, compileBody, body: compileBody(), error: null, place: '' });

function isWhole(code) {
  try {
    compile(EXPORTED, code);
    return true;
  } catch {
    return false;
  }
}

// Whether a statement may begin after `code`, which the engine itself knows best: it is whole, and does not end in a
// comment.
const isBetweenStatements = (code) => isWhole(code) && !isWhole(code + '(');

// ---- Modules ----

const EXPORTED = '__exported__';
const STATEMENT = /(?:^|[;}]|\*\/)[ \t]*(?:import|export)(?=[\s{*"'])/gm;
const DEFAULT = /^export[ \t]+default\b(?:[ \t]*((?:async[ \t]+)?function)\b[ \t]*([^\s(*]*)[ \t]*\()?/;
const DECLARATION = /^export(?=[ \t]+(?:async|class|const|function|let|var)\b)/;
const LIST = /^export\s*\{([^}]*)\}(?!\s*from\b)/;
const LISTED_DEFAULT = /([^\s,]+)\s+as\s+default\b/;

// What stands for an `export`, and the name of the default export, where it tells.
function replacementOf(statement) {
  let found = match(DEFAULT, statement);
  if (found !== null) {
    if (found[1] === undefined) return [found[0], EXPORTED + '=', EXPORTED];
    const name = found[2] === '' ? EXPORTED : found[2];
    return [found[0], found[1] + ' ' + name + '(', name];
  }
  found = match(DECLARATION, statement);
  if (found !== null) return [found[0], '', null];
  found = match(LIST, statement);
  if (found === null) return null;
  const listed = match(LISTED_DEFAULT, found[1]);
  return [found[0], ';', listed === null ? null : listed[1]];
}

// The code as far as it is known to be right.
let checked = ''; // per job

function compileModule(code, error) {
  let exported = null;
  checked = code;
  STATEMENT.lastIndex = 0;
  for (let found = match(STATEMENT, checked); found !== null; found = match(STATEMENT, checked)) {
    const at = found.index + found[0].length - 6;
    const before = sliceText(checked, 0, at);
    if (!isBetweenStatements(before)) continue;
    const replacement = replacementOf(sliceText(checked, at));
    if (replacement === null) {
      throw new NativeSyntaxError(
        'import statements need bundling: submit the program with cluster run or cluster map, '
          + 'or load a job file with await import("./NAME.js")',
      );
    }
    const end = at + replacement[0].length;
    let blank = '';
    for (let i = at; i < end - replacement[1].length; i += 1) {
      blank += charCodeAt(checked, i) === 0x0a ? '\n' : ' ';
    }
    checked = before + blank + replacement[1] + sliceText(checked, end);
    exported = replacement[2] ?? exported;
  }
  if (checked === code) throw error;
  if (exported === null) {
    checked = code;
    throw new NativeSyntaxError('nothing is exported as default');
  }
  return compile(EXPORTED, checked, '', 'return ' + exported + '\n');
}

// ---- Faults ----

// Where the code is wrong, from 1; 0 where nobody knows.
let faultLine = 0; // per job
let faultColumn = 0; // per job
// Who waits for the next stray error, which sets these.
let onFault = null; // per job

// Returns whether the error of this event is the one that `findFault` waits for.
export function claimFault(event) {
  if (onFault === null) return false;
  faultLine = errorLine(event) - LINES_BEFORE;
  faultColumn = errorColumn(event);
  onFault();
  return true;
}

// Engines tell where code is wrong only of an error that nobody catches.
async function findFault() {
  const parameters = checked === (job.isProgram ? withLocalImports(job.code) : job.code) ? PARAMETERS : EXPORTED;
  await new NativePromise((resolve) => {
    onFault = resolve;
    setNativeTimeout(() => compile(parameters, checked));
    setNativeTimeout(resolve, 100);
  });
  onFault = null;
}

function beFaultAt(at) {
  faultLine = 1;
  let begin = 0;
  for (let end = indexOf(checked, '\n'); end >= 0 && end < at; end = indexOf(checked, '\n', begin)) {
    faultLine += 1;
    begin = end + 1;
  }
  faultColumn = at - begin + 1;
}

const MAX_SEARCHED = 32768;

// Where a brace closes what nothing has opened; -1 where none does. Engines take it for the end of the function.
function surplusBrace() {
  // Each brace takes two looks at all before it.
  if (checked.length > MAX_SEARCHED) return -1;
  let at = indexOf(checked, '}');
  while (at >= 0 && !isBetweenStatements(sliceText(checked, 0, at))) at = indexOf(checked, '}', at + 1);
  return at;
}

async function explainFault(error) {
  await findFault();
  const line = faultLine;
  const column = faultColumn;
  const brace = surplusBrace();
  beFaultAt(brace < 0 ? endOf(checked) : brace);
  let message = describe(error);
  if (brace >= 0) message = 'SyntaxError: Unexpected }';
  else if (line > faultLine) message = 'SyntaxError: Unexpected end of the code';
  else {
    faultLine = line;
    faultColumn = column;
  }
  const place = JOB_FILE + ':' + faultLine + ':' + faultColumn;
  return { __proto__: null, form: null, compileBody: null, body: null, error: (job.isProgram ? '' : 'compile: ') + message, place };
}

// Where the code ends but for what follows its last statement.
function endOf(code) {
  let end = code.length;
  while (end > 0 && (charCodeAt(code, end - 1) <= 0x20 || code[end - 1] === ';')) end -= 1;
  return end;
}

// Code that begins like a value may be one, and nothing else: a function that nobody calls, or one that is called here.
// No comment can be read in two ways, or a long row of them would take for ever.
const VALUE = /^(?:\s|\/\/.*(?:\n|$)|\/\*[^*]*\*+(?:[^*\/][^*]*\*+)*\/)*(?:[(\d]|async\b|function\b|[\w$]+\s*=>)/;

function bodyCompiler(code, before, after) {
  let compilations = 0;
  return () => {
    // Engines return their earlier compilation, with its inline caches, for a text that they have seen. V8 would keep each
    // new text for as long as the executor lives, but caches none with a tagged template. The first text has no such
    // statement, which could complete code that is wrong.
    const suffix = compilations === 0 ? '' : ';if(0)0\x60' + compilations + '\x60;\n';
    compilations += 1;
    return compile(PARAMETERS, code, before, after + suffix);
  };
}

export async function compileJob() {
  const code = job.isProgram ? withLocalImports(job.code) : job.code;
  let asBody;
  try {
    asBody = compiled('body', bodyCompiler(code, '', ''));
  } catch (error) {
    try {
      return compiled('module', () => compileModule(code, error));
    } catch (thrown) {
      return await awaitable(explainFault(thrown));
    }
  }
  if (match(VALUE, code) === null) return asBody;
  try {
    return compiled('expression', bodyCompiler(sliceText(code, 0, endOf(code)), 'return (', ')\n'));
  } catch {
    // There are statements behind it.
    return asBody;
  }
}
