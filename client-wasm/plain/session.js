// The client key, which the client page keeps in the same places: for the tab, or remembered for all of them. And calls
// with it.
//
// A page of this kind has `#closed` with the form `#sign-in`, and `#open` with everything else.

import { ApiError, explain, sendRequest } from '{{sibling:requests.js}}';
import { adoptKey } from '{{sibling:tab-key.js}}';

const KEY = 'cluster_client_token';

const element = (id) => document.getElementById(id);

// Storage may be blocked; then the key lasts until the page is left.
let key = (() => {
  try {
    return sessionStorage.getItem(KEY) ?? localStorage.getItem(KEY);
  } catch {
    return null;
  }
})();

const forgetKey = () => {
  key = null;
  try {
    sessionStorage.removeItem(KEY);
    localStorage.removeItem(KEY);
  } catch {}
};

/** Returns the response to a path of the API. Throws an `ApiError`, or the error of `fetch`. */
export const ask = (path) => sendRequest(key, `api/${path}`);

const show = (isOpen) => {
  element('open').hidden = !isOpen;
  element('closed').hidden = isOpen;
};

/** Asks for the key again, because it is not accepted. `hint` says what may be wrong with it. */
export const close = (hint = 'This key is not accepted.') => {
  forgetKey();
  show(false);
  element('key-error').textContent = hint;
  element('key').focus();
};

/** Calls `opened` with the key once there is one that the server accepts, and each time there is one again. */
export const whenOpen = (opened) => {
  const attempt = async () => {
    try {
      document.body.dataset.role = (await (await ask('auth/check')).json()).role ?? 'admin';
    } catch (thrown) {
      if (thrown instanceof ApiError && thrown.status === 401) return close(thrown.message);
      show(false);
      element('key-error').textContent = explain(thrown);
      return;
    }
    if (!adoptKey(key)) return;
    element('key-error').textContent = '';
    element('key').value = '';
    show(true);
    opened(key);
  };
  element('sign-in').addEventListener('submit', (event) => {
    event.preventDefault();
    key = element('key').value.trim();
    attempt();
  });
  if (key === null) show(false);
  else attempt();
};
