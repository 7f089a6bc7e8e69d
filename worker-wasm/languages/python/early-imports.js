// @ts-check
// Early imports: the modules of a job's wheels that are imported before its code runs, so that a snapshot can
// hold them. Every device imports the same ones in the same order, whether or not it keeps snapshots.

/** A program can name them itself, in such a line. The Python client does. */
const EARLY_DIRECTIVE = /^# early imports:(.*)$/m;
/** A comment, a string, a bracket, a line break, or a run of other characters. */
const PYTHON_TOKEN = /#.*|"""(?:\\[^]|[^\\])*?"""|'''(?:\\[^]|[^\\])*?'''|"(?:\\[^]|[^\\"\n])*"|'(?:\\[^]|[^\\'\n])*'|\\\n|[^#"'\\\n()[\]{}]+|[^]/g;
const IMPORT_STATEMENT = /^\s*(?:from\s+([\w.]+)\s+)?import\b([\w\s.,()*]*)$/;
const DOCSTRING = /^\w?""\s*$/;
/** All targets are plain names, and the value has neither a call nor a further assignment. */
const PLAIN_ASSIGNMENT = /^(?:\s*\w+\s*=)+[^(;=]*$/;
/** Its defaults and annotations have no call. */
const PLAIN_FUNCTION_HEAD = /^def \w+\s*\([^(]*\)[^(]*:/;
const ENVIRONMENT = /\benvironb?\b/;
/** The prefix of an f-string or t-string. */
const FORMAT_PREFIX = /\b(?:r?[ft]|[ft]r)$/i;
/** Longer programs are read up to here, and then count as if a statement followed. */
const MAX_SCANNED_CHARS = 1 << 18;
const MAX_SCANNED_FILES = 32;

/**
 * Yields the logical lines of Python source, without comments and with empty strings. A string with replacement fields
 * can run any code, so it becomes the call `""()`.
 * @param {string} source
 */
function* logicalLines(source) {
  let [line, depth] = ['', 0];
  const text = source.slice(0, MAX_SCANNED_CHARS).replace(/^\uFEFF/, '').replace(/\r\n?/g, '\n');
  for (const [token] of `${text}\n`.matchAll(PYTHON_TOKEN)) {
    if ('([{'.includes(token)) depth += 1;
    if (')]}'.includes(token)) depth -= 1;
    if (token === '\n' && depth <= 0) {
      if (line.trim() !== '') yield line;
      line = '';
    } else if (/^["']/.test(token)) {
      line += token.includes('{') && FORMAT_PREFIX.test(line.slice(-3)) ? '""()' : '""';
    } else if (token[0] !== '#') {
      line += token.replace('\\\n', ' ');
    }
  }
  if (source.length > MAX_SCANNED_CHARS) yield 'pass';
}

/**
 * Whether a top-level statement, other than an import, certainly has no effect on later imports.
 * @param {string} line
 */
function isInert(line) {
  return !ENVIRONMENT.test(line) && [DOCSTRING, PLAIN_ASSIGNMENT, PLAIN_FUNCTION_HEAD].some((it) => it.test(line));
}

/**
 * Returns the names that an import statement loads, parents first; `undefined` for another line. Some are attributes.
 * @param {string} line
 * @param {string} home the package of the importing module
 */
function importedNames(line, home) {
  const [, origin, list] = IMPORT_STATEMENT.exec(line) ?? [];
  if (list === undefined) return undefined;
  const members = list.replace(/\bas\s+\w+/g, '').match(/[\w.]+/g) ?? [];
  const base = origin?.replace(/^\.+/, (dots) => `${home.split('.').slice(0, 1 - dots.length || undefined).join('.')}.`).replace(/\.$/, '');
  const names = base === undefined ? members : [base, ...members.map((it) => `${base}.${it}`)];
  return names.flatMap((name) => name.split('.').map((_, last, parts) => parts.slice(0, last + 1).join('.')));
}

/**
 * Returns the names that a program imports before it does anything that could affect an import, such as setting an
 * environment variable. If its top level never does, and no function uses the environment, those in its functions follow.
 * @param {Job} job
 */
function leadingImports({ code, files }) {
  /** @type {string[][]} */
  const [leading, inFunctions] = [[], []];
  const scanned = new Set();
  let doFunctionsUseEnvironment = false;

  /** @type {(source: string, home: string) => boolean} Whether the whole top level is inert. */
  function scan(source, home) {
    for (const line of logicalLines(source)) {
      const names = importedNames(line, home);
      if (/^[ \t]/.test(line)) {
        inFunctions.push(...(names ?? []));
        doFunctionsUseEnvironment ||= ENVIRONMENT.test(line);
      } else if (names === undefined) {
        if (!isInert(line)) return false;
      } else if (!names.every(follow) || (line.includes('*') && isOwnPackage(names.at(-1) ?? ''))) {
        // `from package import *` also runs the submodules that `__all__` lists.
        return false;
      }
    }
    return true;
  }

  /** @param {string} name */
  function isOwnPackage(name) {
    return Object.hasOwn(files, `${name.replaceAll('.', '/')}/__init__.py`);
  }

  /** @param {string} name */
  function follow(name) {
    const stem = name.replaceAll('.', '/');
    if ([`${stem}/__init__.pyc`, `${stem}.pyc`].some((it) => Object.hasOwn(files, it))) return false;
    const path = [`${stem}/__init__.py`, `${stem}.py`].find((it) => Object.hasOwn(files, it));
    if (path === undefined) leading.push(name);
    if (path === undefined || scanned.has(path)) return true;
    const home = path.split('/').slice(0, -1).join('.');
    return scanned.add(path).size <= MAX_SCANNED_FILES && scan(new TextDecoder().decode(files[path].bytes()), home);
  }

  return scan(code, '') && !doFunctionsUseEnvironment ? [...leading, ...inFunctions] : leading;
}

/**
 * Returns what files offer to imports: the names of top-level modules and of distributions, and `*` if there
 * are entry points.
 * @param {string[]} paths relative to a directory on `sys.path`
 */
function suppliedNames(paths) {
  const names = paths.flatMap((path) => {
    const [, module, distribution] = /^(\w+)(?:\/|\.pyc?$|\.([\w-]+\.)?so$)/.exec(path)?.slice(0, 2) ?? /^()(\w+)-[^/]*-info\//.exec(path) ?? [];
    return module || distribution?.toLowerCase() || [];
  });
  return new Set(paths.some((path) => path.endsWith('-info/entry_points.txt')) ? [...names, '*'] : names);
}

/**
 * @typedef {object} EarlyImports Names of modules in the job's wheels, so no text of the job is among them.
 * @property {string[]} names
 * @property {string[]} fallback those to import instead if `names` have a problem; only modules of the server's wheels
 */

/**
 * @param {Job} job
 * @param {Wheels} wheels
 * @returns {EarlyImports}
 */
function earlyImports(job, wheels) {
  const [ofServer, uploaded] = [wheels.moduleNames('server'), wheels.moduleNames('uploaded')];
  // A package may read a command's variables on its import.
  if (ofServer.size + uploaded.size === 0 || Object.keys(commandSettings(job.files)?.env ?? {}).length > 0) return { names: [], fallback: [] };
  const declared = EARLY_DIRECTIVE.exec(job.code)?.[1];
  const imported = declared === undefined ? leadingImports(job) : (importedNames(`import ${declared}`, '') ?? []);
  const names = [...new Set(imported)].filter((name) => (ofServer.has(name) || uploaded.has(name)) && !name.endsWith('__main__'));
  if (declared !== undefined) return { names, fallback: names.filter((name) => !uploaded.has(name)) };
  // An uploaded package may prepare for what the program imports after it.
  const end = names.findIndex((name) => uploaded.has(name));
  return { names, fallback: end < 0 ? names : names.slice(0, end) };
}
