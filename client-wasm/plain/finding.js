// Long lists that unfold: a field that leaves what holds its words, and what an address names is open.

import { make } from '{{sibling:dom.js}}';

const contents = document.getElementById('contents');
const links = [...contents.querySelectorAll('li')];
const entries = [...document.querySelectorAll('.route')];

/** Adds the field; `says` is what it is for. */
export const findable = (says) => {
  const find = () => {
    const words = field.value.toLowerCase().split(/\s+/);
    const isMeant = (text) => words.every((word) => text.toLowerCase().includes(word));
    for (const link of links) link.hidden = !isMeant(`${link.textContent} ${link.firstChild.title}`);
    for (const entry of entries) entry.hidden = !isMeant(entry.firstChild.textContent);
    for (const group of document.querySelectorAll('#routes section')) {
      const own = [...group.querySelectorAll('.route')];
      group.hidden = field.value !== '' && own.every((entry) => entry.hidden);
    }
  };
  const field = make('input', { id: 'find', type: 'search', placeholder: says, 'aria-label': says, oninput: find });
  contents.prepend(field);
};

/** Browsers differ in whether they unfold what an address leads to. */
const unfold = () => {
  const meant = document.getElementById(decodeURIComponent(location.hash.slice(1)));
  const fold = meant?.closest('details');
  if (!fold) return;
  fold.open = true;
  fold.scrollIntoView();
};
addEventListener('hashchange', unfold);
unfold();
