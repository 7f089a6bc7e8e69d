// @ts-check
// The download of all of a job's outputs as one ZIP archive.

import { readBlob } from '{{sibling:blobs.js}}';
import { ask, explain } from '{{sibling:calls.js}}';
import { make, put } from '{{sibling:dom.js}}';
import { saveBlob } from '{{sibling:previews.js}}';

/**
 * Streams the archive to disk where the browser can, and otherwise collects it first.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {string} template
 */
const download = async (host, template) => {
  const suggestedName = `results-${host.about}.zip`;
  // Browsers show this dialog only right after a click. It rejects if the user cancels.
  const file = await /** @type {any} */ (window).showSaveFilePicker?.({ suggestedName }).catch(() => null);
  if (file === null) return;
  // Without a signal, the download continues when the user leaves the view.
  const response = await ask(host, `jobs/${host.about}/results?format=zip&name=${encodeURIComponent(template)}`, { signal: null });
  if (file) await response.body?.pipeTo(await file.createWritable());
  else saveBlob(await readBlob(response), suggestedName);
};

/**
 * @param {import('{{sibling:parts.js}}').Host} host
 * @returns {HTMLElement}
 */
export const archiveForm = (host) => {
  const name = make('input.mono', { id: 'output-name', placeholder: 'as the input', spellcheck: false, autocomplete: 'off' });
  const button = make('button', { id: 'download-zip' }, 'Download all as ZIP');
  const state = make('p.hint', { id: 'archive-state', role: 'status' });
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (button.ariaDisabled === 'true') return;
    button.ariaDisabled = 'true';
    put(state, 'Downloading …');
    put(state, await download(host, name.value.trim()).then(() => '', explain));
    button.ariaDisabled = 'false';
  };
  const label = make('label', { htmlFor: 'output-name' }, 'File names, such as {stem}.png or {stem}.txt');
  return make('form', { id: 'archive', hidden: true, onsubmit }, make('div.row', {}, make('div', {}, label, name), make('div', {}, button)), state);
};
