// @ts-check
// Type check of the files in worker-wasm/ and dev/ that have `// @ts-check`.
//
// The scripts of a language are concatenated into one scope, so each directory is a program of its own. It also has
// the `.d.ts` files of its parent, for names that several runtimes are given. The trampoline's modules are one program.
import { dirname, join } from 'node:path';
import ts from 'typescript';

const worker = import.meta.dirname;
const root = dirname(worker);

// Top-level `return` and `await`: a runtime's script is the body of an async function.
const FUNCTION_BODY_ERRORS = [1108, 1375, 1431];
// The use of an untyped variable, as unchecked scripts have them. Declaring one in a checked file is another error.
const UNTYPED_VARIABLE_USE = 7005;

/**
 * @param {string[]} files
 * @param {string[]} lib
 * @param {string[]} types
 */
function errorsIn(files, lib, types) {
  const checked = files.filter((file) => /^\/\/ @ts-check/m.test(ts.sys.readFile(file) ?? ''));
  if (checked.length === 0) return [];
  const program = ts.createProgram(files, {
    allowJs: true,
    strict: true,
    noEmit: true,
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.ESNext,
    moduleResolution: ts.ModuleResolutionKind.Bundler,
    lib: ['es2024', ...lib].map((name) => `lib.${name}.d.ts`),
    types,
    typeRoots: [join(worker, 'node_modules/@types')],
    paths: { '{{sibling:*}}': [join(worker, 'pages/*')], '{{later:*}}': [join(worker, 'pages/*')] },
  });
  return checked
    .map((file) => program.getSourceFile(file))
    .flatMap((source) => [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)])
    .filter(({ code }) => code !== UNTYPED_VARIABLE_USE && !FUNCTION_BODY_ERRORS.includes(code));
}

const sources = ts.sys.readDirectory(root, ['.js', '.mjs', '.d.ts'], ['**/node_modules'], ['worker-wasm', 'dev', 'crates/cli', 'clients/python/src']);
const programOf = (/** @type {string} */ file) => dirname(file).replace(/(\/sandbox\/trampoline)\/.*/, '$1');
const errors = [...new Set(sources.map(programOf))].flatMap((directory) => {
  const own = sources.filter((file) => programOf(file) === directory);
  const inherited = sources.filter((file) => file.endsWith('.d.ts') && dirname(file) === dirname(directory));
  const scripts = own.filter((file) => !file.endsWith('.mjs'));
  const modules = own.filter((file) => file.endsWith('.mjs'));
  const isInExecutor = /\/(trampoline|languages)(\/|$)/.test(directory.slice(root.length));
  return [
    ...errorsIn([...scripts, ...inherited], [isInExecutor ? 'webworker' : 'dom'], []),
    ...errorsIn(modules, ['webworker'], ['node']),
  ];
});

const host = { getCanonicalFileName: String, getCurrentDirectory: () => root, getNewLine: () => '\n' };
process.stderr.write(ts.formatDiagnostics(errors, host));
process.exitCode = errors.length > 0 ? 1 : 0;
