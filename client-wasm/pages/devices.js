// The "Devices" view: the workers, their statistics, and admin actions.

import { call, explain, follow, may, now as serverNow } from '{{sibling:calls.js}}';
import { deviceOffers, offerText, unusedText } from '{{sibling:device-offers.js}}';
import { confirmed, keyed, make, put, to } from '{{sibling:dom.js}}';
import { servers } from '{{sibling:servers.js}}';
import { ago, count, counted, duration, nameOf } from '{{sibling:words.js}}';

const MAX_ROWS = 500;

const ACTIONS = [
  { id: 'drain', name: 'Drain', says: 'The device finishes its running shards and gets no new ones.' },
  { id: 'disconnect', name: 'Disconnect', says: 'Its running shards go to other devices. It can join again with an invite.' },
  { id: 'ban', name: 'Ban', says: 'The device is disconnected and cannot join again, even with an invite.' },
  { id: 'name', name: 'Rename', says: 'Your name for the device replaces the one that its volunteer chose. Leave it empty to use theirs.' },
];

/**
 * Summarizes a device's platform, cores, memory and battery.
 * @param {any} worker
 */
const facts = ({ capabilities: of }) => {
  if (!of) return '';
  const battery = of.batteryLevel === null ? null : `battery ${Math.round(100 * of.batteryLevel)} %${of.charging ? ', charging' : ''}`;
  const cores = of.hardwareConcurrency ? counted(of.hardwareConcurrency, 'core') : null;
  const memory = of.deviceMemoryGB === null ? null : `${of.deviceMemoryGB} GB`;
  // The platform comes from an untrusted device, whose bidirectional controls could reorder the text after it.
  const platform = of.platform?.replace(/[\p{Cc}\p{Cf}]/gu, '');
  return [platform, cores, memory, battery, of.visibility === 'hidden' ? 'tab hidden' : null].filter(Boolean).join(' · ');
};

/**
 * Formats the measured round-trip time, or until there is one the browser's estimate, which has steps of 25 ms.
 * @param {any} worker
 */
const roundTrip = ({ roundTripMs: measured, capabilities }) => {
  const guessed = capabilities?.rttMs ?? null;
  if (measured !== undefined) return `${count(Math.max(1, measured))} ms`;
  return guessed === null ? '–' : `about ${count(Math.max(25, guessed))} ms`;
};

/**
 * Summarizes a worker's outvoted and confirmed results.
 * @param {any} worker
 */
const reputation = ({ refuted = 0, confirmed = 0 }) => {
  if (refuted > 0) return `outvoted in ${counted(refuted, 'job')}`;
  return confirmed > 0 ? `${count(confirmed)} confirmed` : '–';
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const wrong = make('p.error', { role: 'alert' });
  const summary = make('span.hint', { id: 'summary' });
  const isAll = make('input', { type: 'checkbox', id: 'show-gone', onchange: () => show() });
  const body = make('tbody');
  const heads = ['Device', 'State', 'Job', 'Slots', 'Shards', 'Computed', 'Reputation', 'Round trip', 'Joined', ''];
  const table = make('table.list', { id: 'workers', hidden: true },
    make('thead', {}, make('tr', {}, ...heads.map((name) => make('th', { scope: 'col' }, name || make('span.visually-hidden', {}, 'Actions'))))), body);
  const none = make('p.hint', { id: 'no-workers', hidden: true },
    'No device is connected. ', may('admin') ? make('a', { href: to('invites') }, 'Create an invite') : 'Ask an admin for an invite',
    ', then open its link on any device with a browser: a laptop, a phone, a TV.');
  const bans = make('ul.plain', { id: 'banned' });
  const bansSection = make('section', { 'aria-labelledby': 'banned-title', hidden: true }, make('h2', { id: 'banned-title' }, 'Banned devices'), bans);
  root.append(make('section', { id: 'devices', 'aria-labelledby': 'devices-title' },
    make('div.heading', {}, make('h2', { id: 'devices-title', tabIndex: -1 }, 'Devices'), summary,
      may('admin') && make('a.button.primary', { href: to('invites') }, 'Add devices')),
    wrong, none,
    make('div.scroll', { id: 'device-list', tabIndex: 0, role: 'region', 'aria-label': 'List of devices' }, table),
    make('label.check', {}, isAll, 'Show devices that have left')), bansSection, servers(host));

  /** @type {(worker: string, action: string, body?: object) => Promise<void>} */
  const post = async (worker, action, body) => {
    put(wrong, '');
    try {
      await call(host, `workers/${encodeURIComponent(worker)}/${action}`, 'POST', body);
    } catch (thrown) {
      put(wrong, explain(thrown));
    }
    dispatchEvent(new Event('devices-changed'));
  };
  const act = async (/** @type {typeof ACTIONS[number]} */ { id, name, says }, /** @type {string} */ worker) => {
    const { deviceName = '' } = offerOf(worker);
    const field = id === 'name' ? make('input', { id: 'device-name', 'aria-label': 'Name', maxLength: 40, value: deviceName, dir: 'auto' }) : undefined;
    if (await confirmed(`${name} ${deviceName ? `${deviceName} (${worker})` : worker}?`, says, name, field)) await post(worker, id, field && { deviceName: field.value });
  };
  const fillBans = keyed(bans, (/** @type {any} */ it) => it.workerId, ({ workerId }) => {
    const since = make('span.hint');
    return {
      element: make('li.row-end', {}, make('span', {}, make('span.mono', {}, workerId), since),
        may('admin') && make('button', { type: 'button', onclick: () => post(workerId, 'unban') }, 'Unban')),
      update: ({ bannedAt }) => put(since, ` banned ${ago(serverNow() - Date.parse(bannedAt))}`),
    };
  });
  let bannedIds = new Set();

  const row = (/** @type {any} */ { workerId }) => {
    const cells = heads.slice(1, -1).map((name) => make('td', { 'data-label': name }));
    const state = make('span');
    const dot = make('span.dot', { 'aria-hidden': 'true' });
    cells[0].append(dot, state);
    const job = make('a.name', { dir: 'auto' });
    const noJob = make('span', {}, '–');
    cells[1].append(job, noJob);
    const [shards, each] = [make('span'), make('span.hint')];
    cells[3].append(shards, each);
    // The elements for the columns from "Slots" on, in the order in which `update` fills them.
    const figures = [cells[2], shards, each, ...cells.slice(4)];
    const [name, device, unused] = [make('bdi.device-name'), make('span.hint.wraps'), make('span.hint.unused-cores')];
    const menu = make('details.menu', {},
      make('summary', { 'aria-label': `Actions for ${workerId}` }, '⋯'),
      make('div', {}, ...ACTIONS.map((it) => make('button', { type: 'button', onclick: () => { menu.open = false; act(it, workerId); } }, it.name))));
    menu.addEventListener('keydown', (/** @type {KeyboardEvent} */ event) => { if (event.key === 'Escape') menu.open = false; });
    menu.addEventListener('focusout', (/** @type {FocusEvent} */ event) => {
      if (!menu.contains(/** @type {Node | null} */ (event.relatedTarget))) menu.open = false;
    });
    return {
      element: make('tr', {}, make('td', {}, name, make('span.mono', {}, workerId), device, unused), ...cells, make('td', {}, menu)),
      update: (/** @type {any} */ it) => {
        const offer = offerOf(workerId);
        put(name, offer.deviceName ?? '');
        put(unused, unusedText(offer));
        put(device, [facts(it), offerText(offer)].filter(Boolean).join(' · '));
        put(state, bannedIds.has(workerId) ? 'banned' : it.draining ? 'draining' : it.silent ? 'silent' : it.state);
        dot.classList.toggle('on', it.state === 'busy');
        dot.classList.toggle('off', !it.connected);
        job.hidden = it.currentJobId === undefined;
        noJob.hidden = !job.hidden;
        if (!job.hidden) {
          job.href = to(`jobs/${it.currentJobId}`);
          put(job, it.jobName);
        }
        [
          it.connected ? `${it.maxSlots - it.availableSlots} of ${it.maxSlots}` : '–',
          count(it.completedShards),
          it.completedJobs > 0 ? `${duration(it.avgDurationMs)} each` : '',
          offer.contribution ? duration(1000 * offer.contribution.computeSeconds) : '–',
          reputation(it),
          it.connected ? roundTrip(it) : '–',
          it.connected ? ago(it.nowMs - Date.parse(it.firstSeenAt)) : `left ${ago(it.lastSeenMs)}`,
        ].forEach((text, at) => put(figures[at], text));
        menu.hidden = !it.connected || !may('admin');
      },
    };
  };
  const fill = keyed(body, (/** @type {any} */ it) => it.workerId, row);

  /** @type {() => void} */
  let show = () => {};
  const offerOf = deviceOffers(host, (banned) => {
    bannedIds = new Set(banned.map((it) => it.workerId));
    bansSection.hidden = banned.length === 0;
    fillBans(banned);
    show();
  });
  follow(host, root, `metrics/cluster?limit=${MAX_ROWS}`, ({ now, workers, runtime }) => {
    show = () => list(now, workers, runtime.jobs);
    show();
  });

  const list = (/** @type {string} */ now, /** @type {any} */ workers, /** @type {any[]} */ jobs) => {
    const nowMs = Date.parse(now);
    const names = new Map(jobs.map((job) => [job.jobId, nameOf(job)]));
    const jobName = (/** @type {string} */ jobId) => names.get(jobId) ?? nameOf({ jobId });
    const rows = workers.workers.filter((/** @type {any} */ it) => it.connected || isAll.checked);
    fill(rows.map((/** @type {any} */ it) => ({ ...it, nowMs, jobName: it.currentJobId && jobName(it.currentJobId) })));
    const { workersConnected, slots } = workers.totals;
    put(summary, `${counted(workersConnected, 'device')}, ${counted(slots, 'slot')}`);
    table.hidden = rows.length === 0;
    none.hidden = workersConnected > 0;
  };
};
