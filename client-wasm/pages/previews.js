// @ts-check
// Previews of binary and text results. They come from untrusted devices, so only raster images are shown as images,
// and everything else as plain text: never as HTML or SVG.

import { readBlob } from '{{sibling:blobs.js}}';
import { ask, explain } from '{{sibling:requests.js}}';
import { counted, make, put } from '{{sibling:dom.js}}';

/** @typedef {import('{{sibling:requests.js}}').Host} Host */
/** @typedef {{ $bytes: string } | { $file: string }} Binary */

/** The bytes that are read to detect a file's type, and that are shown of a text. */
const HEAD_BYTES = 2048;
const MAX_IMAGE_BYTES = 8 * 1024 * 1024;
/** A small file can declare a huge image. Its size is known before it is decoded. */
const MAX_IMAGE_PIXELS = 25e6;
const MAX_FILES = 6;

/** Each type, and the start of its files in hexadecimal. @type {[string, RegExp][]} */
const IMAGES = [['png', /^89504e47/], ['jpeg', /^ffd8ff/], ['gif', /^47494638/], ['webp', /^52494646.{8}57454250/]];

/** @param {any} value */
const isObject = (value) => typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * @param {any} value
 * @returns {value is Binary}
 */
const isBinary = (value) =>
  isObject(value) && Object.keys(value).length === 1 && (typeof value.$bytes === 'string' || (typeof value.$file === 'string' && /^[0-9a-f]{64}$/.test(value.$file)));

/**
 * The named files of a result that has several.
 * @param {any} value
 * @returns {[string, unknown][] | undefined}
 */
const filesOf = (value) => {
  if (!isObject(value)) return undefined;
  const entries = Object.entries(value);
  if (entries.length === 1 && isObject(value.$files)) return Object.entries(value.$files);
  return entries.length > 0 && entries.every(([, it]) => isBinary(it)) ? entries : undefined;
};

/** @param {any} value */
const isLarge = (value) => isObject(value) && value.json === true && typeof value.$file === 'string';

/**
 * Reads up to `most` bytes of a value. Returns them with the value's full size.
 * @param {Host} host
 * @param {Binary} value
 */
const read = async (host, value, most = Infinity) => {
  if ('$bytes' in value) {
    const text = atob(value.$bytes);
    return { blob: new Blob([Uint8Array.from(text.slice(0, most), (it) => it.charCodeAt(0))]), size: text.length };
  }
  const response = await ask(host, `files/${value.$file}`, most === Infinity ? {} : { headers: { range: `bytes=0-${most - 1}` } });
  const blob = await readBlob(response);
  return { blob: blob.slice(0, Math.min(most, blob.size)), size: Number(response.headers.get('content-range')?.split('/')[1] ?? blob.size) };
};

/**
 * @param {Blob} blob
 * @param {string} type
 * @returns {Promise<HTMLImageElement | undefined>}
 */
const imageOf = (blob, type) => new Promise((resolve) => {
  const image = make('img', {
    alt: 'Output image',
    onload: () => resolve(image.naturalWidth * image.naturalHeight <= MAX_IMAGE_PIXELS ? image : undefined),
    onerror: () => resolve(undefined),
  });
  const reader = new FileReader();
  reader.onload = () => { image.src = reader.result; };
  reader.readAsDataURL(new Blob([blob], { type: `image/${type}` }));
});

/** @param {Uint8Array} head */
const decoded = (head) => {
  try {
    // The head may end within a character.
    return head.includes(0) ? undefined : new TextDecoder('utf-8', { fatal: true }).decode(head, { stream: true });
  } catch {
    return undefined;
  }
};

/**
 * The start of a text.
 * @param {string} text
 * @returns {HTMLElement}
 */
const textPreview = (text, isCut = text.length > HEAD_BYTES) =>
  make('pre.output', { tabIndex: 0, role: 'group', 'aria-label': 'Output text', dir: 'auto' }, text.slice(0, HEAD_BYTES) + (isCut ? ' …' : ''));

/**
 * Downloads bytes. The browser never displays this media type, whatever the content is.
 * @param {Blob} blob
 * @param {string} name
 */
const saveBlob = (blob, name) => {
  const href = URL.createObjectURL(new Blob([blob], { type: 'application/octet-stream' }));
  make('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
};

/**
 * @param {Host} host
 * @param {Binary} value
 * @param {string} name
 * @param {boolean} isNamed whether the name is the file's own, and not its item's
 */
const filePreview = (host, value, name, isNamed) => {
  const caption = make('span.hint', { dir: 'auto' });
  const say = (/** @type {string} */ text) => put(caption, isNamed ? `${name.slice(0, 100)}: ${text}` : text);
  const fail = (/** @type {unknown} */ thrown) => say('$bytes' in value ? 'invalid base64' : explain(thrown));
  let saveAs = name;
  const onclick = () => read(host, value).then(({ blob }) => saveBlob(blob, saveAs), fail);
  const figure = make('figure.output', {}, make('figcaption', {}, caption, make('button', { type: 'button', onclick }, 'Save')));
  const show = async () => {
    const { blob, size } = await read(host, value, HEAD_BYTES);
    const head = new Uint8Array(await blob.arrayBuffer());
    const start = Array.from(head.subarray(0, 12), (byte) => byte.toString(16).padStart(2, '0')).join('');
    const [type] = IMAGES.find(([, pattern]) => pattern.test(start)) ?? [];
    if (type && !isNamed) saveAs = `${name.replace(/\.[^./]*$/, '')}.${type}`;
    const image = type && size <= MAX_IMAGE_BYTES ? await imageOf((await read(host, value, MAX_IMAGE_BYTES)).blob, type) : undefined;
    const text = type ? undefined : decoded(head);
    if (image) figure.prepend(image);
    else if (text) figure.prepend(textPreview(text, size > HEAD_BYTES));
    say(image ? `${image.naturalWidth} × ${image.naturalHeight}, ${counted(size, 'byte')}` : counted(size, 'byte'));
  };
  show().catch(fail);
  return figure;
};

/**
 * The preview of a value for which `is_output` in `src/results.rs` holds.
 * @param {Host} host
 * @param {any} value
 * @param {string} name of its item
 * @returns {HTMLElement}
 */
const preview = (host, value, name) => {
  if (isLarge(value)) return filePreview(host, { $file: value.$file }, `${name}.json`, false);
  if (isBinary(value)) return filePreview(host, value, name, false);
  const files = filesOf(value) ?? [];
  const shown = files.slice(0, MAX_FILES).map(([file, content]) =>
    (isBinary(content) ? filePreview(host, content, file, true) : textPreview(`${file}: ${JSON.stringify(content)}`)));
  const more = files.length > MAX_FILES && make('span.hint', {}, `and ${counted(files.length - MAX_FILES, 'more file')}`);
  return make('div.outputs', {}, ...shown, more, files.length === 0 && make('span.hint', {}, 'No files'));
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const [value, name] = JSON.parse(host.about);
  root.append(preview(host, value, name));
};
