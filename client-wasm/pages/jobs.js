// The "Jobs" view: a paginated list of jobs and scripts, with filters, search, and actions on the selected ones.

import { call, explain, may, mayControl, watch } from '{{sibling:calls.js}}';
import { confirmed, keyed, make, put, to } from '{{sibling:dom.js}}';
import { listRows } from '{{sibling:job-list.js}}';
import { ago, count, counted, duration, nameOf, waitReason } from '{{sibling:words.js}}';

const EVERY_MS = 2000;
/** A filtered list is polled less often, because the server scans many jobs for it. */
const SEARCH_EVERY_MS = 10000;
const PAGE = 25;
const TYPING_MS = 300;

const FILTERS = [
  ['', 'All'], ['unfinished', 'Active'], ['paused', 'Paused'], ['done', 'Done'], ['failed', 'Failed'], ['cancelled', 'Cancelled'],
];

const isOver = (/** @type {any} */ job) => job.isOver;
const isSharded = (/** @type {any} */ job) => job.executionModel === 'sharded';

/**
 * Describes a reducer: `sum of hits, samples`.
 * @param {{ type: string, fields?: string[], field?: string } | undefined} reducer
 */
const reducerOf = (reducer) => {
  if (!reducer || reducer.type === 'collect') return '';
  const fields = reducer.fields ?? (reducer.field === undefined ? [] : [reducer.field]);
  return fields.length > 0 ? `${reducer.type} of ${fields.join(', ')}` : reducer.type;
};

/** The actions on jobs. `can` tells whether one applies to a job, and `loss` gives the text of its confirmation. */
const ACTIONS = [
  { id: 'pause', name: 'Pause', can: (/** @type {any} */ job) => !isOver(job) && isSharded(job) && job.controlState !== 'paused' },
  { id: 'resume', name: 'Resume', can: (/** @type {any} */ job) => !isOver(job) && job.controlState === 'paused' },
  {
    id: 'cancel',
    name: 'Cancel',
    can: (/** @type {any} */ job) => !isOver(job),
    loss: (/** @type {any[]} */ jobs) => {
      const done = jobs.reduce((sum, job) => sum + (job.task.items ? 0 : job.task.shards?.completed ?? 0), 0);
      const lost = done > 0 ? ` ${counted(done, 'shard')} that ${done === 1 ? 'is' : 'are'} done will give no result.` : '';
      return `A cancelled job cannot be resumed.${lost}`;
    },
  },
  { id: 'retry', name: 'Retry failed shards', can: (/** @type {any} */ job) => isOver(job) && !job.sessionId && job.task.shards?.failed > 0 },
  { id: 'delete', name: 'Delete', can: (/** @type {any} */ job) => isOver(job) || job.status === 'idle' || job.status === 'lost', loss: () => 'Their results are deleted as well.' },
];

/** @param {{ group?: string, verifyOn?: string, private?: boolean }} task */
const accessOf = (task) =>
  [task.group ? `group ${task.group}` : task.private && 'private', task.verifyOn && `verified on ${task.verifyOn}`].filter(Boolean).join(' · ');

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const asked = () => new URLSearchParams(location.hash.split('?')[1] ?? '');
  /** @type {Map<string, any>} */
  const chosen = new Map();
  /** @type {any[]} */
  let shown = [];

  const search = make('input', { id: 'search', type: 'search', placeholder: 'Name or id', autocomplete: 'off', spellcheck: false });
  const filters = FILTERS.map(([value, name]) => make('a.chip', { 'data-status': value }, name));
  const actionButtons = ACTIONS.map((action) => make('button', { type: 'button', id: `${action.id}-chosen`, onclick: () => act(action) }, action.name));
  const change = make('a.button', { id: 'change-chosen' }, 'Change and run');
  const said = make('p', { role: 'status' });
  const bar = make('div.chosen', { hidden: true }, said, make('div.actions', {}, change, ...actionButtons));
  const all = make('input', { type: 'checkbox', hidden: !may('submit'), 'aria-label': 'Select all on this page', onchange: () => {
    chosen.clear();
    if (all.checked) for (const job of shown) chosen.set(job.id, job);
    show(shown);
  } });
  const body = make('tbody');
  const heads = ['Job', 'State', 'Progress', 'Devices', 'Submitted', 'Took'].map((name) => make('th', { scope: 'col' }, name));
  const table = make('table.list', { id: 'jobs' }, make('thead', {}, make('tr', {}, make('th', {}, all), ...heads)), body);
  const none = make('p.hint', { id: 'no-jobs', hidden: true });
  const wrong = make('p.error', { role: 'alert' });
  const newest = make('a.button', {}, 'Newest');
  const older = make('a.button', { id: 'older' }, 'Older');
  root.append(make('section', { 'aria-labelledby': 'jobs-title' },
    make('div.heading', {},
      make('h2', { id: 'jobs-title', tabIndex: -1 }, 'Jobs'),
      may('submit') && make('a.button.primary', { href: to('new') }, 'New job')),
    make('div.filters', {},
      make('nav.chips', { 'aria-label': 'Which jobs' }, ...filters),
      make('label.visually-hidden', { htmlFor: 'search' }, 'Search'), search),
    wrong, bar, none,
    make('div.scroll', { tabIndex: 0, role: 'region', 'aria-label': 'Jobs' }, table),
    make('nav.actions', { 'aria-label': 'Pages' }, newest, older)));

  const place = (/** @type {Record<string, string>} */ changes) => {
    const query = asked();
    query.delete('after');
    for (const [name, value] of Object.entries(changes)) {
      if (value) query.set(name, value);
      else query.delete(name);
    }
    return to(query.size > 0 ? `jobs?${query}` : 'jobs');
  };

  const mark = () => {
    const jobs = [...chosen.values()];
    bar.hidden = jobs.length === 0;
    put(said, `${counted(jobs.length, 'job')} chosen`);
    change.hidden = jobs.length !== 1 || jobs[0].task.op !== 'run_js' || 'sessionId' in jobs[0];
    if (!change.hidden) change.href = to(`new/${jobs[0].id}`);
    actionButtons.forEach((button, at) => { button.hidden = !jobs.filter(mayControl).some(ACTIONS[at].can); });
    all.checked = shown.length > 0 && shown.every((job) => chosen.has(job.id));
    all.indeterminate = !all.checked && jobs.length > 0;
  };

  const row = (/** @type {any} */ first) => {
    const box = make('input', { type: 'checkbox', hidden: !may('submit'), onchange: () => {
      if (box.checked) chosen.set(first.id, first);
      else chosen.delete(first.id);
      mark();
    } });
    const name = make('a', { href: to(first.view), dir: 'auto' });
    const state = make('span.state');
    const progress = make('progress', { 'aria-label': 'Progress' });
    const shards = make('span');
    const [workers, age, took] = ['Devices', 'Submitted', 'Took'].map((name) => make('td', { 'data-label': name }));
    const by = make('span.hint.wraps');
    return {
      element: make('tr', {},
        make('td', {}, box), make('td', {}, name, by), make('td', {}, state), make('td', { 'data-label': 'Progress' }, progress, shards), workers, age, took),
      update: (/** @type {any} */ job) => {
        first = job;
        put(name, nameOf(job));
        box.ariaLabel = `Choose ${nameOf(job)}`;
        box.checked = chosen.has(job.id);
        if (box.checked) chosen.set(job.id, job);
        put(by, [job.calls && 'script', reducerOf(job.task.reducer), job.key && `by ${job.key}`, accessOf(job.task), waitReason(job) || job.timeLeft].filter(Boolean).join(' · '));
        put(state, job.state);
        state.dataset.is = job.state;
        progress.hidden = job.finished === undefined || isOver(job);
        progress.value = job.finished ?? 0;
        put(shards, job.counts || '–');
        shards.classList.toggle('error', job.calls?.raised > 0);
        put(workers, job.workers === undefined ? '–' : count(job.workers));
        const [from, until] = [Date.parse(job.createdAt), ['queued', 'running'].includes(job.status) ? job.seenAt : Date.parse(job.updatedAt)];
        put(age, ago(job.seenAt - from));
        put(took, duration(Math.max(0, until - from)));
      },
    };
  };
  const fill = keyed(body, (/** @type {any} */ job) => job.id, row);

  const show = (/** @type {any[]} */ jobs) => {
    shown = jobs;
    fill(jobs);
    mark();
  };

  const look = watch(host, root, async () => {
    const query = asked();
    for (const link of filters) {
      const status = link.dataset.status ?? '';
      link.href = place({ status });
      if ((query.get('status') ?? '') === status) link.setAttribute('aria-current', 'true');
      else link.removeAttribute('aria-current');
    }
    if (document.activeElement !== search) search.value = query.get('q') ?? '';
    const isSearch = query.has('q') || query.has('status');
    const response = await listRows(host, PAGE, Object.fromEntries(query));
    show(response.rows);
    none.hidden = response.rows.length > 0;
    table.hidden = !none.hidden;
    put(none, isSearch ? 'No job matches.' : 'No job yet.');
    newest.hidden = !query.has('after');
    newest.href = place({});
    older.hidden = response.next === null;
    older.href = place({ after: response.next ?? '' });
    return isSearch ? SEARCH_EVERY_MS : EVERY_MS;
  });

  const act = async (/** @type {typeof ACTIONS[number]} */ action) => {
    const jobs = [...chosen.values()].filter(mayControl).filter(action.can);
    const what = jobs.length === 1 ? nameOf(jobs[0]) : counted(jobs.length, 'job');
    if (action.loss && !(await confirmed(`${action.name} ${what}?`, action.loss(jobs), action.name))) return;
    put(wrong, '');
    for (const { id, path } of jobs) {
      try {
        if (action.id === 'delete') await call(host, path, 'DELETE');
        else await call(host, `${path}/${action.id}`, 'POST');
        chosen.delete(id);
      } catch (thrown) {
        put(wrong, explain(thrown));
      }
    }
    mark();
    look();
  };

  /** @type {number | undefined} */
  let typing;
  search.addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(() => {
      history.replaceState(null, '', place({ q: search.value.trim() }));
      look();
    }, TYPING_MS);
  });
  addEventListener('hashchange', () => look(), { signal: host.signal });
};
