// @ts-check
// The functions that a module imports from `wasi_snapshot_preview1`.
// browser_wasi_shim 0.4.2 is not used: it passes 54 tests of wasi-testsuite against our 71, has no symbolic links or
// size limits, and is larger (40 KB minified, against 35 KB with comments). The server must also build without npm.

/** @type {WasiProcess | null} Programs run one at a time, so all instances of a module share its imports. */
let currentProcess = null;

/**
 * An unknown name fails only when it is called, so that a program that merely links it runs.
 * @param {string} name
 * @returns {(...parameters: (number | bigint)[]) => number}
 */
function wasiImport(name) {
  const call = [PROCESS_CALLS, DESCRIPTOR_CALLS, PATH_CALLS].find((calls) => Object.hasOwn(calls, name))?.[name];
  if (call === undefined) return () => Errno.NOSYS;
  // Addresses above 2 GiB arrive as negative numbers.
  const u = (/** @type {number | bigint} */ value) => (typeof value === 'number' ? value >>> 0 : value);
  return (a, b, c, d, e, f, g, h, i) => {
    const process = /** @type {WasiProcess} */ (currentProcess);
    if (process.ending !== undefined) throw process.ending;
    try {
      call(process, u(a), u(b), u(c), u(d), u(e), u(f), u(g), u(h), u(i));
      return 0;
    } catch (thrown) {
      if (typeof thrown === 'number') return thrown;
      process.ending = thrown;
      throw thrown;
    }
  };
}

/**
 * Runs a program, and returns its exit code.
 * @param {WasiProcess} process
 * @param {() => void} start
 */
function runProcess(process, start) {
  currentProcess = process;
  try {
    start();
  } catch (thrown) {
    process.ending ??= thrown;
  }
  currentProcess = null;
  if (process.ending === undefined) return 0;
  const { exitCode } = /** @type {{ exitCode?: number }} */ (process.ending);
  if (exitCode === undefined) throw process.ending;
  return exitCode | 0;
}
