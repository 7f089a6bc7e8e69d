/** Programs with imports, and TypeScript. `cluster bundle` prepares them, so they run as they do from the command line. */

import type { Requirements } from './jobs.ts';
import { openFile, serverOfPage, variable } from './platform.ts';
import { type Files, bytesOf, isPath } from './programs.ts';
import { encode } from './values.ts';
import { throwIfAborted } from './waiting.ts';

const TYPESCRIPT = /\.[cm]?ts$/i;
const JAVASCRIPT = /\.[cm]?js$/i;
/** May also match a comment or a string. The command decides whether bundling is needed. */
const IMPORTS = /\bimport\s*[\w$*{("']|\bfrom\s*["']|\brequire\s*\(|\bexports\b/;
const IMPORT_STATEMENT = /^import\s[^\n]*["'{];?\s*$/m;
const MAX_NAME_LENGTH = 120;

interface Options {
  readonly args?: unknown;
  readonly files?: Files;
  readonly requires?: Requirements;
  readonly signal?: AbortSignal | undefined;
}

/** The output of `cluster bundle`. */
interface Bundle {
  readonly code: string;
  /** The local paths of the bundle's files, by their names in the job. */
  readonly files: Record<string, string>;
  readonly requires: Requirements | null;
}

/** Whether `program` is a local file that may need bundling. */
export async function isProject(program: unknown): Promise<boolean> {
  if (!isPath(program) || serverOfPage() !== undefined) return false;
  if (program instanceof URL && program.protocol !== 'file:') return false;
  const path = program instanceof URL ? program.pathname : program;
  return TYPESCRIPT.test(path) || (JAVASCRIPT.test(path) && IMPORTS.test(await (await openFile(program)).text()));
}

/** The program and options to submit for a project. `server` has the environment variables that name the server. */
export async function bundled<Given extends Options>(
  program: string | URL,
  options: Given,
  dataset: string | undefined,
  server: Record<string, string>,
): Promise<[string | URL, Given]> {
  // Bundlers would fail on imports when they build for browsers.
  const [fs, os] = [process.getBuiltinModule('fs/promises'), process.getBuiltinModule('os')];
  const [path, url] = [process.getBuiltinModule('path'), process.getBuiltinModule('url')];
  const entry = program instanceof URL ? url.fileURLToPath(program) : program;
  const given = dataset === undefined ? options : { ...options, items: dataset };
  const directory = await fs.mkdtemp(path.join(os.tmpdir(), 'cluster-bundle-'));
  try {
    const flags = [`--output=${directory}`, ...(dataset === undefined ? [] : [`--items=${dataset}`])];
    const write = async (content: string | Uint8Array): Promise<string> => {
      const file = path.join(directory, String(flags.length));
      await fs.writeFile(file, content);
      return file;
    };
    if (options.requires?.gpu === true) flags.push('--gpu');
    if (options.args !== undefined) flags.push(`--args-json=@${await write(await encode(options.args, 'args'))}`);
    for (const [name, content] of Object.entries(options.files ?? {})) {
      flags.push(`--file=${name}=${typeof content === 'string' ? content : await write(await bytesOf(content, name))}`);
    }
    const bundle = await runCommand(['bundle', ...flags, '--', entry], server, options.signal);
    if (bundle === undefined) {
      // Without the command, a self-contained program still runs.
      if (!TYPESCRIPT.test(entry) && !IMPORT_STATEMENT.test(await fs.readFile(entry, 'utf8'))) return [program, given];
      throw new TypeError(`${entry} needs bundling: install or upgrade the cluster command, or set CLUSTER_BIN to its path`);
    }
    const files: Record<string, Uint8Array> = {};
    for (const [name, file] of Object.entries(bundle.files)) files[name] = await fs.readFile(file);
    const name = path.basename(entry).slice(-MAX_NAME_LENGTH);
    const requires = bundle.requires === null ? {} : { requires: { ...bundle.requires, ...options.requires } };
    return [bundle.code, { name, ...given, ...requires, files }];
  } finally {
    await fs.rm(directory, { recursive: true, force: true });
  }
}

/** Resolves with `undefined` if the command is missing, too old, or another program of that name, such as Graphviz's. */
async function runCommand(args: string[], server: Record<string, string>, signal?: AbortSignal): Promise<Bundle | undefined> {
  const { execFile } = process.getBuiltinModule('child_process');
  const run = (given: string[], variables: object): Promise<{ error: Error | null; stdout: string; stderr: string }> =>
    new Promise((resolve) => {
      const options = { env: { ...process.env, ...variables }, maxBuffer: 64 << 20, ...(signal === undefined ? {} : { signal }) };
      execFile(variable('CLUSTER_BIN') ?? 'cluster', given, options, (error, stdout, stderr) => {
        resolve({ error, stdout, stderr });
      }).stdin?.end();
    });
  const help = await run(['bundle', '--help'], {});
  throwIfAborted(signal);
  if (!help.stdout.includes('cluster bundle')) return undefined;
  const { error, stdout, stderr } = await run(args, server);
  throwIfAborted(signal);
  if (error !== null) throw new Error(stderr.trim() || error.message);
  process.stderr.write(stderr);
  return JSON.parse(stdout) as Bundle;
}
