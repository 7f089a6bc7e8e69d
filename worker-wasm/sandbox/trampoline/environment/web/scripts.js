// @ts-check
// Classic scripts. Each runs as a function body, so that its declarations are fast local variables, and accessors make
// them globals of its realm.

import { define, defineProperty, getOwnPropertyDescriptor } from '../../boundary/api.js';
import { resolveUrl, shortAddress } from '../../values/addresses.js';
import { textIn } from '../../values/values.js';
import { findFile } from './job-files.js';
import { applyEdits, importEdits, IMPORTER, scanSource } from './module-syntax.js';
import { importerOf } from './modules.js';
import { compileFile, HOT_GLOBALS } from './realms.js';
/** @import { Realm } from './realms.js' */

const RESERVED_WORD = new RegExp('^(?:arguments|await|break|case|catch|class|const|continue|debugger|default|delete|do|else|enum|eval|'
  + 'export|extends|false|finally|for|function|if|implements|import|in|instanceof|interface|let|new|null|package|private|protected|'
  + 'public|return|static|super|switch|this|throw|true|try|typeof|undefined|var|void|while|with|yield|\\$mport)$');
const isVariableName = (/** @type {string} */ name) => /^[\p{IDS}$_][\p{IDC}$]*$/u.test(name) && !RESERVED_WORD.test(name);

/** @typedef {{ name: string, kind: 'var' | 'function' | 'lexical', get: () => any, set: (value: any) => void }} Declaration */

/**
 * Lets the engine tell which of `names` a script declares, before its first statement runs. Any other name reaches `mask`.
 * @type {(realm: Realm, names: string[], accessors: [() => any, (value: any) => void][], mask: any) => Declaration[]}
 */
function findDeclarations(realm, names, accessors, mask) {
  return names.flatMap((name, i) => {
    const [get, set] = accessors[i];
    define(mask, name, mask, true);
    try {
      const value = get();
      if (value === mask || (HOT_GLOBALS.includes(name) && Object.is(value, realm.scope[name]))) return [];
      return /** @type {Declaration[]} */ ([{ name, kind: value === undefined ? 'var' : 'function', get, set }]);
    } catch {
      return [{ name, kind: 'lexical', get, set }];
    } finally {
      delete mask[name];
    }
  });
}

/** Makes a script's local variable a global of its realm. @type {(realm: Realm, declaration: Declaration) => void} */
function publish({ scope, lexicals }, { name, kind, get, set }) {
  const earlier = getOwnPropertyDescriptor(scope, name);
  if (kind === 'var') set(scope[name]);
  if (kind === 'function' && earlier) Reflect.set(scope, name, get());
  // An earlier script that declared the same function has its own variable for it.
  const setBoth = (/** @type {unknown} */ value) => {
    earlier?.set?.call(scope, value);
    set(value);
  };
  defineProperty(kind === 'lexical' ? lexicals : scope, name, { get, set: kind === 'function' ? setBoth : set, configurable: true, enumerable: true });
}

/** @type {(from: object, to: any, name: string) => boolean} */
export const forwardProperty = (from, to, name) =>
  defineProperty(from, name, { get: () => to[name], set: (value) => void (to[name] = value), configurable: true, enumerable: true });

/**
 * Compiles a classic script, and returns the function that runs it.
 * @type {(realm: Realm, url: string, source: string) => () => void}
 */
export function compileScript(realm, url, source) {
  const { top, imports, outer, assigned } = scanSource(source);
  const code = applyEdits(source, importEdits(imports, () => IMPORTER));
  const isStrict = /^["']use strict["']$/.test(top[0]?.text);
  const names = [...outer].filter(isVariableName);
  const head = 'function($declare$,' + IMPORTER + '){';
  const prologue = 'if(!$declare$([' + names.map((name) => '[()=>' + name + ',$value$=>{' + name + '=$value$}]') + ']))return;';
  const mask = Object.create(null);
  const run = compileFile(realm, { url }, mask, head + (isStrict ? '"use strict";' : '') + prologue, code);
  const importer = importerOf(realm, url);

  return () => {
    if (!isStrict) for (const name of assigned) realm.claimed.add(name);
    // A `var` cannot be local if the global one is already another script's variable, an event handler or fixed.
    const isTaken = (/** @type {Declaration} */ { name, kind }) => {
      const existing = getOwnPropertyDescriptor(realm.scope, name);
      return kind === 'var' && existing !== undefined && !(existing.writable && existing.configurable);
    };
    /** @type {string[]} */
    let taken = [];
    run.call(realm.scope, (/** @type {any} */ accessors) => {
      const declarations = findDeclarations(realm, names, accessors, mask);
      taken = declarations.filter(isTaken).map(({ name }) => name);
      if (taken.length === 0) declarations.forEach((it) => publish(realm, it));
      return taken.length === 0;
    }, importer);
    if (taken.length === 0) return;
    // The slow way: a `with` between the script and its own variables.
    const shared = Object.create(null);
    for (const name of taken) forwardProperty(shared, realm.scope, name);
    const runShared = compileFile(realm, { url }, mask, head + 'with(arguments[2]){' + prologue, code + '\n}');
    runShared.call(realm.scope, (/** @type {any} */ accessors) => {
      for (const it of findDeclarations(realm, names, accessors, mask)) if (!taken.includes(it.name)) publish(realm, it);
      return true;
    }, importer, shared);
  };
}

/** @type {(realm: Realm, addresses: unknown[]) => void} */
export function importScriptsInto(realm, addresses) {
  // All are looked up first, since one script may revoke the blob URL of the next.
  const scripts = addresses.map((address) => resolveUrl(address, realm.base)).map((url) => ({ url, resource: findFile(url) }));
  for (const { url, resource } of scripts) {
    if (resource === undefined) throw new DOMException('Cannot load ' + shortAddress(url), 'NetworkError');
    compileScript(realm, url, textIn(resource.content, 0))();
  }
}
