// @ts-check
// The result of a program that succeeded: its `{out}` file, its collected files, or its standard output.

/** @typedef {(bytes: Uint8Array) => string} BytesJson */

// A result's log keeps its last 160 lines, and standard output must leave some of them to standard error.
const LATE_STDOUT_LINES = 100;
// A result's note has 280 characters, and may contain other warnings too.
const LISTED_NAMES_CHARS = 70;
const CACHE_PATH = /(?:^|\/)(?:__pycache__|\.cache)\/|^~\/\./;

/**
 * Returns the end of a stream, for the log.
 * @param {RegularFile} stream
 */
const streamTail = (stream) => (stream.size === 0 ? '' : readableText(stream.content().subarray(-LOG_TAIL_BYTES)));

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

/** @type {(path: string, parent: string) => boolean} */
const isWithin = (path, parent) => path === parent || path.startsWith(`${parent}/`);

/** @param {string[]} paths */
function listedNames(paths) {
  const shown = [shortened(paths[0], LISTED_NAMES_CHARS)];
  while (shown.length < paths.length && [...shown, paths[shown.length]].join(', ').length <= LISTED_NAMES_CHARS) {
    shown.push(paths[shown.length]);
  }
  return shown.join(', ') + (shown.length < paths.length ? ` and ${paths.length - shown.length} more` : '');
}

/**
 * Takes the result out of `outputs`. One file is the result itself. Several, or a directory, are `$files`.
 * @type {(outputs: Map<string, RegularFile>, paths: string[], bytesJson: BytesJson) => string}
 */
function outJson(outputs, paths, bytesJson) {
  const files = paths.flatMap((path) => {
    const found = [...outputs].filter(([name]) => isWithin(name, path));
    if (found.length > 0) return found;
    const written = [...outputs.keys()].map((name) => `/${name}`);
    const advice = written.length > 0 ? `it wrote ${listedNames(written)}, which --collect can fetch` : 'check its arguments';
    throw new ShardError('MissingOutput', `the program succeeded but did not write {out} (/${path}); ${advice}`);
  });
  for (const [name] of files) outputs.delete(name);
  if (paths.length === 1 && files[0][0] === paths[0]) return bytesJson(files[0][1].content().slice());
  const prefix = paths.length === 1 ? `${paths[0]}/` : 'tmp/';
  return filesJson(files.map(([name, file]) => [name.slice(prefix.length), file]), bytesJson);
}

/**
 * Takes the files that match a glob out of `outputs`.
 * @type {(outputs: Map<string, RegularFile>, globs: string[]) => [string, RegularFile][]}
 */
function takeMatching(outputs, globs) {
  const patterns = globs.map(globPattern);
  const files = [...outputs].filter(([path]) => patterns.some((it) => it.test(`/${path}`)));
  for (const [path] of files) outputs.delete(path);
  return files;
}

/**
 * Returns those files in no result that the user may expect to get. It leaves out caches, and files in `/tmp` that no
 * argument points to.
 * @type {(paths: string[], invocation: ShardInvocation) => string[]}
 */
function lostFiles(paths, invocation) {
  if (paths.length === 0) return [];
  const named = invocation.args().flatMap((argument) => argument.match(/tmp(?:\/[^\s.,:;%]*|$)/g) ?? []);
  const isScratch = (/** @type {string} */ path) => isWithin(path, 'tmp') && !named.some((it) => path.startsWith(it));
  return paths.filter((path) => !isScratch(path) && !CACHE_PATH.test(path)).sort();
}

/**
 * Decodes a stream losslessly. Returns `null` if it is not UTF-8.
 * @param {RegularFile} stream
 */
function exactText(stream) {
  try {
    return stream.size === 0 ? '' : decodeStrictly(stream.content());
  } catch {
    return null;
  }
}

/**
 * Returns the runtime's reply for a program that succeeded.
 * @param {WasiProcess} process
 * @param {WasiJob} job
 * @param {ShardInvocation} invocation
 * @param {ProcessHost & { bytesJson: BytesJson }} host
 * @param {(text: string) => string} textJson For standard output that is the result.
 */
function successReply(process, job, invocation, { bytesJson, lack }, textJson) {
  const { checkpoint, stdout } = process;
  const globs = job.collected;
  // A restored checkpoint can be collected even if the program has not touched the file system.
  const outputs = globs.length > 0 ? process.fileSystem.outputs() : process.outputs();
  const wantsCheckpoint = globs.some((glob) => glob.replace(/^\.?\//, '') === CHECKPOINT_NAME);
  if (!wantsCheckpoint && outputs.get(CHECKPOINT_NAME) === checkpoint.file) outputs.delete(CHECKPOINT_NAME);
  takeMatching(outputs, job.discarded);
  const notes = [];
  let json;
  let hasChosen = false;
  if (invocation.outPaths.length > 0) {
    json = outJson(outputs, invocation.outPaths, bytesJson);
  } else if (globs.length > 0) {
    const files = takeMatching(outputs, globs);
    for (const [, file] of files) checkpoint.load(file);
    hasChosen = files.length > 0;
    if (!hasChosen) notes.push('the program wrote no file that matches --collect');
    json = filesJson(files, bytesJson);
  } else {
    const text = exactText(stdout);
    if (text === null && !job.isCommand) notes.push('standard output is not UTF-8, so the result is its bytes');
    json = text === null ? bytesJson(stdout.content().slice()) : textJson(text);
  }
  const lost = lostFiles([...outputs.keys()], invocation);
  if (lost.length > 0) {
    const advice = invocation.outPaths.length > 0 ? 'for more than {out}, use --collect in its place' : 'use --collect or {out}';
    notes.push(`nothing collected ${listedNames(lost)}, which the program wrote; ${advice}`);
    // A user who gets some files has chosen the ones that count.
    if (!hasChosen) {
      for (const path of lost) lack('lost', path);
      throw new ShardError('OutputLost', `${notes.join('; ')}, or discard such files with --collect '!GLOB'`);
    }
  }
  return `=${notes.join('; ').replaceAll('\n', ' ')}\n${json}`;
}
