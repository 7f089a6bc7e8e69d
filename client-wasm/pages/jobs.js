// The "Jobs" view: a paginated list with filters, search, and actions on the selected jobs.

import { call, explain, now, watch } from '{{sibling:calls.js}}';
import { confirmed, keyed, make, put, to } from '{{sibling:dom.js}}';
import { ago, count, counted, duration, nameOf, statusOf, waitReason } from '{{sibling:words.js}}';

const EVERY_MS = 2000;
/** A filtered list is polled less often, because the server scans many jobs for it. */
const SEARCH_EVERY_MS = 10000;
const PAGE = 25;
const TYPING_MS = 300;

const FILTERS = [
  ['', 'All'], ['unfinished', 'Active'], ['paused', 'Paused'], ['done', 'Done'], ['failed', 'Failed'], ['cancelled', 'Stopped'],
];

const isOver = (/** @type {any} */ job) => job.status === 'done' || job.status === 'failed';
const isSharded = (/** @type {any} */ job) => job.executionModel === 'sharded';

/**
 * Describes a reducer: `sum of hits, samples`.
 * @param {{ type: string, fields?: string[], field?: string } | undefined} reducer
 */
const reducerOf = (reducer) => {
  if (!reducer) return '';
  const fields = reducer.fields ?? (reducer.field === undefined ? [] : [reducer.field]);
  return fields.length > 0 ? `${reducer.type} of ${fields.join(', ')}` : reducer.type;
};

/** The actions on jobs. `can` tells whether one applies to a job, and `loss` gives the text of its confirmation. */
const ACTIONS = [
  { id: 'pause', name: 'Pause', can: (/** @type {any} */ job) => !isOver(job) && isSharded(job) && job.controlState !== 'paused' },
  { id: 'resume', name: 'Resume', can: (/** @type {any} */ job) => !isOver(job) && job.controlState === 'paused' },
  {
    id: 'cancel',
    name: 'Stop',
    can: (/** @type {any} */ job) => !isOver(job),
    loss: (/** @type {any[]} */ jobs) => {
      const done = jobs.reduce((sum, job) => sum + (job.task.shards?.completed ?? 0), 0);
      const lost = done > 0 ? ` ${counted(done, 'shard')} that ${done === 1 ? 'is' : 'are'} done will give no result.` : '';
      return `A stopped job cannot be resumed.${lost}`;
    },
  },
  { id: 'retry', name: 'Retry failed shards', can: (/** @type {any} */ job) => isOver(job) && isSharded(job) && job.task.shards?.failed > 0 },
  { id: 'delete', name: 'Delete', can: isOver, loss: () => 'Their results are deleted as well.' },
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
  const all = make('input', { type: 'checkbox', 'aria-label': 'Select all on this page', onchange: () => {
    chosen.clear();
    if (all.checked) for (const job of shown) chosen.set(job.jobId, job);
    show(shown);
  } });
  const body = make('tbody');
  const heads = ['Job', 'State', 'Shards', 'Devices', 'Submitted', 'Took'].map((name) => make('th', { scope: 'col' }, name));
  const table = make('table.list', { id: 'jobs' }, make('thead', {}, make('tr', {}, make('th', {}, all), ...heads)), body);
  const none = make('p.hint', { id: 'no-jobs', hidden: true });
  const wrong = make('p.error', { role: 'alert' });
  const newest = make('a.button', {}, 'Newest');
  const older = make('a.button', { id: 'older' }, 'Older');
  root.append(make('section', { 'aria-labelledby': 'jobs-title' },
    make('div.heading', {},
      make('h2', { id: 'jobs-title', tabIndex: -1 }, 'Jobs'),
      make('a.button.primary', { href: to('new') }, 'New job')),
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
    change.hidden = jobs.length !== 1 || jobs[0].task.op === 'add';
    if (!change.hidden) change.href = to(`new/${jobs[0].jobId}`);
    actionButtons.forEach((button, at) => { button.hidden = !jobs.some(ACTIONS[at].can); });
    all.checked = shown.length > 0 && shown.every((job) => chosen.has(job.jobId));
    all.indeterminate = !all.checked && jobs.length > 0;
  };

  const row = (/** @type {any} */ first) => {
    const box = make('input', { type: 'checkbox', onchange: () => {
      if (box.checked) chosen.set(first.jobId, first);
      else chosen.delete(first.jobId);
      mark();
    } });
    const name = make('a', { href: to(`jobs/${first.jobId}`), dir: 'auto' });
    const state = make('span.state');
    const progress = make('progress', { 'aria-label': 'Shards done' });
    const shards = make('span');
    const [workers, age, took] = ['Devices', 'Submitted', 'Took'].map((name) => make('td', { 'data-label': name }));
    const by = make('span.hint.wraps');
    return {
      element: make('tr', {},
        make('td', {}, box), make('td', {}, name, by), make('td', {}, state), make('td', { 'data-label': 'Shards' }, progress, shards), workers, age, took),
      update: (/** @type {any} */ job) => {
        first = job;
        put(name, nameOf(job));
        box.ariaLabel = `Choose ${nameOf(job)}`;
        box.checked = chosen.has(job.jobId);
        if (box.checked) chosen.set(job.jobId, job);
        put(by, [reducerOf(job.task.reducer), job.key && `by ${job.key}`, accessOf(job.task), waitReason(job)].filter(Boolean).join(' · '));
        put(state, statusOf(job));
        state.dataset.is = statusOf(job);
        const counts = job.task.shards;
        progress.hidden = (!counts && job.progress === undefined) || isOver(job);
        progress.max = counts?.total ?? 1;
        progress.value = job.progress === undefined ? counts?.completed ?? 0 : job.progress * progress.max;
        const failed = counts?.failed > 0 ? `, ${count(counts.failed)} failed` : '';
        put(shards, counts ? `${count(counts.completed)} of ${count(counts.total)}${failed}` : '–');
        put(workers, job.workers === undefined ? '–' : count(job.workers));
        const [from, until] = [Date.parse(job.createdAt), isOver(job) ? Date.parse(job.updatedAt) : job.seenAt];
        put(age, ago(job.seenAt - from));
        put(took, duration(Math.max(0, until - from)));
      },
    };
  };
  const fill = keyed(body, (/** @type {any} */ job) => job.jobId, row);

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
    query.set('limit', String(PAGE));
    const response = await call(host, `jobs?${query}`);
    const seenAt = now();
    show(response.jobs.map((/** @type {any} */ job) => ({ ...job, seenAt })));
    none.hidden = response.jobs.length > 0;
    table.hidden = !none.hidden;
    put(none, isSearch ? 'No job matches.' : 'No job yet.');
    newest.hidden = !query.has('after');
    newest.href = place({});
    older.hidden = response.next === null;
    older.href = place({ after: response.next ?? '' });
    return isSearch ? SEARCH_EVERY_MS : EVERY_MS;
  });

  const act = async (/** @type {typeof ACTIONS[number]} */ action) => {
    const jobs = [...chosen.values()].filter(action.can);
    const what = jobs.length === 1 ? nameOf(jobs[0]) : counted(jobs.length, 'job');
    if (action.loss && !(await confirmed(`${action.name} ${what}?`, action.loss(jobs), action.name))) return;
    put(wrong, '');
    for (const { jobId } of jobs) {
      try {
        if (action.id === 'delete') await call(host, `jobs/${jobId}`, 'DELETE');
        else await call(host, `jobs/${jobId}/${action.id}`, 'POST');
        chosen.delete(jobId);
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
