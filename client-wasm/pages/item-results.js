// The table of a job's item results, which fills while the job runs.

import { archiveForm } from '{{sibling:archive.js}}';
import { ask, call, watch } from '{{sibling:calls.js}}';
import { make, put } from '{{sibling:dom.js}}';
import { isOutput, preview, textPreview } from '{{sibling:previews.js}}';
import { count, counted } from '{{sibling:words.js}}';

const ROWS = 20;
/** The most rows that are shown for one generator. */
const MAX_GENERATED = 5;
const MAX_COLUMNS = 30;
const MAX_CELL_CHARS = 200;
const POLL_MS = 1000;
/** A finished job is still polled, because its failed items may be retried. */
const ENDED_POLL_MS = 3000;

/** @typedef {{ index: number, value?: any, rows?: any[], error?: { type: string, message: string, line?: number } }} Line */
/** @typedef {{ index: number, name?: string, value?: any, error?: Line['error'], note?: string }} Row */

// Not every browser has `rawJSON`; those show long integers rounded.
const json = /** @type {any} */ (JSON);

/** @param {string} text
 * @returns {Line} */
const lineOf = (text) =>
  json.parse(text, (/** @type {string} */ _, /** @type {unknown} */ value, /** @type {any} */ context) =>
    typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER && context ? json.rawJSON(context.source) : value);

/** @param {any} value */
const hasMembers = (value) => typeof value === 'object' && value !== null && !Array.isArray(value) && !json.isRawJSON?.(value) && !isOutput(value);

/** @param {string} text */
const short = (text) => (text.length > MAX_CELL_CHARS ? `${text.slice(0, MAX_CELL_CHARS)} …` : text);

/** @param {unknown} value */
const textOf = (value) => short(typeof value === 'string' ? value : (JSON.stringify(value) ?? ''));

/** @param {unknown} value */
const isText = (value) => typeof value === 'string' && (value.includes('\n') || value.length > MAX_CELL_CHARS);

/** @param {Line} line
 * @returns {Row[]} */
const rowsOf = ({ rows, ...line }) => {
  if (!rows) return [line];
  const { index } = line;
  const shown = rows.slice(0, MAX_GENERATED).map((value) => ({ index, value }));
  if (rows.length > MAX_GENERATED) return [...shown, { index, note: `and ${counted(rows.length - MAX_GENERATED, 'more row')}` }];
  return rows.length > 0 ? shown : [{ index, note: 'No rows' }];
};

/** @param {import('{{sibling:parts.js}}').Host} host
 * @param {Row} row
 * @param {string[]} names */
const cellsOf = (host, { index, name, value, error, note }, names) => {
  const wide = { colSpan: Math.max(names.length, 1), dir: 'auto' };
  const content = (/** @type {unknown} */ it) => (isOutput(it) ? preview(host, it, name ?? String(index)) : textOf(it));
  if (note) return [make('td.hint', wide, note)];
  if (error) return [make('td.mono.error', wide, short(`${error.type}: ${error.message}${error.line ? ` (line ${error.line})` : ''}`))];
  if (!hasMembers(value) || names.length === 0) return [make('td.mono', wide, isText(value) ? textPreview(value) : content(value ?? null))];
  return names.map((column) => make('td.mono', { dir: 'auto' }, Object.hasOwn(value, column) ? content(value[column]) : ''));
};

/**
 * The names of a page's items, if they are the files of a directory.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {string} dataset
 * @param {number} from
 * @returns {Promise<(string | undefined)[]>}
 */
const fileNames = async (host, dataset, from) => {
  const { items } = await call(host, `datasets/${dataset}/items?from=${from}&limit=${ROWS}`).catch(() => ({ items: [] }));
  return items.map((/** @type {any} */ item) => (item?.file?.$file && typeof item.name === 'string' ? item.name : undefined));
};

/**
 * Returns a function that makes the table of a page. It keeps the rows that have not changed, so that their previews
 * are not downloaded again.
 * @param {import('{{sibling:parts.js}}').Host} host
 */
const tables = (host) => {
  /** @type {Map<string, HTMLElement[]>} */
  let made = new Map();
  return (/** @type {Line[]} */ lines, /** @type {(index: number) => string | undefined} */ nameOf) => {
    const values = lines.flatMap(rowsOf).map(({ value }) => value);
    const names = [...new Set(values.flatMap((value) => (hasMembers(value) ? Object.keys(value) : [])))].slice(0, MAX_COLUMNS);
    const heads = ['Item', ...(names.length > 0 ? names : ['Result'])];
    made = new Map(lines.map((line) => {
      const name = nameOf(line.index);
      const key = JSON.stringify([line.index, name, line.error, names]);
      return [key, made.get(key) ?? rowsOf(line).map((row) =>
        make('tr', {}, make('td.hint', { dir: 'auto' }, name ? short(name) : count(line.index)), ...cellsOf(host, { ...row, name }, names)))];
    }));
    return make('table', {},
      make('thead', {}, make('tr', {}, ...heads.map((name) => make('th', { scope: 'col', dir: 'auto' }, short(name) || '""')))),
      make('tbody', {}, ...[...made.values()].flat()));
  };
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  /** The first index of each page, up to the one that is shown. */
  const pages = [0];
  /** @type {Line[]} */
  let lines = [];
  let known = '';
  const summary = make('p.hint');
  const table = make('div.scroll', { tabIndex: 0, role: 'region', 'aria-label': 'Results of the items' });
  const earlier = make('button', { type: 'button', onclick: () => turn(-1) }, 'Earlier');
  const later = make('button', { type: 'button', onclick: () => turn(1) }, 'Later');
  const paging = make('div.actions', {}, earlier, later);
  const archive = archiveForm(host);
  const tableOf = tables(host);
  const section = make('div', { id: 'item-results', hidden: true }, make('h3', {}, 'Results'), summary, archive, table, paging);
  root.append(section);
  const look = watch(host, root, async () => {
    const { status, task: { items, shards = { total: 1, completed: 1, failed: 0 } } } = await call(host, `jobs/${host.about}?result=none`);
    const isOver = status === 'done' || status === 'failed';
    const from = pages.at(-1) ?? 0;
    // A full page changes only when failed items are retried.
    const current = `${from} ${isOver} ${shards.failed}`;
    if (current !== known || (lines.length < ROWS && !isOver)) {
      const text = await (await ask(host, `jobs/${host.about}/results?from=${from}&limit=${ROWS}`)).text();
      lines = text.split('\n').filter(Boolean).map(lineOf);
      const names = items && lines.length > 0 ? await fileNames(host, items, from) : [];
      known = current;
      table.replaceChildren(tableOf(lines, (index) => names[index - from]));
    }
    const failed = shards.failed > 0 ? `; ${count(shards.failed)} failed` : '';
    put(summary, `${counted(shards.completed, 'result')}${isOver ? '' : ' so far'}, in the order of the file${failed}.`);
    if (items) table.id = isOver ? 'result' : 'results-so-far';
    summary.hidden = !items;
    archive.hidden = !isOver || shards.failed === shards.total;
    section.hidden = lines.length === 0 && from === 0;
    paging.hidden = shards.total <= ROWS;
    earlier.disabled = from === 0;
    later.disabled = lines.length < ROWS || lines[ROWS - 1].index + 1 >= shards.total;
    return isOver ? ENDED_POLL_MS : POLL_MS;
  });
  const turn = (/** @type {number} */ by) => {
    if (by < 0) pages.pop();
    else pages.push(lines[ROWS - 1].index + 1);
    earlier.disabled = later.disabled = true;
    table.focus();
    look();
  };
};
