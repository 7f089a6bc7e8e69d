// @ts-check
// Jobs over command lines for the runtime in Node, as `cluster map` submits them (`docs/dev/COMMAND_LINES.md`).
import { dirname } from 'node:path';
import { job } from './executor.mjs';

/** @typedef {Record<string, string | Uint8Array>} Contents By the path below the working directory. */
/** @typedef {Awaited<ReturnType<typeof import('./executor.mjs').startExecutor>>} Executor */

const absolute = (/** @type {string} */ path) => `/work/${path}`;

/** @param {Contents} contents */
function layoutOf(contents) {
  const paths = Object.keys(contents).map(absolute);
  return { directories: [...new Set(paths.map(dirname))], modified: Object.fromEntries(paths.map((path) => [path, 1000])) };
}

/**
 * @param {string} code
 * @param {{ shared?: Contents, modules?: Contents, env?: Record<string, string>, settings?: object }} options `modules` has siblings and wheels
 */
export function commandJob(code, { shared: others = {}, modules = {}, env = {}, settings = {} } = {}) {
  const shared = { ...others, 'script.py': code };
  const files = {
    ...modules,
    ...Object.fromEntries(Object.values(shared).map((content, number) => [`.cluster/files/${number}`, content])),
    '.cluster/command.json': JSON.stringify({ argv0: 'script.py', cwd: '/work', env, okExit: [0], ...layoutOf(shared), ...settings }),
    '.cluster/paths.json': JSON.stringify(Object.fromEntries(Object.keys(shared).map((path, number) => [absolute(path), `.cluster/files/${number}`]))),
  };
  return job(code, { files, hasItems: true });
}

/**
 * Loads a job. Returns a function that runs one command line, and gives its bytes as Latin-1 text.
 * @param {Executor} executor
 * @param {ReturnType<typeof job>} loaded
 */
export async function loadCommand({ runtime, buffers }, loaded) {
  const run = await runtime.load(loaded);
  /** @type {(argv?: string[], own?: Contents, stdin?: string) => any} */
  return (argv = [], own = {}, stdin = undefined) => {
    buffers.length = 0;
    const files = Object.fromEntries(Object.entries(own).map(([path, content]) => [absolute(path), { $bytes: Buffer.from(content).toString('base64') }]));
    /** @type {string} */
    const reply = run(JSON.stringify({ argv, files, stdin: stdin && absolute(stdin), ...layoutOf(own) }), 0, 1, 0);
    if (reply[0] !== '=') return { error: JSON.parse(reply.slice(1))[0] };
    return JSON.parse(reply.slice(reply.indexOf('\n')), (_, value) => (value?.$bytes === undefined ? value : Buffer.from(buffers[value.$bytes]).toString('latin1')));
  };
}
