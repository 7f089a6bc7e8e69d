// Helpers that create DOM elements and update them in place.

/** @typedef {Node | string | null | undefined | false} Child */

/**
 * Creates an element: `make('p.hint', { id: 'x' }, 'text')`. A member becomes an event listener if its name begins with
 * `on`, a property if the element has it, and else an attribute.
 * @param {string} kind its name, with classes after dots
 * @param {Record<string, unknown>} [members]
 * @param {...Child} children
 * @returns {any}
 */
export const make = (kind, members = {}, ...children) => {
  const [name, ...classes] = kind.split('.');
  const element = document.createElement(name);
  element.classList.add(...classes);
  for (const [member, value] of Object.entries(members)) {
    if (member.startsWith('on')) element.addEventListener(member.slice(2), /** @type {EventListener} */ (value));
    else if (member in element) /** @type {any} */ (element)[member] = value;
    else element.setAttribute(member, String(value));
  }
  element.append(.../** @type {(Node | string)[]} */ (children.filter((child) => child || child === '')));
  return element;
};

/**
 * Sets an element's text only if it differs, so that selections and screen readers are not disturbed.
 * @param {Node} element
 * @param {string} text
 */
export const put = (element, text) => {
  if (element.textContent !== text) element.textContent = text;
};

/**
 * Returns a function that renders a list, with one element for each key. Reused elements keep their focus and state.
 * @template Item
 * @param {Element} parent
 * @param {(item: Item) => string} keyOf
 * @param {(item: Item) => { element: Element, update: (item: Item) => void }} create
 * @returns {(items: readonly Item[]) => void}
 */
export const keyed = (parent, keyOf, create) => {
  /** @type {Map<string, { element: Element, update: (item: Item) => void }>} */
  let known = new Map();
  return (items) => {
    const next = new Map();
    let place = parent.firstElementChild;
    for (const item of items) {
      const key = keyOf(item);
      const row = known.get(key) ?? create(item);
      row.update(item);
      next.set(key, row);
      if (row.element === place) place = place.nextElementSibling;
      else parent.insertBefore(row.element, place);
    }
    for (const [key, row] of known) if (!next.has(key)) row.element.remove();
    known = next;
  };
};

/**
 * Resolves CSS custom properties to colours that a canvas accepts. They change with the colour scheme.
 * @template {string} Name
 * @param {HTMLElement} element
 * @param {readonly Name[]} names of custom properties
 * @returns {Record<Name, string>}
 */
export const colorsOf = (element, names) => {
  const probe = make('i', { hidden: true });
  element.append(probe);
  const found = names.map((name) => {
    probe.style.color = `var(--${name})`;
    return [name, getComputedStyle(probe).color];
  });
  probe.remove();
  return Object.fromEntries(found);
};

/**
 * Calls `draw` whenever the element is resized or the colour scheme changes.
 * @param {HTMLElement} element
 * @param {AbortSignal} signal
 * @param {() => void} draw
 */
export const redrawn = (element, signal, draw) => {
  const sizes = new ResizeObserver(draw);
  sizes.observe(element);
  signal.addEventListener('abort', () => sizes.disconnect(), { once: true });
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw, { signal });
};

// The dashboard's address. The plain pages name it in `data-client`.
const here = document.body.dataset.client ?? location.pathname + location.search;

/**
 * Returns the URL of a view, independent of the page's `<base>`.
 * @param {string} place
 */
export const to = (place) => `${here}#${place}`;

/**
 * Shows a confirmation dialog. Resolves with whether the user has confirmed.
 * @param {string} question
 * @param {string} detail
 * @param {string} action the label of the confirming button
 * @param {Element} [field] an input for the action; without one, the action counts as destructive
 * @returns {Promise<boolean>}
 */
export const confirmed = (question, detail, action, field) =>
  new Promise((resolve) => {
    const dialog = make(
      'dialog',
      { 'aria-labelledby': 'question', onclose: () => { resolve(dialog.returnValue === 'yes'); dialog.remove(); } },
      make('form', { method: 'dialog' },
        make('h2', { id: 'question' }, question),
        make('p', {}, detail),
        field,
        make('div.actions', {},
          make(field ? 'button.primary' : 'button.danger', { value: 'yes' }, action),
          make('button', { value: 'no', autofocus: !field }, field ? 'Cancel' : 'Keep'))),
    );
    document.body.append(dialog);
    dialog.showModal();
  });
