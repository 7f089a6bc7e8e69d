// @ts-check
// Corrections to the modules of `@jspm/core`, which behave like early versions of Node.

import { builtin, misses, workingMembers } from './node_builtin.js';

/** @typedef {Record<string, any>} Module */

/**
 * Views any kind of binary data as a `Buffer`. Other values stay as they are.
 * @type {(buffer: Module, data: unknown) => unknown}
 */
function asBuffer({ Buffer }, data) {
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  return data instanceof ArrayBuffer ? Buffer.from(data) : data;
}

/**
 * Wraps the functions of `object` that `names` lists, so that they accept any typed array or `ArrayBuffer` as their
 * first argument.
 * @type {(object: Module, names: string[], buffer: Module) => void}
 */
function acceptBytes(object, names, buffer) {
  for (const name of names) {
    object[name] = new Proxy(object[name], {
      apply: (original, self, [data, ...rest]) => Reflect.apply(original, self, [asBuffer(buffer, data), ...rest]),
    });
  }
}

const isBase64Url = (/** @type {unknown} */ encoding) => typeof encoding === 'string' && encoding.toLowerCase() === 'base64url';

/**
 * Adds the encoding `base64url` to the `Buffer` polyfill. Its `base64` decoder already accepts the URL-safe alphabet.
 * @param {Module} buffer
 */
function addBase64Url({ Buffer }) {
  const { isEncoding, byteLength, prototype } = Buffer;
  const { toString, write } = prototype;
  const known = (/** @type {unknown} */ encoding) => (isBase64Url(encoding) ? 'base64' : encoding);
  Object.assign(Buffer, {
    isEncoding: (/** @type {unknown} */ encoding) => isEncoding(known(encoding)),
    byteLength: (/** @type {unknown} */ data, /** @type {unknown} */ encoding) => byteLength(data, known(encoding)),
  });
  // Patching `write` also fixes `Buffer.from`, which calls it to decode a string. `Buffer.from` allocates enough space
  // for the string as UTF-8, and trims the buffer afterwards.
  prototype.write = function (/** @type {string} */ text, /** @type {unknown[]} */ ...rest) {
    return write.call(this, text, ...rest.map(known));
  };
  prototype.toString = function (/** @type {unknown[]} */ ...given) {
    const text = toString.apply(this, given.map(known));
    return isBase64Url(given[0]) ? text.replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '') : text;
  };
}

/**
 * Like Node's `querystring.unescape`, leaves malformed escapes in place.
 * @param {string} text
 */
const unescapeQuery = (text) => new URLSearchParams(`=${String(text).replace(/[+&]/g, encodeURIComponent)}`).get('');

/**
 * Functions that patch the polyfills of built-in modules to behave like current Node, by module name. A function's
 * second argument is the helper module that `DEPENDENCIES` in `builtins.rs` lists for it.
 * @type {Record<string, (module: Module, dependency: Module) => object | void>}
 */
const CORRECTIONS = {
  buffer: addBase64Url,
  // The package's `exit` returns, and its variables are made up.
  process: (process) => Object.assign(process, { env: misses?.variables({}) ?? {}, argv: [], exit: builtin('process').exit }),
  querystring: (querystring) => Object.assign(querystring, { escape: encodeURIComponent, unescape: unescapeQuery }),
  // The package's default export is `Readable`, whose subclasses must implement `_read`.
  stream: ({ Stream }) => Stream,
  string_decoder: ({ StringDecoder }, buffer) => acceptBytes(StringDecoder.prototype, ['write', 'end'], buffer),
  util: (util, { format, formatWithOptions, inspect, stripVTControlCharacters }) =>
    Object.assign(util, { format, formatWithOptions, inspect, stripVTControlCharacters }),
  zlib(zlib, buffer) {
    const names = Object.keys(zlib);
    acceptBytes(zlib, names.filter((name) => /^(?:deflate|inflate|gzip|gunzip|unzip)/.test(name)), buffer);
    zlib.constants = Object.fromEntries(names.filter((name) => name.startsWith('Z_')).map((name) => [name, zlib[name]]));
  },
};

/**
 * Returns the CommonJS exports of the `@jspm/core` polyfill for Node's module `name`, after adding missing functions
 * and applying the patch from `CORRECTIONS`.
 * @type {(name: string, exports: Module, dependency: Module) => object}
 */
export function completed(name, { default: main = {}, ...named }, dependency) {
  for (const [member, value] of Object.entries({ ...named, ...workingMembers(name) })) {
    // `import.meta.url` is an https address in a job, which the package's function rejects.
    if (main[member] === undefined || member === 'fileURLToPath') Reflect.set(main, member, value);
  }
  return CORRECTIONS[name]?.(main, dependency) ?? main;
}
