// The creation and display of an invite: its QR code, links and phrase.

import { ask, call, explain, watch } from '{{sibling:calls.js}}';
import { copy } from '{{sibling:copying.js}}';
import { confirmed, make, put, to } from '{{sibling:dom.js}}';
import { counted } from '{{sibling:words.js}}';

/** @typedef {import('{{sibling:parts.js}}').Host} Host */

/** The `sessionStorage` key under which the latest invite survives a reload. */
const KEPT = 'cluster_client_invite';
/** The highest `maxUses` that the server accepts. */
const MAX_USES = 10000;
const EVERY_MS = 3000;
const DAY_SEC = 86400;

/** The reasons why an invite admits nobody, by its state. @type {Record<string, string>} */
const CLOSED = {
  revoked: 'This invite was revoked.',
  replaced: 'A newer invite has replaced this one.',
  expired: 'This invite has expired.',
  'used up': 'This invite has reached its device limit.',
};

/**
 * The invite made last.
 * @typedef {{ label: string, endsAt: number, created: any, state?: string }} Made `endsAt` counts from receipt, as this
 * device's clock may be wrong
 */

/** @type {Made | null} */
let made = null;

/** Loads the latest invite. Signing out clears the storage. If storage is blocked, the invite lasts until a reload. */
const recall = () => {
  try {
    made = JSON.parse(sessionStorage.getItem(KEPT) ?? 'null');
  } catch {}
  return made;
};

/**
 * Creates an invite and remembers it. Resolves with false if `onlyIfNone` was set and one is already active.
 * @param {Host} host
 * @param {{ workerLabel?: string, group?: string, ttlSec?: number, validDays?: number, maxUses?: number, onlyIfNone?: boolean }} options
 */
const create = async (host, options) => {
  const created = await call(host, 'invites/worker', 'POST', options);
  if (created === null) return false;
  made = { label: options.workerLabel ?? '', endsAt: Date.now() + created.ttlSec * 1000, created };
  announce();
  return true;
};

const announce = () => {
  try {
    sessionStorage.setItem(KEPT, JSON.stringify(made));
  } catch {}
  dispatchEvent(new Event('invited'));
};

/**
 * Polls the list of invites, and keeps the state of the latest one current.
 * @param {Host} host
 * @param {HTMLElement} root
 * @param {(list: any, own: any) => void} show gets the response, and the latest invite's row
 */
export const watchInvites = (host, root, show) => watch(host, root, async () => {
  const list = await call(host, 'invites');
  const claims = made?.created.inviteToken.split('.')[1].replaceAll('-', '+').replaceAll('_', '/');
  const jti = claims && JSON.parse(atob(claims)).jti;
  const own = list.invites.find((/** @type {any} */ it) => it.jti === jti);
  if (made && own && own.state !== (made.state ?? 'open')) {
    made.state = own.state;
    announce();
  }
  show(list, own);
  return EVERY_MS;
});

/** Says why the latest invite admits nobody; undefined while it is open. */
export const whyClosed = () => CLOSED[made?.state ?? 'open'];

/**
 * Opens the volunteer's page in a new tab. A new invite may end the one that others were sent, so this reuses the last
 * one while it is valid, and asks before it replaces one that was created elsewhere.
 * @param {Host} host
 */
export const joinHere = async (host) => {
  // A group's invite is not reused, since it would put this browser into the group.
  const token = recall()?.created.group ? undefined : made?.created.inviteToken;
  const entry = token && await (await ask(host, 'worker/entry', {}, { 'x-worker-token': token })).json();
  if (entry?.refusal !== null && !(await create(host, { onlyIfNone: true }))) {
    const detail = 'An invite that was created elsewhere is active. By default, a new one replaces it. '
      + 'Connected devices stay connected.';
    if (!(await confirmed('Replace the active invite?', detail, 'Replace and join'))) return;
    await create(host, {});
  }
  // Without `noopener` the new tab would get a copy of this tab's storage, which holds the API key.
  open(`worker?invite=${made?.created.inviteToken}`, '_blank', 'noopener');
};

/**
 * Formats a duration in the largest unit that is exact: `1 hour`, `90 minutes`.
 * @param {number} seconds
 */
const lifetime = (seconds) => {
  const [size, unit] = /** @type {const} */ ([[86400, 'day'], [3600, 'hour'], [60, 'minute']]).find(([size]) => seconds % size === 0) ?? [1, 'second'];
  return counted(seconds / size, unit);
};

/**
 * The links to an invite for the devices of one network.
 * @typedef {object} Links
 * @property {string} host the server's host name and port
 * @property {string} handy the best link to send: the phrase link, if there is one
 * @property {string | null} short the shortest link
 * @property {string} full the link that contains the token itself
 * @property {string} typedAt the page on which the phrase is typed
 * @property {string | null} words
 * @property {string | null} qr the QR code, as a data URL
 * @property {boolean} isOnlyHere whether the links are on loopback, and so work only on this computer
 * @property {number} endsAt
 * @property {string} [group]
 */

/**
 * Returns the links for each network of the server's machine, the likeliest first.
 * @param {Made} made
 * @returns {Links[]}
 */
const linksOf = ({ created, endsAt }) => {
  const networks = [created.network, ...(created.otherNetworks ?? [])].filter(Boolean);
  return (networks.length > 0 ? networks : [created]).map((links) => {
    const { host, hostname } = new URL(links.inviteUrl);
    return {
      host,
      handy: links.phraseInviteUrl ?? links.shortInviteUrl ?? links.inviteUrl,
      short: links.shortInviteUrl,
      full: links.inviteUrl,
      typedAt: links.inviteUrl.split('?')[0],
      words: created.phraseCode,
      qr: links.inviteQrDataUrl,
      isOnlyHere: /^(\[::1\]|127\.[\d.]+|(.*\.)?localhost)$/.test(hostname),
      endsAt,
      group: created.group,
    };
  });
};

/** Returns the links of the latest invite, or `null`. */
export const latest = () => {
  const invite = recall();
  return invite && linksOf(invite)[0];
};

/**
 * Creates a read-only text field with a button that copies it.
 * @param {string} id
 * @param {string} label
 * @param {string} text
 */
const copied = (id, label, text) => {
  const field = make('textarea', { id, readOnly: true, rows: 1, spellcheck: false, onfocus: () => field.select() }, text);
  const said = make('span', { 'aria-live': 'polite' }, 'Copy');
  const take = async () => {
    const isDone = await copy(text);
    // Selects the text, so that the user can press Ctrl+C.
    if (!isDone) field.focus();
    put(said, isDone ? 'Copied' : 'Press Ctrl+C');
  };
  const button = make('button', { type: 'button', id: `copy-${id}`, onclick: take, onblur: () => put(said, 'Copy') },
    said, make('span.visually-hidden', {}, ` ${label}`));
  return make('div', {}, make('label', { htmlFor: id }, label), make('div.copy', {}, field, button));
};

/** @param {string} group */
export const grants = (group) =>
  make('p', { id: 'invite-grants' }, 'Whoever opens this joins the group ', make('b', {}, group), ' and gets its private jobs.');

export const onlyHere = () => make('p.error', { id: 'only-here' },
  'Only this computer can open this link: the server listens on localhost only, or its network address ' +
  'is not known. Start it with HOST=0.0.0.0, or open this page at an address that the other devices can use.');

/** @param {Links} links */
const waysOf = ({ handy, short, full, typedAt, words, qr, isOnlyHere }) => [
  isOnlyHere && onlyHere(),
  make('div.ways', {},
    qr && make('div', {},
      make('img.qr', { id: 'invite-qr', src: qr, alt: 'QR code of the link', width: 320, height: 320 }),
      make('p', {}, make('a.button', { id: 'download-qr', href: qr, download: 'invite.png' }, 'Download QR code'))),
    make('div', {},
      copied('invite-link', 'Link', handy),
      words && copied('invite-words', 'Words to say aloud', words),
      words && make('p.hint', { id: 'typed-at' }, 'Volunteers type these words at ', make('b', {}, typedAt)),
      short && copied('invite-short', 'Short link to type', short),
      handy !== full && copied('invite-full', 'Full link', full))),
].filter(Boolean);

/** @param {Made} invite */
const card = (invite) => {
  if (whyClosed()) return make('p.hint', { id: 'invite-closed', role: 'status' }, `${whyClosed()} Create a new one to add devices.`);
  const all = linksOf(invite);
  const ways = make('div', {}, ...waysOf(all[0]));
  const choice = make('select', { id: 'invite-host', onchange: () => ways.replaceChildren(...waysOf(all[choice.selectedIndex])) },
    ...all.map(({ host }) => make('option', {}, host)));
  const { group } = invite.created;
  const title = invite.label ? `Invite for ${invite.label}` : 'Open this on another device';
  return make('div.card', { id: 'invite', role: 'group', 'aria-labelledby': 'invite-title' },
    make('div.heading', {}, make('h3', { id: 'invite-title' }, title), make('a.button', { id: 'show-room', href: to('room') }, 'Show to a room')),
    make('p.hint', { id: 'invite-left', role: 'timer' }),
    group && grants(group),
    all.length > 1 && make('label', { htmlFor: 'invite-host' }, 'Address of this computer (try another if a device cannot open the link)'),
    all.length > 1 && choice,
    ways,
    make('p.hint', {}, `By default, the next ${invite.created.ttlSec > DAY_SEC ? 'long-lived ' : ''}invite ${group ? 'to this group' : 'without a group'} replaces this one.`));
};

/**
 * Formats a countdown: `59:32`, `1:02:03`, `30 days`.
 * @param {number} ms
 */
const clock = (ms) => {
  const seconds = Math.ceil(ms / 1000);
  if (seconds > 2 * DAY_SEC) return counted(Math.round(seconds / DAY_SEC), 'day');
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  const two = (/** @type {number} */ it) => String(it).padStart(2, '0');
  return hours > 0 ? `${hours}:${two(minutes)}:${two(seconds % 60)}` : `${minutes}:${two(seconds % 60)}`;
};

/**
 * Creates the invite form, with the latest invite below it. With `isAtOnce`, an invite is created automatically, unless
 * one is active: a new one might replace the one that others were sent.
 * @param {Host} host
 * @param {boolean} isAtOnce
 * @param {(invites: any[]) => void} [onList] gets all invites after each poll
 * @returns {{ element: HTMLElement, refresh: () => void }}
 */
export const inviting = (host, isAtOnce, onList) => {
  const label = make('input', { id: 'invite-label', maxLength: 64, autocomplete: 'off' });
  const group = make('input', { id: 'invite-group', maxLength: 64, autocomplete: 'off', autocapitalize: 'none', spellcheck: false });
  group.value = new URLSearchParams(location.hash.split('?')[1]).get('group') ?? '';
  const times = [900, 3600, 28800, ...[1, 7, 30, 90, 365].map((days) => days * DAY_SEC)].map((value) => make('option', { value }, lifetime(value)));
  const ttl = make('select', { id: 'invite-ttl' }, make('option', { value: '' }, 'Server default'), ...times);
  const uses = make('input', { id: 'invite-uses', type: 'number', min: 1, max: MAX_USES, placeholder: 'any number', autocomplete: 'off' });
  const wrong = make('p.error.answer', { id: 'invite-error', role: 'alert' });
  const button = make('button.primary', { id: 'make-invite' }, 'Create invite');
  const place = make('div');
  const form = make('form', { onsubmit: (/** @type {Event} */ event) => { event.preventDefault(); invite(); } },
    make('div.row', {},
      make('div', {}, make('label', { htmlFor: 'invite-label' }, 'Label (optional)'), label),
      make('div', {}, make('label', { htmlFor: 'invite-group' }, 'Group (optional)'), group),
      make('div', {}, make('label', { htmlFor: 'invite-ttl' }, 'Valid for'), ttl),
      make('div', {}, make('label', { htmlFor: 'invite-uses' }, 'Device limit (optional)'), uses),
      make('div', {}, button)),
    wrong);

  const tell = () => {
    const left = place.querySelector('#invite-left');
    if (!made || !left) return;
    const ms = made.endsAt - Date.now();
    const { maxUses } = made.created;
    const whom = maxUses ? `at most ${counted(maxUses, 'device')}` : 'devices';
    put(left, ms <= 0 ? 'This invite has expired. Create a new one.' : `Lets ${whom} in for another ${clock(ms)}.`);
  };
  const show = () => {
    place.replaceChildren(...(made ? [card(made)] : []));
    // An automatically created invite needs no form.
    form.hidden = isAtOnce && made !== null && !whyClosed();
    tell();
  };
  const invite = async (onlyIfNone = false) => {
    if (button.ariaDisabled === 'true') return;
    button.ariaDisabled = 'true';
    put(wrong, '');
    try {
      const workerLabel = label.value.trim() || undefined;
      const seconds = Number(ttl.value);
      const validity = seconds > DAY_SEC ? { validDays: seconds / DAY_SEC } : { ttlSec: seconds || undefined };
      const options = {
        workerLabel, group: group.value.trim() || undefined, ...validity, maxUses: Number(uses.value) || undefined, onlyIfNone,
      };
      if (await create(host, options)) refresh();
    } catch (thrown) {
      // An automatic attempt fails silently.
      if (!onlyIfNone) put(wrong, explain(thrown));
    }
    button.ariaDisabled = 'false';
  };
  const element = make('div', {}, form, place);
  const refresh = watchInvites(host, element, ({ invites, defaultTtlSec }) => {
    put(ttl.options[0], `${lifetime(defaultTtlSec)} (default)`);
    onList?.(invites);
  });
  addEventListener('invited', show, { signal: host.signal });
  recall();
  const timer = setInterval(tell, 1000);
  host.signal.addEventListener('abort', () => clearInterval(timer), { once: true });
  show();
  if (isAtOnce && made === null) invite(true);
  return { element, refresh };
};

/**
 * Formats an invite's remaining time: `55 min left`, `30 days left`.
 * @param {number} ms
 */
export const timeLeft = (ms) => {
  const minutes = Math.max(0, Math.ceil(ms / 60000));
  if (minutes < 120) return `${minutes} min left`;
  return minutes < 2880 ? `${Math.round(minutes / 60)} h left` : `${Math.round(minutes / 1440)} days left`;
};
