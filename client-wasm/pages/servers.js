// The list of nodes, if several servers can share the database.

import { call, now } from '{{sibling:calls.js}}';
import { keyed, make, put } from '{{sibling:dom.js}}';
import { ago, count } from '{{sibling:words.js}}';

const POLL_MS = 2000;
/** A node that is silent for longer has missed a heartbeat. */
const SILENT_MS = 2000;

const { compare } = new Intl.Collator('en', { numeric: true });

/** @param {any} node */
const stateOf = ({ silentMs, draining }) => (silentMs > SILENT_MS ? 'silent' : draining ? 'draining' : 'active');

/**
 * Orders nodes by name, which survives a restart, and numerically: `node-2` is before `node-10`.
 * @param {any} a
 * @param {any} b
 */
const inOrder = (a, b) => compare(a.name, b.name) || compare(a.url, b.url) || compare(a.id, b.id);

/**
 * Creates the section, which is hidden while there are no nodes.
 * @param {import('{{sibling:parts.js}}').Host} host
 */
export const servers = (host) => {
  const heads = ['Server', 'State', 'Devices', 'Slots', 'Version', 'Started'];
  const body = make('tbody');
  const section = make('section', { id: 'servers', 'aria-labelledby': 'servers-title', hidden: true },
    make('div.heading', {}, make('h2', { id: 'servers-title' }, 'Servers')),
    make('div.scroll', { tabIndex: 0, role: 'region', 'aria-label': 'Servers that share the jobs' },
      make('table.list', {}, make('thead', {}, make('tr', {}, ...heads.map((name) => make('th', { scope: 'col' }, name)))), body)));
  const fill = keyed(body, (/** @type {any} */ it) => it.id, (/** @type {any} */ { name }) => {
    const cells = heads.slice(1).map((head) => make('td', { 'data-label': head }));
    const [address, dot, state] = [make('span.hint'), make('span.dot', { 'aria-hidden': 'true' }), make('span')];
    cells[0].append(dot, state);
    return {
      element: make('tr', {}, make('td', {}, make('span.mono', {}, name), address), ...cells),
      update: (/** @type {any} */ it) => {
        put(address, it.url);
        put(state, stateOf(it));
        dot.classList.toggle('on', stateOf(it) === 'active');
        dot.classList.toggle('off', stateOf(it) === 'silent');
        [count(it.workers), count(it.slots), it.version, ago(now() - Date.parse(it.startedAt))].forEach((text, at) => put(cells[at + 1], text));
      },
    };
  });
  const look = async () => {
    // A failure only hides the section. The list of devices shows the reason.
    const response = await call(host, 'nodes').catch(() => null);
    section.hidden = !response?.nodes.length;
    // The responding node comes first, and depends on the load balancer, so the list is sorted.
    fill((response?.nodes ?? []).sort(inOrder));
    const isAlone = response?.nodes.length === 0;
    if (!isAlone && !host.signal.aborted) setTimeout(look, POLL_MS);
  };
  look();
  return section;
};
