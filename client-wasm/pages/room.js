// The "Show to a room" view: an invite's QR code and phrase in large type, and a live list of the devices that join.

import { call, follow, watch } from '{{sibling:calls.js}}';
import { keyed, make, put, to } from '{{sibling:dom.js}}';
import { grants, latest, onlyHere, timeLeft, watchInvites, whyClosed } from '{{sibling:invite.js}}';
import { counted, duration } from '{{sibling:words.js}}';

const MAX_SHOWN = 60;
const POLL_MS = 3000;

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const invite = latest();
  if (!invite) return location.replace(to('invites'));
  const number = make('p.joined', { id: 'joined-count', role: 'status' });
  const together = make('p', { id: 'together' });
  const list = make('ul', { id: 'joined', 'aria-label': 'Connected devices' });
  const left = make('p.hint');
  const whole = make('button', { type: 'button', id: 'whole-screen', onclick: () => root.requestFullscreen?.() }, 'Full screen');
  whole.hidden = !root.requestFullscreen;
  const address = invite.typedAt.replace(/^https?:\/\//, '');
  const code = make('div.code', {}, invite.qr && make('img', { src: invite.qr, alt: `QR code of ${invite.handy}`, id: 'room-qr' }));
  const steps = make('div', {},
    invite.isOnlyHere && onlyHere(),
    invite.group && grants(invite.group),
    make('p', {}, 'Scan the code, or open'),
    make('p.address', { id: 'room-address' }, address),
    invite.words && make('p', {}, 'and type'),
    invite.words && make('p.phrase', { id: 'room-words' }, ...invite.words.split(' ').map((word) => make('span', {}, word))));
  root.append(
    code,
    make('div.way', {},
      make('h2', { tabIndex: -1, id: 'room-title' }, 'Lend your device'),
      steps,
      number, together, list, left,
      make('div.actions', {}, whole, make('a.button', { href: to('invites'), id: 'leave-room' }, 'Back'))),
  );

  /**
   * The workers that were connected when the view opened. They are listed after the new ones.
   * @type {Set<string> | undefined}
   */
  let before;
  /** @type {string[]} */
  let ids = [];
  /**
   * The totals of each device that this view has seen, so that the sum stays when one leaves.
   * @type {Map<string | undefined, { shards: number, computeSeconds: number }>}
   */
  const totals = new Map();
  const fill = keyed(list, (/** @type {string} */ it) => it, (id) => {
    const element = make('li', { dir: 'auto' });
    return { element, update: () => put(element, offerOf(id).deviceName ?? id) };
  });
  const show = () => {
    fill(ids.slice(0, MAX_SHOWN));
    for (const { deviceId, contribution } of ids.map(offerOf)) if (contribution) totals.set(deviceId, contribution);
    const sum = (/** @type {'shards' | 'computeSeconds'} */ field) => [...totals.values()].reduce((all, it) => all + it[field], 0);
    put(together, sum('shards') === 0 ? '' : `Together: ${duration(1000 * sum('computeSeconds'))} of computing, ${counted(sum('shards'), 'piece')} done`);
  };
  /**
   * The rows of `/api/workers`.
   * @type {Map<string, { deviceId?: string, deviceName?: string, contribution?: { shards: number, computeSeconds: number } }>}
   */
  let offers = new Map();
  const offerOf = (/** @type {string} */ id) => offers.get(id) ?? {};
  // The rest of the page says when the server is unreachable.
  watch(host, make('div'), async () => {
    const { workers } = await call(host, 'workers');
    offers = new Map(workers.map((/** @type {{ workerId: string }} */ it) => [it.workerId, it]));
    show();
    return POLL_MS;
  });
  follow(host, root, 'metrics/cluster?limit=500', ({ workers }) => {
    /** @type {any[]} */
    const rows = workers.workers;
    const names = rows.filter((it) => it.connected && it.group === invite.group).map((it) => it.workerId);
    before ??= new Set(names);
    const isNew = (/** @type {string} */ name) => !before?.has(name);
    ids = [...names.filter(isNew), ...names.filter((name) => !isNew(name))];
    show();
  });
  watchInvites(host, make('div'), (_, own) => {
    put(number, own?.uses ? `${counted(own.uses, 'device')} joined with this invite` : 'Nobody has joined with this invite yet');
    code.hidden = steps.hidden = whyClosed() !== undefined;
    put(left, whyClosed() ?? `Invite: ${timeLeft(invite.endsAt - Date.now())}`);
  });
};
