// @ts-check
// Realms, and the compilation of a file in one.
//
// An executor has one real global object. A worker's is an ordinary object, which its code sees through `with`.

import { G, globalEval, NativeSyntaxError } from '../../boundary/api.js';
import { JOB_URL, shortAddress } from '../../values/addresses.js';
import { registerScript, SCRIPT_PREFIX } from '../../values/source-positions.js';
/** @import { ModuleRecord } from './modules.js' */
/** @import { Origins } from '../../values/source-positions.js' */

/**
 * The global names of the program or of one worker, and what has been loaded there.
 * @typedef {object} Realm
 * @property {string} base The URL that relative addresses refer to.
 * @property {any} scope The global object.
 * @property {object} lexicals Holds the top-level `let`, `const` and `class` declarations of scripts.
 * @property {object[]} environment The objects in which names are looked up before the real global one, outermost first.
 * @property {Set<string>} claimed Names that an assignment creates in `scope`, not in the real global object.
 * @property {Map<string, ModuleRecord>} modules
 * @property {Set<number>} scripts Indices into `loadedScripts`.
 */

// A lookup through `with` takes a hundred times as long as that of a variable, so these are looked up once for each file.
export const HOT_GLOBALS = ('undefined NaN Infinity Math Array Object Number String BigInt Map Set isNaN isFinite DataView Int8Array '
  + 'Uint8Array Int16Array Uint16Array Int32Array Uint32Array Float32Array Float64Array').split(' ');

/** Relative addresses mean nothing against a `blob:` or `data:` URL. @param {string} url */
export const baseOf = (url) => (/^(?:blob|data):/.test(url) ? JOB_URL : url);

/** @type {(url: string, scope: object) => Realm} */
export const createRealm = (url, scope) =>
  ({ base: baseOf(url), scope, lexicals: scope, environment: [], claimed: new Set(), modules: new Map(), scripts: new Set() });

/**
 * Compiles the function that begins with `head` and has the body `code`, so that `sourceStack` can name its file. It sees
 * the realm's names, and before them those of `inner`.
 * @param {Realm} realm
 * @param {{ url: string, origins?: Origins }} script
 * @param {object | null} inner
 * @param {string} head
 * @param {string} code
 * @returns {Function}
 */
export function compileFile(realm, script, inner, head, code) {
  const index = registerScript(script);
  realm.scripts.add(index);
  const objects = inner === null ? realm.environment : [...realm.environment, inner];
  const hot = objects.length === 0 ? [] : HOT_GLOBALS.filter((name) => inner === null || !Object.hasOwn(inner, name));
  const source = '(function(){' + objects.map((_, i) => 'with(this[' + i + '])').join('') + 'return((' + hot + ')=>' + head + '\n'
    + code.replace(/^#!/, '//') + '\n})(' + hot + ')})\n//# sourceURL=' + SCRIPT_PREFIX + index;
  try {
    return globalEval(source).call(objects);
  } catch (error) {
    throw new NativeSyntaxError(/** @type {Error} */ (error).message + ' in ' + shortAddress(script.url));
  }
}

/** @type {Realm | null} */
let currentProgramRealm = null; // per job

export const programRealm = () => (currentProgramRealm ??= createRealm(JOB_URL, G));

export function forgetProgramRealm() {
  currentProgramRealm = null;
}
