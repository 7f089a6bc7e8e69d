// The gallery of example jobs. The page builder generates its content from `examples/`.

import { chooseDirectory, chooseFile } from '{{sibling:directory-input.js}}';
import { make } from '{{sibling:dom.js}}';

/**
 * @typedef {object} Example
 * @property {string} title
 * @property {string} says its description
 * @property {string | null} sign
 * @property {string} [picture]
 * @property {{ field: string, name: string, url: string }} [file] the file for one of the form's file fields
 * @property {{ name: string, files: { name: string, url: string }[] }} [directory] its input
 * @property {string} [command] how to run an example that is too large for the page
 * @property {{ code?: string, language?: string }} request a body of `POST /api/jobs/run`
 */

/** @type {Record<string, string>} */
const LANGUAGES = { javascript: 'JavaScript', python: 'Python', wasm: 'Compiled' };

/** @param {string} name */
const here = (name) => new URL(name, import.meta.url).href;

/** @type {Promise<Example[]>} */
const examples = fetch(here('{{later:gallery.json}}')).then((response) => response.json());

/** @param {Example} example */
const languageOf = ({ request }) => request.language ?? 'javascript';

/**
 * Returns an example's thumbnail, or else its symbol.
 * @param {Example} example
 */
const front = ({ picture, sign }) =>
  picture
    ? make('img.sign', { src: here(picture), alt: '', width: 108, height: 75, loading: 'lazy' })
    : make('span.sign', { 'aria-hidden': 'true' }, sign);

/** @param {{ name: string, url: string }} asset */
const fileOf = async ({ name, url }) => new File([await (await fetch(here(url))).blob()], name);

/** @param {Example} example */
const showCommand = ({ title, says, command }) => {
  const dialog = make('dialog', { id: 'command-example', 'aria-labelledby': 'command-title', onclose: () => dialog.remove() },
    make('form', { method: 'dialog' },
      make('h2', { id: 'command-title' }, title),
      make('p', {}, `${says} It needs files that are too large for this page. Run it in a checkout of the repository:`),
      make('pre', { tabIndex: 0, role: 'group', 'aria-label': 'Commands' }, command),
      make('div.actions', {}, make('button', { autofocus: true }, 'Close'))));
  document.body.append(dialog);
  dialog.showModal();
};

/** @param {Example} example */
const tagOf = (example) => {
  if (example.command) return 'In a terminal';
  if (example.directory) return 'A directory';
  return example.file?.field === 'file' ? 'A file with data' : LANGUAGES[languageOf(example)];
};

/**
 * Creates a card for each example. `take` gets the chosen example's request, as JSON.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {(request: string) => void} take
 * @returns {Promise<HTMLElement[]>}
 */
export const cards = async (host, take) => {
  /** @type {HTMLElement | null} */
  let chosen = null;
  return (await examples).map((example) => {
    const { title, says, file, directory, command, request } = example;
    const choose = async () => {
      take(JSON.stringify(request));
      chosen?.removeAttribute('aria-pressed');
      chosen = button;
      button.ariaPressed = 'true';
      if (file) chooseFile(file.field, await fileOf(file));
      if (!directory) return;
      const entries = directory.files.map(async (it) => ({ name: it.name, file: await fileOf(it) }));
      await chooseDirectory(host, directory.name, await Promise.all(entries));
    };
    const button = make('button.example', { type: 'button', onclick: command ? () => showCommand(example) : choose }, front(example),
      make('span.words', {}, make('strong', {}, title), make('span.hint', {}, says)), make('small.tag', {}, tagOf(example)));
    return make('li', {}, button);
  });
};

/**
 * Returns the starter example for `language`, as the JSON of a request. Returns nothing if `code` is the user's own, or
 * is already an example in that language.
 * @param {string} language
 * @param {string} code
 */
export const starter = async (language, code) => {
  const all = await examples;
  const known = all.find(({ request }) => request.code === code);
  if (code.trim() !== '' && (!known || languageOf(known) === language)) return undefined;
  const first = all.find((example) => languageOf(example) === language && !example.picture && !example.file && !example.directory && !example.command);
  return first && JSON.stringify(first.request);
};
