/**
 * The verdict on a job of `run`: the server asks about what the program lacked, and this machine answers.
 *
 * A device chooses the paths in those questions, so they are only looked up, and never opened. The server stores a
 * doubt, so that names a path only as the device did.
 * `shared/testdata/questions.json` has the answers on which all clients agree.
 */

import { warn } from './errors.ts';
import { type Http, RefusedError } from './http.ts';
import { environment, serverOfPage } from './platform.ts';

/** The `questions` of `GET /api/jobs/<id>/misses`. */
export interface Questions {
  readonly paths?: readonly { readonly from: string; readonly names: readonly string[]; readonly isFile: boolean }[];
  readonly variables?: readonly string[];
  readonly namedVariablesExcept?: readonly string[];
  readonly isFull?: boolean;
}

/** The directory entries that the patterns of one record may be compared with. */
const MAX_ENTRIES = 5_000_000;
/** A shorter name occurs in any compiled program by chance, so it counts only in quotes. */
const MIN_BARE_NAME = 4;
const STARTS: Record<string, string> = { home: '~/', root: '/', above: '.../' };
const CAUTION = 'a device has reported this name. If the program needs it and volunteers may read it, use the option';

/** All from the first `*` to the last stands for any text, except for a leading dot. */
function isMatch(pattern: string, name: string): boolean {
  if (!pattern.includes('*')) return pattern === name;
  const [start, end] = [pattern.slice(0, pattern.indexOf('*')), pattern.slice(pattern.lastIndexOf('*') + 1)];
  return name.startsWith(start) && name.slice(start.length).endsWith(end) && (start !== '' || !name.startsWith('.'));
}

/** Whether a variable's name, or its start up to the first `_` in quotes, is in a program. */
function isNamed(name: string, code: string): boolean {
  const start = /^[^_]*_?/.exec(name)?.[0] ?? '';
  const isQuoted = start !== '_' && ['"', "'"].some((quote) => code.includes(quote + start + quote));
  return isQuoted || (name.length >= MIN_BARE_NAME && code.includes(name));
}

/** Returns `undefined` if `read` throws, as for a path that does not exist or may not be read. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** The place from which a job is submitted, as it is at that time. A page has no files and no variables. */
export class Origin {
  readonly #bases = new Map<string, readonly string[]>();
  readonly #sent = new Set<string>();
  readonly #variables: readonly string[];
  readonly #named: readonly string[];
  #budget = MAX_ENTRIES;

  /** `program` has its path, or its source text. `passed` are the variables that devices get. */
  constructor(program: { path?: string | URL; code?: string } = {}, sent: readonly unknown[] = [], passed: readonly string[] = []) {
    let { code = '' } = program;
    if (serverOfPage() === undefined && 'process' in globalThis) {
      // Bundlers would fail on imports when they build for browsers.
      const [fs, os, paths, url] = [
        process.getBuiltinModule('fs'), process.getBuiltinModule('os'), process.getBuiltinModule('path'), process.getBuiltinModule('url'),
      ] as const;
      const absolute = (path: unknown): string[] => {
        if (path instanceof URL) return path.protocol === 'file:' ? [url.fileURLToPath(path)] : [];
        return typeof path === 'string' ? [paths.resolve(path)] : [];
      };
      const withParents = (path: string): string[] => (paths.dirname(path) === path ? [] : [path, ...withParents(paths.dirname(path))]);
      const [cwd, own] = [paths.resolve(), absolute(program.path)];
      const work = [cwd, ...own.map((it) => paths.dirname(it))];
      this.#bases.set('work', work).set('input', [cwd]).set('root', [paths.parse(cwd).root]);
      this.#bases.set('home', attempt(() => [os.homedir()]) ?? []).set('above', work.flatMap((it) => withParents(paths.dirname(it))));
      for (const path of [...own, ...sent.flatMap(absolute)].flatMap(withParents)) this.#sent.add(path);
      for (const path of own) code = attempt(() => fs.readFileSync(path, 'latin1')) ?? '';
    }
    this.#variables = Object.keys(environment()).filter((name) => !passed.includes(name));
    this.#named = this.#variables.filter((name) => isNamed(name, code));
  }

  /** Returns what the program lacked and this machine has, with the remedy. */
  doubt({ paths = [], variables = [], namedVariablesExcept: exceptions, isFull = false }: Questions): string | undefined {
    this.#budget = MAX_ENTRIES;
    for (const { from, names, isFile } of paths) {
      const isPattern = names.some((it) => it.includes('*'));
      for (const path of (this.#bases.get(from) ?? []).flatMap((base) => this.#matches(base, names))) {
        const found = attempt(() => process.getBuiltinModule('fs').statSync(path));
        const exists = found !== undefined && (found.isFile() || (found.isDirectory() && !isFile));
        if (!exists || (isPattern && this.#sent.has(path))) continue;
        return `the program looked for ${STARTS[from] ?? ''}${names.join('/')}, which was not sent; ${CAUTION} files`;
      }
    }
    const variable = this.#variables.find((name) => variables.includes(name))
      ?? this.#named.find((name) => exceptions?.every((it) => !isMatch(it, name.toUpperCase())));
    if (variable !== undefined) return `the program read the environment variable ${variable}, which devices lack; ${CAUTION} args, or else unset it`;
    if (!isFull && this.#budget > 0) return undefined;
    return 'the program looked for more missing files than can be checked; let it look for fewer, or split the job';
  }

  #matches(base: string, [name, ...rest]: readonly string[]): string[] {
    if (name === undefined) return [base];
    let found = [name];
    if (name.includes('*')) {
      const entries = this.#budget > 0 ? attempt(() => process.getBuiltinModule('fs').readdirSync(base)) ?? [] : [];
      this.#budget -= entries.length;
      found = entries.filter((it) => isMatch(name, it));
    }
    return found.flatMap((it) => this.#matches(process.getBuiltinModule('path').join(base, it), rest));
  }
}

/**
 * Returns the doubt about a job that awaits its verdict, and stores that verdict. Without the job's `origin`, this
 * directory stands in for it, and nothing is stored.
 */
export async function judge(http: Http, job: string, origin: Origin | undefined, signal?: AbortSignal): Promise<string | undefined> {
  const { recordId, questions } = (await http.request({ path: `/api/jobs/${job}/misses`, signal })) as { recordId: string; questions: Questions };
  const doubt = (origin ?? new Origin()).doubt(questions);
  if (origin !== undefined) {
    const [headers, body] = [{ 'content-type': 'application/json' }, JSON.stringify({ recordId, doubt })];
    await http.request({ method: 'POST', path: `/api/jobs/${job}/verdict`, headers, body, signal }).catch((error: unknown) => {
      // The job then still shows that it awaits a verdict.
      if (!(error instanceof RefusedError)) throw error;
    });
  } else if (doubt === undefined) {
    warn('The program looked for files or variables that devices lack, and its submitter has not judged that yet. None of them is here');
  }
  return doubt;
}
