// @ts-check
// The result of a program that succeeded: its `{out}` file, its collected files, or its standard output.

/** @typedef {(bytes: Uint8Array) => string} BytesJson */

// A result's log keeps its last 160 lines, and standard output must leave some of them to standard error.
const LATE_STDOUT_LINES = 100;

/** @param {RegularFile} stream */
const streamText = (stream) => (stream.size === 0 ? '' : lenientUtf8.decode(stream.content()));

/**
 * The end of a stream, for the log.
 * @param {RegularFile} stream
 */
const streamTail = (stream) => (stream.size === 0 ? '' : lenientUtf8.decode(stream.content().subarray(-LOG_TAIL_BYTES)));

/**
 * Prints what is left to log when the program has ended.
 * @param {WasiProcess} process
 * @param {((line: string) => void) | null} printStdout For standard output that was to be the result of a failed command.
 */
function finishLogs({ stdout, stderr }, printStdout) {
  if (stdout instanceof LogFile) stdout.finish();
  else if (printStdout) for (const line of linesOf(streamTail(stdout)).slice(stderr.size > 0 ? -LATE_STDOUT_LINES : 0)) printStdout(line);
  stderr.finish();
}

/**
 * Matches the paths that a glob names, and the files below them.
 * @param {string} glob
 */
function globPattern(glob) {
  const components = glob.split('/').filter((part) => part !== '' && part !== '.');
  const source = components.map((part) => {
    if (part === '**') return '(?:/[^/]+)*';
    const translated = part.replace(/\*+|\[[!^]?[^\]]+\]|[^\w]/gu, (token) => {
      if (token.startsWith('*')) return '[^/]*';
      if (token === '?') return '[^/]';
      if (token.length > 2) return `(?!/)[${token.slice(1, -1).replace(/^!/, '^').replace(/[\\[]/g, '\\$&')}]`;
      return `\\u{${token.codePointAt(0)?.toString(16)}}`;
    });
    return `/${translated}`;
  });
  return new RegExp(`^${source.join('')}(?:/|$)`, 'u');
}

/** @type {(files: [string, RegularFile][], bytesJson: BytesJson) => string} */
function filesJson(files, bytesJson) {
  // Hard links and renamed inputs take no space in the file system, but would in the result.
  if (files.reduce((sum, [, file]) => sum + file.size, 0) > MAX_FILE_SYSTEM_BYTES) {
    throw new ShardError('OutputTooLarge', `the output files exceed ${MAX_FILE_SYSTEM_BYTES / MIB} MiB; collect fewer`);
  }
  files.sort(([a], [b]) => (a < b ? -1 : 1));
  return `{"$files":{${files.map(([name, file]) => `${JSON.stringify(name)}:${bytesJson(file.content().slice())}`).join()}}}`;
}

/**
 * One file is the result itself. Several, or a directory, are `$files`.
 * @type {(process: WasiProcess, paths: string[], bytesJson: BytesJson) => string}
 */
function outJson(process, paths, bytesJson) {
  const outputs = process.fileSystem.outputs();
  const single = paths.length === 1 ? outputs.get(paths[0]) : undefined;
  if (single !== undefined) return bytesJson(single.content().slice());
  const prefix = paths.length === 1 ? `${paths[0]}/` : 'tmp/';
  const files = paths.flatMap((path) => {
    const found = [...outputs].filter(([name]) => name === path || name.startsWith(`${path}/`));
    if (found.length > 0) return found;
    const written = [...outputs.keys()].slice(0, 3).map((name) => `/${name}`);
    const advice = written.length > 0 ? `it wrote ${written.join(', ')}, which --collect can fetch` : 'check its arguments';
    throw new ShardError('MissingOutput', `the program succeeded but did not write {out} (/${path}); ${advice}`);
  });
  return filesJson(files.map(([name, file]) => [name.slice(prefix.length), file]), bytesJson);
}

/**
 * The runtime's reply if the result consists of files; `null` if it is standard output.
 * @type {(process: WasiProcess, outPaths: string[], globs: string[] | undefined, bytesJson: BytesJson) => string | null}
 */
function filesReply(process, outPaths, globs, bytesJson) {
  if (outPaths.length > 0) return `=\n${outJson(process, outPaths, bytesJson)}`;
  if (!globs?.length) return null;
  const patterns = globs.map(globPattern);
  const outputs = process.fileSystem.outputs();
  const { checkpoint } = process;
  const isNamed = globs.some((glob) => glob.replace(/^\.?\//, '') === CHECKPOINT_NAME);
  if (!isNamed && outputs.get(CHECKPOINT_NAME) === checkpoint.file) outputs.delete(CHECKPOINT_NAME);
  const files = [...outputs].filter(([path]) => patterns.some((it) => it.test(`/${path}`)));
  for (const [, file] of files) checkpoint.load(file);
  const note = files.length === 0 ? 'the program wrote no file that matches --collect' : '';
  return `=${note}\n${filesJson(files, bytesJson)}`;
}

/**
 * Standard output in command mode: exactly its text, or its bytes if they are not UTF-8.
 * @type {(stdout: RegularFile, bytesJson: BytesJson) => string}
 */
function stdoutJson(stdout, bytesJson) {
  try {
    return JSON.stringify(strictUtf8.decode(stdout.content()));
  } catch {
    return bytesJson(stdout.content().slice());
  }
}
