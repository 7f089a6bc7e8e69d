// The client key, which the client page keeps in the same places: for the tab, or remembered for all of them. And calls
// with it.
//
// A page of this kind has `#closed` with the form `#sign-in`, and `#open` with everything else.

const KEY = 'cluster_client_token';

const element = (id) => document.getElementById(id);

/** A refusal of the server, with its text. */
export class Refusal extends Error {
  constructor(status, text, hint) {
    super(text);
    this.status = status;
    this.hint = hint;
  }
}

// Storage may be blocked; then the key lasts until the page is left.
let key = (() => {
  try {
    return sessionStorage.getItem(KEY) ?? localStorage.getItem(KEY);
  } catch {
    return null;
  }
})();

const keep = (value) => {
  key = value;
  try {
    if (value !== null) return sessionStorage.setItem(KEY, value);
    sessionStorage.removeItem(KEY);
    localStorage.removeItem(KEY);
  } catch {}
};

/** The answer to a path of the API. Throws a `Refusal`, or what `fetch` throws. */
export const ask = async (path) => {
  const answer = await fetch(`api/${path}`, {
    headers: { 'x-client-token': key },
    cache: 'no-store',
  });
  if (answer.ok) return answer;
  const { error, hint } = await answer.json().catch(() => ({}));
  throw new Refusal(answer.status, error ?? `The server responded with status ${answer.status}.`, hint);
};

/** Its JSON. */
export const get = async (path) => (await ask(path)).json();

/** What to tell a person of something that was thrown. */
export const explain = (thrown) =>
  thrown instanceof Refusal ? thrown.message : 'The server cannot be reached.';

const show = (isOpen) => {
  element('open').hidden = !isOpen;
  element('closed').hidden = isOpen;
};

/** Asks for the key again, because it is not accepted. `hint` says what may be wrong with it. */
export const close = (hint = 'This key is not accepted.') => {
  keep(null);
  show(false);
  element('key-error').textContent = hint;
  element('key').focus();
};

/** Calls `opened` with the key once there is one that the server accepts, and each time there is one again. */
export const whenOpen = (opened) => {
  const attempt = async () => {
    try {
      document.body.dataset.role = (await get('auth/check')).role ?? 'admin';
    } catch (thrown) {
      if (thrown instanceof Refusal && thrown.status === 401) return close(thrown.hint);
      show(false);
      element('key-error').textContent = explain(thrown);
      return;
    }
    element('key-error').textContent = '';
    element('key').value = '';
    show(true);
    opened(key);
  };
  element('sign-in').addEventListener('submit', (event) => {
    event.preventDefault();
    keep(element('key').value.trim());
    attempt();
  });
  if (key === null) show(false);
  else attempt();
};
