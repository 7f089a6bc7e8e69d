// @ts-check
// The end of a command's item (`docs/dev/COMMAND_LINES.md`), which must leave nothing to the next one.

import { job } from '../values/job.js';
import { keepRealm } from '../environment/realm-image.js';
import { isRuntimeSpent } from './languages.js';

export const COMMAND_FILE = '.cluster/command.json';

/** `null` unless the job is a Node script. @type {(() => boolean) | null} */
let restoreRealm = null; // per job

/** Such a script reports its uncaught errors itself, on its standard error. */
export const isNodeScript = () => restoreRealm !== null;

/** Must follow the loading of each job. */
export function prepareProcesses() {
  restoreRealm = !job.isForeign && COMMAND_FILE in job.filesByName ? keepRealm(job.filesByName) : null;
}

/** Returns false if the next shard needs another executor. */
export function endProcess() {
  if (job.isForeign) return !isRuntimeSpent();
  if (restoreRealm === null) return true;
  try {
    return restoreRealm();
  } catch {
    // The script has left a getter that throws.
    return false;
  }
}
