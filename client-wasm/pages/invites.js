// The "Invites" view: creating, listing and revoking invites.

import { call, explain, now } from '{{sibling:calls.js}}';
import { confirmed, keyed, make, put } from '{{sibling:dom.js}}';
import { inviting, timeLeft } from '{{sibling:invite.js}}';
import { ago, count } from '{{sibling:words.js}}';

const MAX_ROWS = 50;

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const wrong = make('p.error', { role: 'alert' });
  const body = make('tbody');
  const heads = ['Invite', 'State', 'Devices', 'Created', ''];
  const table = make('table.list', { id: 'invites' },
    make('thead', {}, make('tr', {}, ...heads.map((name) => make('th', { scope: 'col' }, name || make('span.visually-hidden', {}, 'Revoke'))))), body);
  const section = make('section', { 'aria-labelledby': 'invites-title', hidden: true },
    make('h2', { id: 'invites-title' }, 'All invites'), wrong,
    make('div.scroll', { tabIndex: 0, role: 'region', 'aria-label': 'Invites' }, table));
  const form = inviting(host, false, (invites) => {
    section.hidden = invites.length === 0;
    fill(invites.filter((it, at) => at < MAX_ROWS || it.state === 'open' || (it.uses > 0 && !it.revoked)));
  });
  root.append(
    make('section', { 'aria-labelledby': 'invites-heading' },
      make('h2', { id: 'invites-heading', tabIndex: -1 }, 'Add devices'), form.element),
    section,
  );

  const revoke = async (/** @type {any} */ { jti, label }) => {
    const says = 'Devices that joined with it are disconnected, and its links stop working.';
    if (!(await confirmed(`Revoke the invite${label ? ` for ${label}` : ''}?`, says, 'Revoke'))) return;
    put(wrong, '');
    try {
      await call(host, `invites/${encodeURIComponent(jti)}`, 'DELETE');
    } catch (thrown) {
      put(wrong, explain(thrown));
    }
    form.refresh();
  };

  const row = (/** @type {any} */ first) => {
    const cells = heads.slice(0, -1).map((name, at) => make('td', at > 0 ? { 'data-label': name } : {}));
    const button = make('button', { type: 'button', onclick: () => revoke(first) }, 'Revoke');
    return {
      element: make('tr', {}, ...cells, make('td', {}, button)),
      update: (/** @type {any} */ invite) => {
        const isOpen = invite.state === 'open';
        [
          [invite.label, invite.group && `group ${invite.group}`].filter(Boolean).join(' · ') || 'No label',
          isOpen ? timeLeft(Date.parse(invite.expiresAt) - now()) : invite.state,
          invite.maxUses === null || invite.maxUses === undefined ? count(invite.uses) : `${count(invite.uses)} of ${count(invite.maxUses)}`,
          ago(now() - Date.parse(invite.issuedAt)),
        ].forEach((text, at) => put(cells[at], text));
        // Devices can come back, and stay in their group, after their invite has expired.
        button.hidden = invite.revoked;
      },
    };
  };
  const fill = keyed(body, (/** @type {any} */ it) => it.jti, row);
};
