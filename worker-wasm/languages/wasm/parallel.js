// @ts-check
// A shard whose item is a whole command line with its files (`docs/dev/COMMAND_LINES.md`).

/**
 * @typedef {{ argv0: string, env: Record<string, string>, directories: string[], okExit?: number[] }} ParallelCommand
 * @typedef {{ argv: string[], stdin?: string, directories: string[], files: Record<string, unknown>, modified: Record<string, number> }} CommandLine
 */

// What a shell reports for a program that has aborted.
const ABORT_CODE = 134;

/** Standard error that is part of the result, and so is kept whole. */
class KeptLog extends LogFile {
  /** @type {RegularFile['write']} */
  write(_position, memory, from, length) {
    RegularFile.prototype.write.call(this, this.size, memory, from, length);
  }
}

/** @type {(content: unknown, job: WasiJob) => InputFile} */
function fileOfContent(content, job) {
  if (typeof content !== 'string') return /** @type {InputFile} */ (fileInValue(JSON.stringify(content), job.itemFiles()));
  const bytes = utf8Encoder.encode(content);
  return { size: bytes.length, bytes: () => bytes };
}

/** @type {(fileSystem: MemoryFileSystem, path: string) => boolean} */
function hasFileAt(fileSystem, path) {
  try {
    return fileSystem.resolve(fileSystem.root, path.slice(1), true).node instanceof RegularFile;
  } catch {
    return false;
  }
}

/**
 * Runs a command line, and returns the runtime's reply. An exit code other than 0 is a result too.
 * @param {WasiJob} job
 * @param {ParallelCommand} command
 * @param {CommandLine} line
 * @param {ProcessHost & { bytesJson: BytesJson }} host
 * @param {(process: WasiProcess) => void} start
 */
function runCommandLine(job, command, line, host, start) {
  const fileSystem = new MemoryFileSystem();
  const inputs = new Map(Object.entries(line.files).map(([path, content]) => [path, fileOfContent(content, job)]));
  for (const [path, file] of inputs) fileSystem.addInput(path.slice(1), modifiedAt(file, line.modified[path]));
  fileSystem.mount(job.paths);
  for (const path of ['/tmp', ...command.directories, ...line.directories]) fileSystem.ensureDirectory(path.split('/').filter(Boolean));
  const process = new WasiProcess({
    resultIsFiles: false,
    args: () => [command.argv0, ...line.argv],
    env: () => [...job.env.filter((it) => !(it.split('=', 1)[0] in command.env)), ...Object.entries(command.env).map((it) => it.join('='))],
    stdin: () => inputs.get(line.stdin ?? '')?.bytes() ?? NO_BYTES,
    fileSystem: () => fileSystem,
  }, host);
  process.stderr = Object.assign(new KeptLog(3, process.stderr.quota, host.console.warn), { links: 1 });
  let exit = ABORT_CODE;
  try {
    exit = runProcess(process, () => start(process));
  } catch (error) {
    // Other errors, such as a lack of memory, may not recur on another device.
    if (!(error instanceof WebAssembly.RuntimeError)) throw error;
    const words = utf8Encoder.encode(`${command.argv0}: aborted: ${error.message}\n`);
    process.stderr.write(0, words, 0, words.length);
  }
  process.reportMisses(host.lack);
  if (command.okExit?.includes(exit) === false) host.lack('failedCommands');
  const written = [...fileSystem.outputs()].filter(([, file]) => file !== process.checkpoint.file);
  const bytesOf = (/** @type {RegularFile} */ file) => JSON.parse(host.bytesJson(file.content().slice()));
  return `=\n${JSON.stringify({
    exit,
    stdout: bytesOf(process.stdout),
    stderr: bytesOf(process.stderr),
    written: Object.fromEntries(written.map(([path, file]) => [`/${path}`, bytesOf(file)])),
    removed: [...inputs.keys()].filter((path) => !hasFileAt(fileSystem, path)),
  })}`;
}
