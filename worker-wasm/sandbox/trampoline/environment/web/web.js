// @ts-check
// The globals of a Web Worker as programs get them, over the job's own files. None of the browser's network functions is
// kept for this; every other address is a 404.
//
// The files of this directory run with the privileges of job code, which may have replaced any built-in that they use.

import {
  DATA_CLASSES, decodeImage, define, defineProperty, extendNavigator, freeze, G, getOwnPropertyDescriptor,
} from '../../boundary/api.js';
import { JOB_URL } from '../../values/addresses.js';
import { lack } from '../../values/misses.js';
import { connectionGlobals } from './connections.js';
import { createObjectUrl, listRequests, revokeObjectUrl, serveFiles } from './job-files.js';
import { IMPORTER } from './module-syntax.js';
import { importerOf } from './modules.js';
import { defineRealmGlobals, recordStandardGlobals } from './realm-globals.js';
import { forgetProgramRealm, programRealm } from './realms.js';
import { importScriptsInto } from './scripts.js';
import { watchTraps } from './traps.js';
import { workerClass } from './workers.js';

// The same on every device, so that results are reproducible and reveal nothing about the volunteer.
const NAVIGATOR = {
  appCodeName: 'Mozilla', appName: 'Netscape', appVersion: '5.0 (compatible; Cluster)', userAgent: 'Mozilla/5.0 (compatible; Cluster)',
  product: 'Gecko', platform: '', onLine: true,
};

let isWebInstalled = false; // per executor
/** Whether the job is the trial run in which `cluster` finds library files (`crates/cli/src/job/discovery.js`). */
export let isDiscovery = false; // per job
let hasPostedInVain = false; // per shard

/** Returns whether the program has called `postMessage` since the last call. */
export function takePostedInVain() {
  const hasPosted = hasPostedInVain;
  hasPostedInVain = false;
  return hasPosted;
}

/**
 * Returns the `process.env` of a bundle, which records the variables that it lacks.
 * @param {Record<string, string>} given
 */
function watchedVariables(given) {
  /** @type {(trap: 'get' | 'has' | 'getOwnPropertyDescriptor') => (all: object, name: string | symbol) => any} */
  const watched = (trap) => (all, name) => {
    if (typeof name === 'string' && !(name in all)) lack('variables', name);
    return Reflect[trap](all, name);
  };
  // The home directory is only found by its name, so that a copy has just the given variables.
  return new Proxy(Object.setPrototypeOf(given, { HOME: '/~' }), {
    get: watched('get'),
    has: watched('has'),
    getOwnPropertyDescriptor: watched('getOwnPropertyDescriptor'),
    ownKeys: (all) => (lack('variables', '*'), Reflect.ownKeys(all)),
  });
}

/** @param {string} locale */
function defineWebGlobals(locale) {
  // A subclass of `URL`, so that it is accepted in place of one, but read-only.
  class WorkerLocation extends URL {}
  for (const name of 'href protocol host hostname port pathname search hash'.split(' ')) {
    defineProperty(WorkerLocation.prototype, name, { ...getOwnPropertyDescriptor(URL.prototype, name), set() {} });
  }
  class WorkerNavigator {}
  extendNavigator(Object.assign(new WorkerNavigator(), NAVIGATOR, { language: locale, languages: freeze([locale]) }));
  const common = { ...DATA_CLASSES, ...connectionGlobals(), WorkerLocation, createImageBitmap: decodeImage };
  for (const [name, value] of Object.entries(common)) define(G, name, value, true);
  URL.createObjectURL = /** @type {any} */ (createObjectUrl);
  URL.revokeObjectURL = (url) => revokeObjectUrl(url);
  watchTraps();
  // For the Node.js modules in a bundle (`crates/cli/src/job/project/`).
  defineProperty(G, '__clusterMisses', { value: freeze({ lack, variables: watchedVariables }) });

  recordStandardGlobals({ WorkerNavigator });

  const importer = (/** @type {unknown} */ specifier) => importerOf(programRealm(), JOB_URL)(specifier);
  importer.meta = importerOf(programRealm(), JOB_URL).meta;
  defineProperty(importer, 'requests', {
    get() {
      isDiscovery = true;
      return listRequests;
    },
  });
  defineRealmGlobals(G, JOB_URL, null, workerClass, G, {
    [IMPORTER]: importer,
    importScripts: (/** @type {unknown[]} */ ...addresses) => importScriptsInto(programRealm(), addresses),
    reportError: (/** @type {unknown} */ thrown) => queueMicrotask(() => { throw thrown; }),
    // The program has no parent to post to. It gets no `name` and `close`, which would hide a forgotten variable.
    postMessage: () => void (hasPostedInVain = true),
  });
}

/**
 * Serves the files of the job that is loaded next. The first call comes before any job code; later ones run none.
 * @param {any[]} fileList Names and contents, alternating.
 * @param {string} locale
 */
export function installWeb(fileList, locale) {
  if (!isWebInstalled) defineWebGlobals(locale);
  isWebInstalled = true;
  serveFiles(fileList);
  forgetProgramRealm();
  isDiscovery = false;
}
