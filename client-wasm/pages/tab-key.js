// @ts-check
// Ties a tab's data to one API key, on the dashboard and on the pages beside it.
//
// When the key changes, the tab's storage is cleared and the page is loaded again. That also ends the requests, dialogs
// and caches of the earlier key, wherever they are.

/** `src/storage.rs` has the same names. */
const [PREFIX, KEY] = ['cluster_client_', 'cluster_client_token'];
/** Each sign-out gives this a new value in the device's storage. A tab keeps the value from the time of its sign-in. */
const SIGN_OUT = 'cluster_client_signed_out';

/**
 * The key whose data this page has in memory.
 * @type {string | null}
 */
let shownKey = null;

/** Returns whether there was any data. */
const clearTab = () => {
  const names = Object.keys(sessionStorage).filter((name) => name.startsWith(PREFIX));
  for (const name of names) sessionStorage.removeItem(name);
  return names.length > 0;
};

/**
 * Makes a key that the server has accepted the tab's own. Returns false if the page is reloading for that.
 * @param {string} key
 */
export const adoptKey = (key) => {
  let isStale = shownKey !== null && shownKey !== key;
  try {
    if ((shownKey ?? sessionStorage.getItem(KEY)) !== key && clearTab()) isStale = true;
    sessionStorage.setItem(KEY, key);
    sessionStorage.setItem(SIGN_OUT, localStorage.getItem(SIGN_OUT) ?? '');
  } catch { /* Storage is blocked, so the key lasts until the page is left or reloaded. */ }
  if (isStale) location.reload();
  else shownKey = key;
  return !isStale;
};

/** Clears the tab if any tab has signed out since this one signed in. */
const followSignOut = () => {
  try {
    const latest = localStorage.getItem(SIGN_OUT);
    if (latest !== null && latest !== sessionStorage.getItem(SIGN_OUT)) clearTab();
  } catch { /* Storage is blocked, so the tab has stored nothing. */ }
};

// A tab that was discarded, or was on another site, has missed the event.
followSignOut();
addEventListener('storage', ({ key }) => {
  if (key !== SIGN_OUT) return;
  followSignOut();
  location.reload();
});
// "Back" may restore a page with its memory, after another page has changed the key.
addEventListener('pageshow', ({ persisted }) => {
  if (!persisted || shownKey === null) return;
  followSignOut();
  if (sessionStorage.getItem(KEY) !== shownKey) location.reload();
});
