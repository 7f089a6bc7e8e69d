// @ts-check
// Loading a job: its files, what its code sees, and that code.

import { awaitable, define, defineProperty, G, indexOf, postReport, sliceText } from '../boundary/api.js';
import { job, setJob } from '../values/job.js';
import { reportProgress } from '../values/live.js';
import { beginLoadingLog } from '../values/log.js';
import { beginMisses, watchedFiles } from '../values/misses.js';
import { fileOf, filesOf } from '../values/values.js';
import { checkpointValue, withRestored } from '../environment/checkpoints.js';
import { hideTime } from '../environment/clock.js';
import { fatalError, forgetFailures } from '../environment/failures.js';
import { installMath } from '../environment/math.js';
import { installRegion, regionOf } from '../environment/region.js';
import { installWeb } from '../environment/web/web.js';
import { storedFileOf } from './derived.js';
import { loadForeign, RUNTIME } from './languages.js';
import { unpackFiles } from './packs.js';
import { COMMAND_FILE } from './processes.js';
import { forgetModules, loadProgram } from './program.js';
import { argsOfJob } from './shard.js';
/** @import { Job } from '../values/job.js' */

/**
 * Defines a global that job code can neither delete nor replace by accessors, so that it can be set in the fastest way.
 * @type {(name: string, value: unknown) => void}
 */
function defineGlobal(name, value) {
  defineProperty(G, name, /** @type {{}} */ ({ __proto__: null, value, writable: true, configurable: false, enumerable: true }));
}

/**
 * Adds the derived properties to a load message. An assignment could call a setter that job code has left on a prototype.
 * @type {(message: Job, previous: Job | null) => void}
 */
function completeJob(message, previous) {
  if (previous !== null && message.keepsFiles) {
    define(message, 'files', previous.files, true);
    define(message, 'hashes', previous.hashes, true);
  } else {
    unpackFiles(message);
  }
  const { code, files, hashes } = message;
  const isForeign = files[0] === RUNTIME;
  define(message, 'isForeign', isForeign, true);
  const byName = filesOf(files, hashes, isForeign ? storedFileOf : fileOf);
  // Runtimes and scripts have a file system, which keeps the record for them.
  define(message, 'filesByName', isForeign || COMMAND_FILE in byName ? byName : watchedFiles(byName), true);
  define(message, 'region', previous === null ? regionOf(message.fileList ?? '') : previous.region, true);
  const hasPromises = indexOf(code, 'async') >= 0 || indexOf(code, 'Promise') >= 0;
  define(message, 'mayStray', !isForeign && message.parentJobId === null && hasPromises, true);
  // This line is for the shell, which is not here.
  if (!isForeign && indexOf(code, '#!') === 0) message.code = '//' + sliceText(code, 2);
}

/** Installs what is the same for all jobs of an executor. A job with a hidden clock shares its executor with no other. */
function installSettings() {
  const { timeZone, locale } = job.region;
  installRegion(timeZone, job.isForeign ? null : locale, job.hidesTime ? hideTime() : null);
  installMath(job.fileList ?? '');
}

function installProgramGlobals() {
  defineGlobal('item', undefined);
  defineGlobal('index', 0);
  defineGlobal('args', argsOfJob());
  defineGlobal('files', job.filesByName);
  defineGlobal('job', withRestored({ progress: reportProgress, checkpoint: checkpointValue }));
  installWeb(job.files, job.region.locale);
  // A worker of the previous job has failed after that job's end, so its modules are in an unknown state.
  if (fatalError !== null) forgetModules();
  forgetFailures();
}

/** @type {(message: Job, hasItems: boolean) => Promise<void>} */
export async function load(message, hasItems) {
  const isFirst = job === null;
  const isSameProgram = !isFirst && job.code === message.code && job.fileList === message.fileList;
  completeJob(message, job);
  setJob(message);
  beginLoadingLog();
  beginMisses(job.isForeign, COMMAND_FILE in job.filesByName, isSameProgram);
  if (isFirst) installSettings();
  if (job.isForeign) {
    await awaitable(loadForeign(hasItems, isFirst));
    return;
  }
  if (job.isProgram) installProgramGlobals();
  await awaitable(loadProgram());
  if (job.reportsReady) postReport('ready');
}
