// What a description alone cannot do: find a route, copy a command, and ask the server from here.

import { ask } from '{{sibling:session.js}}';
import { explain } from '{{sibling:requests.js}}';
import { copy } from '{{sibling:copying.js}}';
import { make, put } from '{{sibling:dom.js}}';
import { findable } from '{{sibling:finding.js}}';

const MAX_SHOWN = 100_000;

const routes = [...document.querySelectorAll('.route')];

findable('Find a route');

// ---- Copying -----------------------------------------------------------------------------------

for (const command of document.querySelectorAll('.command')) {
  const button = make('button', {
    type: 'button',
    onclick: async () => put(button, (await copy(command.textContent)) ? 'Copied' : 'Press Ctrl+C'),
    onblur: () => put(button, 'Copy'),
  }, 'Copy');
  const place = make('div.copied');
  command.replaceWith(place);
  place.append(command, button);
}

// ---- Asking ------------------------------------------------------------------------------------

/** A form that asks a route which only tells something. */
const sending = (route, path) => {
  const rows = [...route.querySelectorAll('tr:is([data-in="path"], [data-in="query"])')];
  const fields = rows.map((row) => {
    const name = row.querySelector('code').textContent;
    const input = make('input', { id: `${route.lastChild.id}-${name}`, required: row.dataset.in === 'path', autocomplete: 'off', spellcheck: false });
    return { name, input, isInPath: row.dataset.in === 'path' };
  });
  const answer = make('pre', { tabIndex: 0, role: 'group', 'aria-label': 'Response' });
  const address = () => {
    const query = new URLSearchParams();
    let asked = path.replace('/api/', '');
    for (const { name, input, isInPath } of fields) {
      if (isInPath) asked = asked.replace(`{${name}}`, encodeURIComponent(input.value.trim()));
      else if (input.value !== '') query.set(name, input.value);
    }
    return query.size > 0 ? `${asked}?${query}` : asked;
  };
  const send = async (event) => {
    event.preventDefault();
    put(answer, '…');
    try {
      const text = JSON.stringify(await (await ask(address())).json(), null, 2);
      put(answer, text.length > MAX_SHOWN ? `${text.slice(0, MAX_SHOWN)}\n…` : text);
    } catch (thrown) {
      put(answer, thrown.status === 401 ? 'Sign in to the dashboard first: this page uses its API key.' : explain(thrown));
    }
  };
  const form = make('form.sending', { onsubmit: send },
    ...fields.map(({ name, input }) => make('div', {}, make('label', { htmlFor: input.id }, name), input)),
    make('button', {}, 'Send request'));
  return [form, answer];
};

for (const route of routes) {
  const path = route.querySelector('summary code').textContent;
  const isAsked = route.querySelector('summary .get') && path.startsWith('/api/') && route.dataset.answer === 'application/json';
  // Made once somebody looks at it.
  if (isAsked) route.addEventListener('toggle', () => route.querySelector('.copied').after(...sending(route, path)), { once: true });
}
