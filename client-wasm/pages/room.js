// The "Show to a room" view: an invite's QR code and phrase in large type, and a live list of the devices that join.

import { follow } from '{{sibling:calls.js}}';
import { keyed, make, put, to } from '{{sibling:dom.js}}';
import { latest, openFor } from '{{sibling:invite.js}}';
import { counted } from '{{sibling:words.js}}';

const MAX_SHOWN = 60;

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const invite = latest();
  if (!invite) return location.replace(to('invites'));
  const number = make('p.joined', { id: 'joined-count', role: 'status' });
  const list = make('ul', { id: 'joined' });
  const left = make('p.hint');
  const whole = make('button', { type: 'button', id: 'whole-screen', onclick: () => root.requestFullscreen?.() }, 'Full screen');
  whole.hidden = !root.requestFullscreen;
  const address = invite.typedAt.replace(/^https?:\/\//, '');
  root.append(
    make('div.code', {}, invite.qr && make('img', { src: invite.qr, alt: `QR code of ${invite.handy}`, id: 'room-qr' })),
    make('div.way', {},
      make('h2', { tabIndex: -1, id: 'room-title' }, 'Lend your device'),
      make('p', {}, 'Scan the code, or open'),
      make('p.address', { id: 'room-address' }, address),
      invite.words && make('p', {}, 'and type'),
      invite.words && make('p.phrase', { id: 'room-words' }, ...invite.words.split(' ').map((word) => make('span', {}, word))),
      number, list, left,
      make('div.actions', {}, whole, make('a.button', { href: to('invites'), id: 'leave-room' }, 'Back'))),
  );

  /**
   * The workers that were connected when the view opened. They are listed after the new ones.
   * @type {Set<string> | undefined}
   */
  let before;
  const fill = keyed(list, (/** @type {string} */ it) => it, (name) => ({ element: make('li', {}, name), update: () => {} }));
  follow(host, root, 'metrics/cluster?limit=500', ({ workers }) => {
    /** @type {any[]} */
    const rows = workers.workers;
    const names = rows.filter((it) => it.connected).map((it) => it.workerId);
    before ??= new Set(names);
    const isNew = (/** @type {string} */ name) => !before?.has(name);
    fill([...names.filter(isNew), ...names.filter((name) => !isNew(name))].slice(0, MAX_SHOWN));
    const joined = workers.totals.workersConnected;
    put(number, joined === 0 ? 'Nobody has joined yet' : `${counted(joined, 'device')} joined`);
    put(left, openFor(invite.endsAt));
  });
};
