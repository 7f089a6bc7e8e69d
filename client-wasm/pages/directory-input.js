// @ts-check
// A directory as a job's input. Its files are uploaded, and the list of them goes into the form's file field.

import { ApiError, ask, explain } from '{{sibling:requests.js}}';
import { counted, make, put } from '{{sibling:dom.js}}';

/** @typedef {import('{{sibling:requests.js}}').Host} Host */
/** @typedef {{ name: string, file: File }} Entry `name` is the path inside the directory */

const PARALLEL_UPLOADS = 4;
/** The server's limit for the files of one dataset. */
const MAX_FILES = 100000;
/** The start of a file that tells it from most others of its size. */
const HEAD_BYTES = 1024;
const RATE_LIMIT_PAUSE_MS = 2000;

/** @param {string} name */
const isHidden = (name) => name.split('/').some((part) => /^(\.|thumbs\.db$|desktop\.ini$)/i.test(part));

/**
 * Orders by path components, like `cluster map`.
 * @param {Entry} a
 * @param {Entry} b
 */
const byPath = (a, b) => (a.name.replaceAll('/', '\0') < b.name.replaceAll('/', '\0') ? -1 : 1);

/**
 * Puts a file into a file field, as if the user had chosen it.
 * @param {string} id
 * @param {File} file
 */
export const chooseFile = (id, file) => {
  const chosen = new DataTransfer();
  chosen.items.add(file);
  const field = /** @type {HTMLInputElement} */ (document.getElementById(id));
  field.files = chosen.files;
  field.dispatchEvent(new Event('change', { bubbles: true }));
};

/**
 * @param {Host} host
 * @param {File} file
 * @param {HTMLElement} state shows why the upload waits
 * @returns {Promise<string>} its hash
 */
const upload = async (host, file, state) => {
  for (;;) {
    try {
      return (await (await ask(host, 'files', { method: 'POST', body: file })).json()).hash;
    } catch (thrown) {
      if (!(thrown instanceof ApiError && thrown.status === 429)) throw thrown;
      put(state, 'The server is rate limiting this address. The upload continues shortly.');
      await new Promise((resolve) => { setTimeout(resolve, RATE_LIMIT_PAUSE_MS); });
    }
  }
};

/**
 * Says why the server would refuse these files, if their sizes show that.
 * @param {Host} host
 * @param {string} directory
 * @param {Entry[]} entries
 * @returns {Promise<string | undefined>}
 */
const sizeProblem = async (host, directory, entries) => {
  // If this request fails, so does the first upload, which then says why.
  const { maxFileBytes, maxStorageBytes } = await ask(host, 'public-config').then((it) => it.json()).catch(() => ({}));
  const large = entries.find(({ file }) => file.size > maxFileBytes);
  if (large) {
    return `${large.name} has ${counted(large.file.size, 'byte')}, and the limit for a file is ${maxFileBytes.toLocaleString('en')}. `
      + "Split it, or raise the server's UPLOAD_MAX_BYTES.";
  }
  if (!(entries.reduce((sum, { file }) => sum + file.size, 0) > maxStorageBytes)) return undefined;
  // The server stores equal files once, so only those count that differ in their size or their first bytes.
  const sizes = new Map();
  for (const { file } of entries) {
    if (host.signal.aborted) return undefined;
    const head = await file.slice(0, HEAD_BYTES).arrayBuffer().catch(() => new ArrayBuffer(0));
    sizes.set(`${file.size} ${String.fromCharCode(...new Uint8Array(head))}`, file.size);
  }
  const bytes = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  if (bytes <= maxStorageBytes) return undefined;
  return `${directory}/ has ${counted(bytes, 'byte')}, and the server's whole storage quota is ${maxStorageBytes.toLocaleString('en')}. `
    + "Choose a smaller directory, or raise the server's STORAGE_MAX_BYTES.";
};

/** Aborts the upload of the directory that was chosen before. */
let current = new AbortController();

const clearInput = () => document.getElementById('file-fields')?.dispatchEvent(new Event('uploading'));

const cancel = () => {
  current.abort();
  put(/** @type {HTMLElement} */ (document.getElementById('directory-state')), '');
};

/**
 * Uploads the files of a directory, and makes each the item `{name, file}`.
 * @param {Host} host
 * @param {string} directory
 * @param {Entry[]} all
 */
const chooseDirectory = async (host, directory, all) => {
  cancel();
  // Otherwise the form would run over the earlier input, and be replaced while the user fills it in.
  clearInput();
  current = new AbortController();
  const own = current;
  host.signal.addEventListener('abort', () => own.abort(), { signal: own.signal });
  const state = /** @type {HTMLElement} */ (document.getElementById('directory-state'));
  const entries = all.filter(({ name }) => !isHidden(name)).sort(byPath);
  if (entries.length === 0) return put(state, `${directory}/ has no files to process.`);
  if (entries.length > MAX_FILES) {
    return put(state, `${directory}/ has ${counted(entries.length, 'file')}, and the limit is ${MAX_FILES.toLocaleString('en')}. Choose a smaller directory.`);
  }
  const problem = await sizeProblem({ ...host, signal: own.signal }, directory, entries);
  if (own.signal.aborted) return undefined;
  if (problem) return put(state, problem);
  /** @type {string[]} */
  const items = [];
  const queue = entries.entries();
  let done = 0;
  const uploadSome = async () => {
    for (const [index, { name, file }] of queue) {
      try {
        items[index] = `${JSON.stringify({ name, file: { $file: await upload({ ...host, signal: own.signal }, file, state) } })}\n`;
      } catch (thrown) {
        if (!own.signal.aborted) put(state, `Cannot upload ${name}: ${explain(thrown)}`);
        own.abort();
      }
      if (own.signal.aborted) return;
      done += 1;
      put(state, `Uploading ${directory}/ … ${done.toLocaleString('en')} of ${counted(entries.length, 'file')}`);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_UPLOADS }, uploadSome));
  if (own.signal.aborted) return undefined;
  // The form recognizes a directory by the slash at the end of its name.
  chooseFile('file', new File(items, `${directory}/`));
  const hidden = all.length - entries.length;
  return put(state, hidden > 0 ? `Left out: ${counted(hidden, 'hidden file')}.` : '');
};

/**
 * All files below a dropped directory.
 * @param {FileSystemDirectoryEntry} directory
 * @returns {Promise<Entry[]>}
 */
const filesIn = async (directory, prefix = '') => {
  const reader = directory.createReader();
  /** @type {Entry[][]} */
  const found = [];
  for (;;) {
    /** @type {any[]} */
    const batch = await new Promise((resolve, reject) => { reader.readEntries(resolve, reject); });
    if (batch.length === 0) return found.flat();
    for (const entry of batch) {
      const name = prefix + entry.name;
      if (entry.isDirectory) found.push(await filesIn(entry, `${name}/`));
      else found.push([{ name, file: await new Promise((resolve, reject) => { entry.file(resolve, reject); }) }]);
    }
  }
};

/**
 * Adds the directory field to the form for files, and lets a directory be dropped on that form.
 * @type {import('{{sibling:parts.js}}').Part}
 */
export default (place, host) => {
  const state = make('p.hint', { id: 'directory-state', role: 'status' });
  const onchange = () => {
    const files = /** @type {File[]} */ ([...field.files]);
    const [directory] = files[0]?.webkitRelativePath.split('/') ?? [];
    if (directory) chooseDirectory(host, directory, files.map((file) => ({ name: file.webkitRelativePath.slice(directory.length + 1), file })));
  };
  const onclick = () => { field.value = ''; };
  const field = make('input', { id: 'directory', type: 'file', webkitdirectory: true, 'aria-describedby': 'directory-state', onchange, onclick });
  place.append(make('label', { htmlFor: 'directory' }, 'Or a directory: each of its files is an item'), field, state);
  const { signal } = host;
  document.getElementById('file')?.addEventListener('change', cancel, { signal });
  document.getElementById('grid')?.addEventListener('input', cancel, { signal });
  document.getElementById('make-grid')?.addEventListener('click', cancel, { signal });
  place.addEventListener('example', (event) => {
    const { name, entries } = /** @type {CustomEvent<{ name: string, entries: Entry[] }>} */ (event).detail;
    chooseDirectory(host, name, entries);
  }, { signal });
  // The capture phase comes before the form's own handler, which takes files.
  place.closest('[role=tabpanel]')?.addEventListener('drop', (event) => {
    const entry = /** @type {DragEvent} */ (event).dataTransfer?.items[0]?.webkitGetAsEntry();
    if (!entry?.isDirectory) return cancel();
    event.preventDefault();
    event.stopPropagation();
    cancel();
    clearInput();
    return filesIn(/** @type {FileSystemDirectoryEntry} */ (entry)).then(
      (entries) => chooseDirectory(host, entry.name, entries),
      () => put(state, `Cannot read ${entry.name}/. Check its permissions.`),
    );
  }, { capture: true, signal });
};
