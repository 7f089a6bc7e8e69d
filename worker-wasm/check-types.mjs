// @ts-check
// Type check of the files in worker-wasm/ and dev/ that have `// @ts-check`.
//
// The scripts of a language are concatenated into one scope, so each directory is a program of its own. It also has
// the `.d.ts` files of its parent, for names that several runtimes are given. The trampoline's modules are one program.
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { API, ModuleKind, ModuleResolutionKind, ScriptTarget, formatDiagnostics } from 'typescript/sync';

const worker = import.meta.dirname;
const root = dirname(worker);
using compiler = new API({ cwd: root });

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
  const checked = files.filter((file) => /^\/\/ @ts-check/m.test(readFileSync(file, 'utf8')));
  if (checked.length === 0) return [];
  using program = compiler.createProgram(files, {
    allowJs: true,
    strict: true,
    noEmit: true,
    target: ScriptTarget.ESNext,
    module: ModuleKind.ESNext,
    moduleResolution: ModuleResolutionKind.Bundler,
    lib: lib.map((name) => `lib.${name}.d.ts`),
    types,
    typeRoots: [join(worker, 'node_modules/@types')],
    paths: { '{{sibling:*}}': [join(worker, 'pages/*')], '{{later:*}}': [join(worker, 'pages/*')] },
  });
  return [...program.getSyntacticDiagnostics(checked), ...program.getSemanticDiagnostics(checked)]
    .filter(({ code }) => code !== UNTYPED_VARIABLE_USE && !FUNCTION_BODY_ERRORS.includes(code));
}

const sources = globSync('{worker-wasm,dev,crates/cli,clients/python/src}/**/*.{js,mjs,d.ts}', { cwd: root, exclude: ['**/node_modules'] })
  .map((file) => join(root, file)).sort();
const programOf = (/** @type {string} */ file) => dirname(file).replace(/(\/sandbox\/trampoline)\/.*/, '$1');
const errors = [...new Set(sources.map(programOf))].flatMap((directory) => {
  const own = sources.filter((file) => programOf(file) === directory);
  const inherited = sources.filter((file) => file.endsWith('.d.ts') && dirname(file) === dirname(directory));
  const scripts = own.filter((file) => !file.endsWith('.mjs'));
  const modules = own.filter((file) => file.endsWith('.mjs'));
  const isInExecutor = /\/(trampoline|languages)(\/|$)/.test(directory.slice(root.length));
  return [
    ...errorsIn([...scripts, ...inherited], ['es2024', isInExecutor ? 'webworker' : 'dom'], []),
    ...errorsIn(modules, ['esnext', 'webworker'], ['node']),
  ];
});

process.stderr.write(formatDiagnostics(errors, compiler));
process.exitCode = errors.length > 0 ? 1 : 0;
