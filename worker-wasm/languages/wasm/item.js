// @ts-check
// Values and files in the JSON text of an item. Numbers stay text, because `JSON.parse` rounds long integers.

/** @typedef {Record<string, InputFile | undefined>} InputFiles */

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]/g;
const FILE_REFERENCE = /"\$file"\s*:\s*"([0-9a-f]{64})"/g;
const STORED_BYTES = /\{\s*"\$bytes"\s*:\s*\{\s*"\$file"\s*:\s*"([0-9a-f]{64})"\s*\}\s*\}/g;

/**
 * Returns the JSON text of each field of an object, or of each element of an array. Empty for other values.
 * @param {string} json
 */
function fieldsOf(json) {
  /** @type {Record<string, string | undefined>} */
  const fields = Object.create(null);
  let [depth, start, count] = [0, 0, 0];
  /** @type {string | undefined} */
  let name;
  for (const { 0: token, index } of json.matchAll(JSON_TOKEN)) {
    const closes = token === '}' || token === ']';
    if (depth === 1 && (closes || token === ',' || token === ':')) {
      const text = json.slice(start, index).trim();
      if (token === ':') name = JSON.parse(text);
      else if (text !== '') fields[name ?? count++] = text;
      start = index + 1;
    }
    if (closes) depth -= 1;
    else if ((token === '{' || token === '[') && ++depth === 1) start = index + 1;
  }
  return fields;
}

/**
 * Wraps a file so that it is read at most once.
 * @param {InputFile} file
 * @returns {InputFile}
 */
function readOnce(file) {
  /** @type {Uint8Array | undefined} */
  let bytes;
  return { size: file.size, modifiedMs: file.modifiedMs, bytes: () => (bytes ??= file.bytes()) };
}

/**
 * Returns the content of `{"$file": …}` or `{"$bytes": …}`; `undefined` for other values.
 * @param {string | undefined} json
 * @param {InputFiles} stored
 * @returns {InputFile | undefined}
 */
function fileInValue(json, stored) {
  if (json === undefined || !/^\{\s*"\$(file|bytes)"/.test(json)) return undefined;
  const { $file, $bytes } = JSON.parse(json);
  if (typeof $bytes !== 'string') {
    const file = stored[$file ?? $bytes?.$file];
    return file && readOnce(file);
  }
  const text = atob($bytes);
  const bytes = new Uint8Array(text.length).map((_, i) => text.charCodeAt(i));
  return { size: bytes.length, bytes: () => bytes };
}

/**
 * Returns the path that a table's cell had before it became `{"$file": …, "name": PATH}`; `undefined` for other values.
 * @param {string | undefined} json
 * @returns {string | undefined}
 */
function pathInCell(json) {
  if (json === undefined || !/^\{\s*"\$file"/.test(json)) return undefined;
  const { name } = JSON.parse(json);
  return typeof name === 'string' ? name : undefined;
}

/**
 * Returns the item's JSON with all stored bytes inlined as base64.
 * @param {string} json
 * @param {() => InputFiles} stored
 */
function withInlineBytes(json, stored) {
  if (!json.includes('"$bytes"')) return json;
  return json.replace(STORED_BYTES, (reference, hash) => {
    const bytes = stored()[hash]?.bytes();
    if (bytes === undefined) return reference;
    let text = '';
    for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
    return `{"$bytes":"${btoa(text)}"}`;
  });
}
