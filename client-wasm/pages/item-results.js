// What has come of the items of a job, as a table that fills while it runs.

import { ask, call, watch } from '{{sibling:calls.js}}';
import { make, put } from '{{sibling:dom.js}}';
import { count, counted } from '{{sibling:words.js}}';

const ROWS = 20;
const MAX_COLUMNS = 30;
const MAX_CELL_CHARS = 200;
const ASK_EVERY_MS = 1000;
/** What has ended may go on, when failed items are tried again. */
const ENDED_EVERY_MS = 3000;

/** @typedef {{ index: number, value?: any, error?: { type: string, message: string, line?: number } }} Line */

// Not every browser has `rawJSON`; those show long integers rounded.
const json = /** @type {any} */ (JSON);

/** @param {string} text
 * @returns {Line} */
const lineOf = (text) =>
  json.parse(text, (/** @type {string} */ _, /** @type {unknown} */ value, /** @type {any} */ context) =>
    typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER && context ? json.rawJSON(context.source) : value);

/** @param {any} value */
const hasMembers = (value) => typeof value === 'object' && value !== null && !Array.isArray(value) && !json.isRawJSON?.(value);

/** @param {string} text */
const short = (text) => (text.length > MAX_CELL_CHARS ? `${text.slice(0, MAX_CELL_CHARS)} …` : text);

/** @param {unknown} value */
const textOf = (value) => short(typeof value === 'string' ? value : (JSON.stringify(value) ?? ''));

/** @param {Line} line
 * @param {string[]} names */
const cellsOf = ({ value, error }, names) => {
  const wide = { colSpan: Math.max(names.length, 1), dir: 'auto' };
  if (error) return [make('td.mono.error', wide, short(`${error.type}: ${error.message}${error.line ? ` (line ${error.line})` : ''}`))];
  if (!hasMembers(value) || names.length === 0) return [make('td.mono', wide, textOf(value ?? null))];
  return names.map((name) => make('td.mono', { dir: 'auto' }, Object.hasOwn(value, name) ? textOf(value[name]) : ''));
};

/** @param {Line[]} lines */
const tableOf = (lines) => {
  const names = [...new Set(lines.flatMap(({ value }) => (hasMembers(value) ? Object.keys(value) : [])))].slice(0, MAX_COLUMNS);
  const heads = ['Item', ...(names.length > 0 ? names : ['Result'])];
  return make('table', {},
    make('thead', {}, make('tr', {}, ...heads.map((name) => make('th', { scope: 'col', dir: 'auto' }, short(name) || '""')))),
    make('tbody', {}, ...lines.map((line) => make('tr', {}, make('td.hint', {}, count(line.index)), ...cellsOf(line, names)))));
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  /** Where each page begins, up to the one that is shown. */
  const pages = [0];
  /** @type {Line[]} */
  let lines = [];
  let known = '';
  const summary = make('p.hint');
  const table = make('div.scroll', { tabIndex: 0, role: 'region', 'aria-label': 'Results of the items' });
  const earlier = make('button', { type: 'button', onclick: () => turn(-1) }, 'Earlier');
  const later = make('button', { type: 'button', onclick: () => turn(1) }, 'Later');
  const paging = make('div.actions', {}, earlier, later);
  const section = make('div', { id: 'item-results', hidden: true }, make('h3', {}, 'Results'), summary, table, paging);
  root.append(section);
  const look = watch(host, root, async () => {
    const { status, task: { shards } } = await call(host, `jobs/${host.about}`);
    const isOver = status === 'done' || status === 'failed';
    const from = pages.at(-1) ?? 0;
    // A full page changes only by what is tried again.
    const standing = `${from} ${isOver} ${shards.failed}`;
    if (standing !== known || (lines.length < ROWS && !isOver)) {
      const text = await (await ask(host, `jobs/${host.about}/results?from=${from}&limit=${ROWS}`)).text();
      lines = text.split('\n').filter(Boolean).map(lineOf);
      known = standing;
      table.replaceChildren(tableOf(lines));
    }
    const failed = shards.failed > 0 ? `; ${count(shards.failed)} failed` : '';
    put(summary, `${counted(shards.completed, 'result')}${isOver ? '' : ' so far'}, in the order of the file${failed}.`);
    table.id = isOver ? 'result' : 'results-so-far';
    section.hidden = lines.length === 0 && from === 0;
    paging.hidden = shards.total <= ROWS;
    earlier.disabled = from === 0;
    later.disabled = lines.length < ROWS || lines[ROWS - 1].index + 1 >= shards.total;
    return isOver ? ENDED_EVERY_MS : ASK_EVERY_MS;
  });
  const turn = (/** @type {number} */ by) => {
    if (by < 0) pages.pop();
    else pages.push(lines[ROWS - 1].index + 1);
    earlier.disabled = later.disabled = true;
    table.focus();
    look();
  };
};
