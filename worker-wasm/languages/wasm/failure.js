// @ts-check
// The error of a program that failed: the end of what it printed, and its command line.

// Together, these limits stay below the 4,096 characters of an error message.
const ERROR_LINES = 10;
const ERROR_LINE_CHARS = 280;
const COMMAND_LINE_CHARS = 600;

/** @type {(text: string, max: number) => string} */
const shortened = (text, max) => (text.length > max ? `${text.slice(0, max - 1).replace(/[\ud800-\udbff]$/, '')}…` : text);

/**
 * Returns the last lines of the output. A long usage text can follow the error, so the earlier line that most likely
 * states the cause is kept too.
 * @param {string} printed
 */
function lastLines(printed) {
  const lines = printed.trim().split(/[\r\n]+/);
  const earlier = lines.splice(0, lines.length - ERROR_LINES);
  if (earlier.length > 0) {
    const cause = earlier.findLast((line) => /\b(error|fatal)\s*:/i.test(line)) ?? earlier[0];
    lines.unshift(...(earlier.length > 1 ? [cause, '…'] : [cause]));
  }
  return lines.map((line) => shortened(line, ERROR_LINE_CHARS)).join('\n');
}

/** @param {string} word */
const shellQuoted = (word) => (/^[\w./:=,+@%-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

/**
 * Returns the runtime's reply for a failure. A Rust panic also gets its source position.
 * @param {{ name?: string, message?: string, stack?: string }} error
 * @param {string} printed The end of standard error.
 * @param {ShardInvocation | null} command `null` in JSON mode.
 */
function failureReply({ name = 'Exception', message = 'the program did not catch an exception', stack = '' }, printed, command) {
  const panic = /panicked at (\S+?):(\d+):(\d+):\n(.*)/.exec(printed);
  const cause = panic === null ? [name, message, lastLines(printed)] : ['Panic', `${panic[4]} (${panic[1]})`];
  const lines = [cause.filter(Boolean).join(': ')];
  if (command !== null) {
    const commandLine = shortened(command.args().map(shellQuoted).join(' '), COMMAND_LINE_CHARS);
    lines.push(`(command: ${commandLine})`);
  }
  const frames = String(stack).split('\n').filter((line) => line.includes('wasm-function'));
  const position = panic === null ? frames.join('\n') : `at ${panic[1]}\njob.wasm:${panic[2]}:${panic[3]}`;
  return `!${JSON.stringify([lines.join('\n'), position, ...(name === 'OutputLost' ? ['output-lost'] : [])])}`;
}
