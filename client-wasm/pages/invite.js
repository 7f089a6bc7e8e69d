// The creation and display of an invite: its QR code, links and phrase.

import { ask, call, explain } from '{{sibling:calls.js}}';
import { copy } from '{{sibling:copying.js}}';
import { confirmed, make, put, to } from '{{sibling:dom.js}}';
import { counted } from '{{sibling:words.js}}';

/** @typedef {import('{{sibling:parts.js}}').Host} Host */

/** The `sessionStorage` key under which the latest invite survives a reload. */
const KEPT = 'cluster_client_invite';
/** The highest `maxUses` that the server accepts. */
const MAX_USES = 10000;

/**
 * The invite made last.
 * @typedef {{ label: string, endsAt: number, created: any }} Made `endsAt` counts from receipt, as this device's clock
 * may be wrong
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
 * @param {{ workerLabel?: string, group?: string, ttlSec?: number, maxUses?: number, onlyIfNone?: boolean }} options
 */
const create = async (host, options) => {
  const created = await call(host, 'invites/worker', 'POST', options);
  if (created === null) return false;
  made = { label: options.workerLabel ?? '', endsAt: Date.now() + created.ttlSec * 1000, created };
  try {
    sessionStorage.setItem(KEPT, JSON.stringify(made));
  } catch {}
  dispatchEvent(new Event('invited'));
  return true;
};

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

const onlyHere = () => make('p.error', { id: 'only-here' },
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
      words && make('p.hint', { id: 'typed-at' }, 'Typed at ', make('b', {}, typedAt)),
      short && copied('invite-short', 'Short link to type', short),
      handy !== full && copied('invite-full', 'Full link', full))),
].filter(Boolean);

/** @param {Made} invite */
const card = (invite) => {
  const all = linksOf(invite);
  const ways = make('div', {}, ...waysOf(all[0]));
  const choice = make('select', { id: 'invite-host', onchange: () => ways.replaceChildren(...waysOf(all[choice.selectedIndex])) },
    ...all.map(({ host }) => make('option', {}, host)));
  const { group } = invite.created;
  const title = invite.label ? `Invite for ${invite.label}` : 'Open this on another device';
  return make('div.card', { id: 'invite', role: 'group', 'aria-labelledby': 'invite-title' },
    make('div.heading', {}, make('h3', { id: 'invite-title' }, title), make('a.button', { id: 'show-room', href: to('room') }, 'Show to a room')),
    make('p.hint', { id: 'invite-left', role: 'timer' }),
    group && make('p', { id: 'invite-grants' }, 'Whoever opens this joins the group ', make('b', {}, group), ' and gets its private jobs.'),
    all.length > 1 && make('label', { htmlFor: 'invite-host' }, 'Address of this computer (try another if a device cannot open the link)'),
    all.length > 1 && choice,
    ways,
    make('p.hint', {}, `By default, the next invite ${group ? 'to this group' : 'without a group'} replaces this one.`));
};

/**
 * Formats a countdown: `59:32`, `1:02:03`.
 * @param {number} ms
 */
const clock = (ms) => {
  const seconds = Math.ceil(ms / 1000);
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60];
  const two = (/** @type {number} */ it) => String(it).padStart(2, '0');
  return hours > 0 ? `${hours}:${two(minutes)}:${two(seconds % 60)}` : `${minutes}:${two(seconds % 60)}`;
};

/**
 * Creates the invite form, with the latest invite below it. With `isAtOnce`, an invite is created automatically, unless
 * one is active: a new one might replace the one that others were sent.
 * @param {Host} host
 * @param {boolean} isAtOnce
 * @param {() => void} [onMade] called when one was made
 * @returns {HTMLElement}
 */
export const inviting = (host, isAtOnce, onMade) => {
  const label = make('input', { id: 'invite-label', maxLength: 64, autocomplete: 'off' });
  const group = make('input', { id: 'invite-group', maxLength: 64, autocomplete: 'off', autocapitalize: 'none', spellcheck: false });
  const times = [900, 3600, 28800, 86400].map((value) => make('option', { value }, lifetime(value)));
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
    form.hidden = isAtOnce && made !== null;
    tell();
  };
  const invite = async (onlyIfNone = false) => {
    if (button.ariaDisabled === 'true') return;
    button.ariaDisabled = 'true';
    put(wrong, '');
    try {
      const workerLabel = label.value.trim() || undefined;
      const options = {
        workerLabel, group: group.value.trim() || undefined, ttlSec: Number(ttl.value) || undefined, maxUses: Number(uses.value) || undefined, onlyIfNone,
      };
      if (await create(host, options)) onMade?.();
    } catch (thrown) {
      // An automatic attempt fails silently. A key that may not invite gets the error when the user tries.
      if (!onlyIfNone) put(wrong, explain(thrown));
    }
    button.ariaDisabled = 'false';
  };
  // A key that may not list invites may not create one either, and is told so when it tries.
  call(host, 'invites').then(({ defaultTtlSec }) => put(ttl.options[0], `${lifetime(defaultTtlSec)} (default)`), () => {});
  addEventListener('invited', show, { signal: host.signal });
  recall();
  const timer = setInterval(tell, 1000);
  host.signal.addEventListener('abort', () => clearInterval(timer), { once: true });
  show();
  if (isAtOnce && made === null) invite(true);
  return make('div', {}, form, place);
};

/**
 * Describes how long an invite remains valid.
 * @param {number} endsAt
 */
export const openFor = (endsAt) => {
  const minutes = Math.ceil((endsAt - Date.now()) / 60000);
  return minutes > 0 ? `Open for another ${counted(minutes, 'minute')}` : 'This invite has expired. Create a new one.';
};
