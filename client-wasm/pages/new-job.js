// The additions to the new-job form: examples, a trial run on this device, and the equivalent commands.
//
// The form itself, and the request that it builds, are in Rust (`src/components/form_exports.rs`).

import { ask, call, explain } from '{{sibling:calls.js}}';
import { current_request, check_args, is_default_code, load_request, show_code_error } from '{{sibling:client.js}}';
import { commandsOf } from '{{sibling:commands.js}}';
import { copy } from '{{sibling:copying.js}}';
import { directoryField } from '{{sibling:directory-input.js}}';
import { make, put } from '{{sibling:dom.js}}';
import { cards, starter } from '{{sibling:gallery.js}}';
import { adviceOf } from '{{sibling:advice.js}}';
import { withPackages } from '{{sibling:packages.js}}';
import { runShard } from '{{sibling:trial.js}}';
import { count, duration } from '{{sibling:words.js}}';

/** @typedef {import('{{sibling:parts.js}}').Host} Host */

/** Input is validated after this pause in typing. */
const REST_MS = 500;
const MAX_SHOWN = 4000;

/** @param {string} id */
const element = (id) => /** @type {HTMLInputElement} */ (document.getElementById(id));

/**
 * Types `text` into a field of the form.
 * @param {string} id
 * @param {string} text
 */
const type = (id, text) => {
  element(id).value = text;
  element(id).dispatchEvent(new Event('input', { bubbles: true }));
};

/**
 * Calls `then` after each pause in typing into the element `id`.
 * @param {string} id
 * @param {Host} host
 * @param {() => void} then
 */
const whenResting = (id, { signal }, then) => {
  let timer = 0;
  element(id).addEventListener('input', () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => signal.aborted || then(), REST_MS);
  });
};

// ---- A compiled program ------------------------------------------------------------------------

/** @param {Host} host */
const program = (host) => {
  const said = make('p.hint', { role: 'status' });
  const send = async () => {
    const [file] = field.files;
    if (!file) return;
    put(said, `Sending ${file.name} …`);
    try {
      const { hash } = await (await ask(host, 'files', { method: 'POST', body: file })).json();
      if (field.files[0] !== file) return;
      type('program', `${file.name} ${hash}`);
      put(said, `${file.name} is ready to run.`);
    } catch (thrown) {
      put(said, explain(thrown));
    }
  };
  const field = make('input', { id: 'program-file', type: 'file', accept: '.wasm', onchange: send });
  element('compiled').append(make('div', {}, make('label', { htmlFor: 'program-file' }, 'A .wasm file for WASI preview 1'), field, said));
};

// ---- A trial -----------------------------------------------------------------------------------

/** @param {string} text */
const beginning = (text) => (text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}\n…` : text);

/**
 * Renders a trial run: its result or error, its console output, and the estimate for the whole job.
 * @param {any} run
 * @param {any} request
 * @param {number} slots
 */
const outcome = (run, request, slots) => {
  const block = (/** @type {string} */ title, /** @type {string} */ text) =>
    text && [make('h3', {}, title), make('pre', { tabIndex: 0, role: 'group', 'aria-label': title }, beginning(text))];
  const advice = run.ok && request.units ? adviceOf(request, run.durationMs, slots) : null;
  const better = advice?.unitsPerShard;
  return [
    make('p', { id: 'first-shard' }, run.ok ? `The first shard took ${duration(run.durationMs)} here. ${advice?.text ?? ''}` : 'It failed here:'),
    better && make('button', { type: 'button', id: 'take-advice', onclick: () => type('units-per-shard', String(better)) }, `Use ${count(better)} units per shard`),
    ...(block(run.ok ? 'Result' : 'Error', run.ok ? JSON.stringify(run.returnValue, null, 2) : run.error.message) || []),
    ...(block('Console', run.output.text) || []),
  ].filter(Boolean);
};

/** @param {Host} host */
const trial = (host) => {
  const place = element('tried');
  const button = make('button', { type: 'button', id: 'try-shard' }, 'Try one shard here');
  button.onclick = async () => {
    const asked = button.ariaDisabled === 'true' ? undefined : current_request(false);
    if (asked === undefined) return;
    button.ariaDisabled = 'true';
    const request = JSON.parse(asked);
    put(place, request.language === 'python' ? 'Running it here. Python loads first, once …' : 'Running it here …');
    try {
      const run = JSON.parse(await runShard(asked, { key: host.key }));
      const { totalSlots } = await call(host, 'workers');
      if (!run.ok) show_code_error(run.error.message);
      place.replaceChildren(...outcome(run, request, totalSlots));
    } catch (thrown) {
      put(place, explain(thrown));
    }
    // The button may be far above, in the sticky bar.
    place.scrollIntoView({ block: 'nearest' });
    button.ariaDisabled = 'false';
  };
  element('submit').nextElementSibling?.after(button);
};

// ---- Commands ----------------------------------------------------------------------------------

/**
 * Creates a titled text block with a button that copies it.
 * @param {string} name
 */
const copied = (name) => {
  const text = make('pre', { tabIndex: 0, role: 'group', 'aria-label': name });
  const button = make('button', { type: 'button', onclick: async () => {
    const isDone = await copy(text.textContent);
    if (!isDone) /** @type {Selection} */ (getSelection()).selectAllChildren(text);
    put(button, isDone ? 'Copied' : 'Press Ctrl+C');
    setTimeout(() => put(button, 'Copy'), 2000);
  } }, 'Copy');
  return { element: make('div', {}, make('div.row-end', {}, make('h3', {}, name), button), text), text };
};

/** @param {Host} host */
const commands = (host) => {
  const texts = [copied('With the cluster command'), copied('With curl')];
  const none = make('p.hint', {}, 'Something in the form is still missing.');
  const show = async () => {
    const typed = fold.open ? current_request(true) : undefined;
    const asked = typed && await withPackages(typed, host.key).catch(() => typed);
    none.hidden = asked !== undefined;
    for (const { element: it } of texts) it.hidden = asked === undefined;
    if (asked !== undefined) commandsOf(asked, element('args').value.trim()).forEach((text, at) => put(texts[at].text, text));
  };
  const fold = make('details.fold', { ontoggle: show }, make('summary', {}, 'The same from a terminal'),
    make('p.hint', {}, 'Both read your API key from the variable CLIENT_API_KEY.'), none, ...texts.map((it) => it.element));
  element('commands').append(fold);
  const form = /** @type {HTMLFormElement} */ (fold.closest('form'));
  // Deferred, so that the Rust form handles the event first.
  const update = () => setTimeout(() => host.signal.aborted || show());
  for (const kind of ['input', 'change']) form.addEventListener(kind, update);
  for (const button of form.querySelectorAll('.kept button')) button.addEventListener('click', update);
};

// ---- Explanations of the form's terms ----------------------------------------------------------

const MEANINGS = [
  'Units are the size of the work, in whatever the program counts: samples, numbers, tiles. Each shard gets its share as units and offset: in the second argument of a JavaScript module, or as arguments in Python.',
  'Added up: the named fields of what the shards return are summed.',
  'Averaged: their mean over all shards. Counted: how many shards there were.',
  'Collected: what each shard returns is kept, in the order of the shards. Tiles of a picture become one.',
  'The least, the greatest: the smallest or largest number that a shard returns in the field.',
  'A histogram: how often the field lies in each of some equal parts of a range.',
  'With both unit fields empty the program runs once, on one device.',
];

const meanings = () =>
  element('commands').append(make('details.fold', { id: 'explained' }, make('summary', {}, 'What do units and results mean?'),
    make('ul.hint', {}, ...MEANINGS.map((text) => make('li', {}, text)))));

// ---- The view ----------------------------------------------------------------------------------

/** @type {import('{{sibling:parts.js}}').Part} */
export default async (root, host) => {
  program(host);
  directoryField(host);
  trial(host);
  commands(host);
  meanings();
  whenResting('args', host, check_args);
  element('language').addEventListener('change', async () => {
    const [language, code] = [element('language').value, element('code').value];
    const request = await starter(language, is_default_code(code) && language !== 'javascript' ? '' : code);
    if (request === undefined || host.signal.aborted) return;
    if (element('language').value === language && element('code').value === code) load_request(request);
  });
  const list = make('ul', { id: 'gallery', 'aria-labelledby': 'examples-title' });
  root.append(make('h3', { id: 'examples-title' }, 'Examples'), list);
  list.append(...(await cards(host, load_request)));
};
