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
const MAX_INPUT_COLUMNS = 4;
const MAX_CELL_CHARS = 200;
const POLL_MS = 1000;
/** A finished job is still polled, because its failed items may be retried. */
const ENDED_POLL_MS = 3000;

/** @typedef {{ index: number, value?: any, rows?: any[], error?: { type: string, message: string, line?: number } }} Line */
/** @typedef {{ index: number, name?: string, value?: any, error?: Line['error'], note?: string }} Row */

// Not every browser has `rawJSON`; those show long integers rounded.
const json = /** @type {any} */ (JSON);

/** @param {string} text */
const parsed = (text) =>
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
  if (error) return [make('td.failed', wide, 'failed')];
  if (!hasMembers(value) || names.length === 0) return [make('td.mono', wide, isText(value) ? textPreview(value) : content(value ?? null))];
  return names.map((column) => make('td.mono', { dir: 'auto' }, Object.hasOwn(value, column) ? content(value[column]) : ''));
};

/**
 * An error gets a row of its own, so that it is in view however wide the table is.
 * @param {NonNullable<Line['error']>} error
 * @param {number} colSpan
 */
const errorRow = ({ type, message, line }, colSpan) =>
  make('tr', {}, make('td', { colSpan }, make('p.mono.error', { dir: 'auto' }, short(`${type}: ${message}`) + (line ? ` (line ${line})` : ''))));

/**
 * The name of an item that is a file of a directory.
 * @param {any} item
 * @returns {string | undefined}
 */
const fileName = (item) => (item?.file?.$file && typeof item.name === 'string' ? item.name : undefined);

/**
 * The input columns of any other item.
 * @param {any} item
 * @returns {Record<string, unknown>}
 */
const inputOf = (item) => (item === undefined || fileName(item) ? {} : hasMembers(item) ? item : { Input: item });

/**
 * Whether an archive would hold the value as a file of its own kind.
 * @param {any} value
 */
const isFileLike = (value) => isOutput(value) || typeof value === 'string' || (hasMembers(value) && Object.values(value).some(isOutput));

/**
 * Returns a function that makes the table of a page. It keeps the rows that have not changed, so that their previews
 * are not downloaded again.
 * @param {import('{{sibling:parts.js}}').Host} host
 */
const tables = (host) => {
  /** @type {Map<string, HTMLElement[]>} */
  let made = new Map();
  return (/** @type {Line[]} */ lines, /** @type {(index: number) => unknown} */ itemOf) => {
    const values = lines.flatMap(rowsOf).map(({ value }) => value);
    const names = [...new Set(values.flatMap((value) => (hasMembers(value) ? Object.keys(value) : [])))].slice(0, MAX_COLUMNS);
    const inputs = [...new Set(lines.flatMap(({ index }) => Object.keys(inputOf(itemOf(index)))))].slice(0, MAX_INPUT_COLUMNS);
    const heads = ['Item', ...inputs, ...(names.length > 0 ? names : ['Result'])];
    made = new Map(lines.map((line) => {
      const [name, input] = [fileName(itemOf(line.index)), new Map(Object.entries(inputOf(itemOf(line.index))))];
      const key = JSON.stringify([line.index, name, line.error, heads]);
      return [key, made.get(key) ?? rowsOf(line).map((row) =>
        make('tr', {}, make('td.hint', { dir: 'auto' }, name ? short(name) : count(line.index)),
          ...inputs.map((column) => make('td.input', { dir: 'auto' }, textOf(input.get(column)))),
          ...cellsOf(host, { ...row, name }, names))).concat(line.error ? errorRow(line.error, heads.length) : [])];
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
  let hasFiles = false;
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
      lines = text.split('\n').filter(Boolean).map(parsed);
      // The dataset may be deleted, or belong to another key.
      const page = items && lines.length > 0 && await ask(host, `datasets/${items}/items?from=${from}&limit=${ROWS}`).catch(() => undefined);
      const inputs = page ? parsed(await page.text()).items : [];
      known = current;
      hasFiles ||= inputs.some(fileName) || lines.flatMap(rowsOf).some(({ value }) => isFileLike(value));
      table.replaceChildren(tableOf(lines, (index) => inputs[index - from]));
    }
    const failed = shards.failed > 0 ? `; ${count(shards.failed)} failed` : '';
    put(summary, `${counted(shards.completed - shards.failed, 'result')}${isOver ? '' : ' so far'}, in the order of the file${failed}.`);
    if (items) table.id = isOver ? 'result' : 'results-so-far';
    summary.hidden = !items;
    archive.hidden = !isOver || !hasFiles || shards.failed === shards.total;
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
