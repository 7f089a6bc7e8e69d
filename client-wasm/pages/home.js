// The home view: the cluster's totals and its latest jobs.

import { explain, follow, may, watch } from '{{sibling:calls.js}}';
import { keyed, make, put, to } from '{{sibling:dom.js}}';
import { listRows } from '{{sibling:job-list.js}}';
import { ago, brief, count, counted, nameOf, waitReason } from '{{sibling:words.js}}';
import { sparkline } from '{{sibling:sparkline.js}}';

const ROWS = 8;
const EVERY_MS = 1500;

/**
 * Creates a tile with a title, a large value and a line of detail.
 * @param {string} id
 * @param {string} name
 */
const figure = (id, name) => {
  const value = make('p.big', { id });
  const more = make('p.hint');
  return { element: make('div.tile', {}, make('h2', {}, name), value, more), value, more };
};

/** @type {(job: any) => { element: Element, update: (job: any) => void }} */
const row = (first) => {
  const name = make('a', { href: to(first.view), dir: 'auto' });
  const state = make('span.state');
  const bar = make('progress', { 'aria-label': 'Progress' });
  const said = make('span.hint');
  return {
    element: make('li', {}, make('span.first', {}, name, state), bar, said),
    update: (job) => {
      put(name, nameOf(job));
      put(state, job.state);
      state.dataset.is = job.state;
      bar.hidden = job.finished === undefined || job.isOver;
      bar.value = job.finished ?? 0;
      said.classList.toggle('error', job.calls?.raised > 0);
      put(said, [job.counts, waitReason(job) || job.timeLeft || ago(job.seenAt - Date.parse(job.updatedAt))].filter(Boolean).join(' · '));
    },
  };
};

/**
 * @param {HTMLElement} root
 * @param {import('{{sibling:parts.js}}').Host} host
 */
const firstDevice = async (root, host) => {
  const { inviting } = await import('{{later:invite.js}}');
  root.prepend(make('section', { id: 'first-devices', 'aria-labelledby': 'first-devices-title' },
    make('h2', { id: 'first-devices-title' }, 'Add the first device'),
    make('p.hint', {}, 'Any device with a browser can compute: a laptop, a phone, a TV. Open the link there and press Start.'),
    inviting(host, true).element));
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const devices = figure('connected', 'Devices');
  const slots = figure('slots', 'Busy slots');
  const speed = figure('speed', 'Shards/s');
  const jobs = figure('jobs-going', 'Jobs');
  const raised = make('p.hint.error', { id: 'calls-raised' });
  jobs.element.append(raised);
  const line = sparkline();
  speed.element.append(line.element);
  const busy = make('progress', { 'aria-label': 'Busy slots' });
  slots.element.append(busy);
  const list = make('ul.jobs', { id: 'recent' });
  const none = make('p.hint', { hidden: true }, 'No job yet. ',
    may('submit') && make('span', {}, make('a', { href: to('new') }, 'Run the first one'), ': an example is ready.'));
  const joinError = make('p.error', { id: 'join-error', role: 'alert', hidden: true });
  const join = async () => {
    joinError.hidden = true;
    try {
      const { joinHere } = await import('{{later:invite.js}}');
      await joinHere(host);
    } catch (thrown) {
      joinError.hidden = false;
      put(joinError, explain(thrown));
    }
  };
  root.append(
    make('div.starts', { hidden: !may('submit') },
      make('a.button.primary', { href: to('new') }, 'New job'),
      may('admin') && make('a.button', { href: to('invites') }, 'Add devices'),
      may('admin') && make('button', { id: 'join-here', type: 'button', onclick: join }, 'Join this computer')),
    joinError,
    make('div.tiles', {}, devices.element, slots.element, speed.element, jobs.element),
    make('section', { 'aria-labelledby': 'recent-title' },
      make('div.heading', {},
        make('h2', { id: 'recent-title' }, 'Latest jobs'),
        make('a', { href: to('jobs') }, 'All jobs')),
      none, list),
  );
  let isFirst = true;
  const show = keyed(list, (/** @type {any} */ job) => job.id, row);

  follow(host, root, 'metrics/cluster?limit=1', ({ workers, runtime, activity }) => {
    const { totals } = workers;
    // Without devices, the invite comes first. It is only added at the start, so that the layout never shifts later.
    if (isFirst && may('admin') && totals.workersConnected === 0) firstDevice(root, host);
    isFirst = false;
    const { counters } = runtime;
    put(devices.value, count(totals.workersConnected));
    put(devices.more, totals.workersConnected === 0 ? 'None is connected.' : `${counted(totals.workersTracked, 'device')} so far`);
    put(slots.value, `${count(totals.slotsBusy)} of ${count(totals.slots)}`);
    put(slots.more, counted(runtime.queueDepth, 'shard') + ' waiting');
    busy.max = Math.max(1, totals.slots);
    busy.value = totals.slotsBusy;
    const seconds = activity.everyMs / 1000;
    const rates = activity.completed.map((/** @type {number} */ it) => it / seconds);
    // The last interval is incomplete.
    put(speed.value, brief(rates.at(-2) ?? 0));
    put(speed.more, `Last ${Math.max(1, Math.round((rates.length * seconds) / 60))} min`);
    line.show(rates.slice(0, -1));
    put(jobs.value, `${count(counters.running + counters.queued)} active`);
    // The API counts cancelled jobs as failed too.
    put(jobs.more, `${count(counters.done)} done, ${count(counters.failed - counters.cancelledParents)} failed`);
  });
  // The stream above says when the server is unreachable.
  watch(host, make('div'), async () => {
    const { rows } = await listRows(host, ROWS);
    show(rows);
    none.hidden = rows.length > 0;
    const exceptions = rows.reduce((sum, it) => sum + (it.calls?.raised ?? 0), 0);
    put(raised, exceptions > 0 ? `${counted(exceptions, 'recent call')} raised` : '');
    return EVERY_MS;
  });
};
