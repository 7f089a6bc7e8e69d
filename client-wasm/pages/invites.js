// The "Invites" view: creating, listing and revoking invites.

import { call, explain, now, watch } from '{{sibling:calls.js}}';
import { confirmed, keyed, make, put } from '{{sibling:dom.js}}';
import { inviting } from '{{sibling:invite.js}}';
import { ago, count } from '{{sibling:words.js}}';

const EVERY_MS = 5000;
const MAX_ROWS = 50;

/** @param {number} ms */
const left = (ms) => {
  const minutes = Math.ceil(ms / 60000);
  return minutes < 120 ? `${minutes} min left` : `${Math.round(minutes / 60)} h left`;
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const wrong = make('p.error', { role: 'alert' });
  const body = make('tbody');
  const heads = ['Invite', 'State', 'Devices', 'Created', ''];
  const table = make('table.list', { id: 'invites' },
    make('thead', {}, make('tr', {}, ...heads.map((name) => make('th', { scope: 'col' }, name || make('span.visually-hidden', {}, 'Withdraw'))))), body);
  const section = make('section', { 'aria-labelledby': 'invites-title', hidden: true },
    make('h2', { id: 'invites-title' }, 'Earlier invites'), wrong,
    make('div.scroll', { tabIndex: 0, role: 'region', 'aria-label': 'Invites' }, table));
  root.append(
    make('section', { 'aria-labelledby': 'invites-heading' },
      make('h2', { id: 'invites-heading', tabIndex: -1 }, 'Add devices'), inviting(host, false, () => look())),
    section,
  );

  const revoke = async (/** @type {any} */ { jti, label }) => {
    const says = 'Devices that joined with it are disconnected, and its links stop working.';
    if (!(await confirmed(`Withdraw the invite${label ? ` for ${label}` : ''}?`, says, 'Withdraw'))) return;
    put(wrong, '');
    try {
      await call(host, `invites/${encodeURIComponent(jti)}`, 'DELETE');
    } catch (thrown) {
      put(wrong, explain(thrown));
    }
    look();
  };

  const row = (/** @type {any} */ first) => {
    const cells = heads.slice(0, -1).map((name, at) => make('td', at > 0 ? { 'data-label': name } : {}));
    const button = make('button', { type: 'button', onclick: () => revoke(first) }, 'Withdraw');
    return {
      element: make('tr', {}, ...cells, make('td', {}, button)),
      update: (/** @type {any} */ invite) => {
        const isOpen = invite.state === 'open';
        [
          [invite.label, invite.group && `group ${invite.group}`].filter(Boolean).join(' · ') || 'No label',
          isOpen ? left(Date.parse(invite.expiresAt) - now()) : invite.state,
          invite.maxUses === null || invite.maxUses === undefined ? count(invite.uses) : `${count(invite.uses)} of ${count(invite.maxUses)}`,
          ago(now() - Date.parse(invite.issuedAt)),
        ].forEach((text, at) => put(cells[at], text));
        // Devices stay in a group after its invite has expired.
        button.hidden = invite.state === 'revoked' || (invite.state === 'expired' && !invite.group);
      },
    };
  };
  const fill = keyed(body, (/** @type {any} */ it) => it.jti, row);

  const look = watch(host, root, async () => {
    const { invites } = await call(host, 'invites');
    section.hidden = invites.length === 0;
    fill(invites.filter((/** @type {any} */ it, /** @type {number} */ at) => at < MAX_ROWS || (it.group && it.uses > 0 && !it.revoked)));
    return EVERY_MS;
  });
};
