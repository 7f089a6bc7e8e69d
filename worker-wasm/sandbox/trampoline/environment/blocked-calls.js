// @ts-check
// Calls of `import` and direct calls of `eval` behind the import guard, which would otherwise be syntax errors and
// silently wrong results.

import { defineProperty, G, indexOf, NativeTypeError, prepareGuardedText } from '../boundary/api.js';
import { failShard } from './failures.js';
import { applyEdits, importEdits, scanSource } from './web/module-syntax.js';
/** @import { Edit } from './web/module-syntax.js' */

// These stand for a call of `import` and for a direct `eval`, and are as long as those words.
const BLOCKED_IMPORT = '$block';
const DIRECT_EVAL = '$val';
const DIRECT_EVAL_ERROR = 'This browser cannot run a direct eval(), which sees local variables; use (0, eval)(code) or new Function(code)';

/**
 * Renames the calls of `import` and `eval`, so that they fail when they run, and code that never reaches them works.
 * Job code can mislead the scanner and replace the built-ins that it uses, so the sandbox does not rely on this.
 * @type {(text: string) => string}
 */
function renameCalls(text) {
  if (indexOf(text, 'import') < 0 && indexOf(text, 'eval') < 0) return text;
  try {
    const { imports, evals } = scanSource(text);
    // `import.meta` stays the syntax error that it is in every script.
    const calls = new Set([...imports].filter((at) => text[at + 'import'.length] !== '.'));
    /** @type {Edit[]} */
    const evalEdits = Array.from(evals, (at) => [at, at + DIRECT_EVAL.length, DIRECT_EVAL]);
    return applyEdits(text, [...importEdits(calls, () => BLOCKED_IMPORT), ...evalEdits]);
  } catch {
    return text;
  }
}

/** Must be called before any job code runs. */
export function installBlockedCalls() {
  prepareGuardedText(renameCalls);
  defineProperty(G, BLOCKED_IMPORT, {
    value: async () => {
      throw new NativeTypeError('Importing a module script failed.');
    },
  });
  // Only the native function can see its caller's variables. The shard fails even if it catches the error, since it
  // would otherwise return another result than on other devices.
  defineProperty(G, DIRECT_EVAL, {
    value: () => {
      const thrown = new EvalError(DIRECT_EVAL_ERROR);
      failShard(thrown);
      throw thrown;
    },
  });
}
