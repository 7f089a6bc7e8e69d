// Helpers for the scripts that create elements, and the modal dialogs.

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
 * Formats a count with its noun: `1 file`, `2,000 files`.
 * @param {number} number
 * @param {string} singular
 */
export const counted = (number, singular) => `${number.toLocaleString('en')} ${singular}${number === 1 ? '' : 's'}`;

// A dialog belongs to the view that has opened it.
addEventListener('hashchange', () => {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
});

/** @type {(title: string, detail: string, command: string) => void} */
export const showCommand = (title, detail, command) => {
  const dialog = make('dialog', { id: 'command-example', 'aria-labelledby': 'command-title', onclose: () => dialog.remove() },
    make('form', { method: 'dialog' },
      make('h2', { id: 'command-title' }, title),
      make('p', {}, detail),
      make('pre', { tabIndex: 0, role: 'group', 'aria-label': 'Commands' }, command),
      make('div.actions', {}, make('button', { autofocus: true }, 'Close'))));
  document.body.append(dialog);
  dialog.showModal();
};

/**
 * Shows a confirmation dialog. Resolves with whether the user has confirmed.
 * @param {string} question
 * @param {string} detail
 * @param {string} action the label of the confirming button
 * @param {Element} [field] an input for the action; without one, the action counts as destructive
 * @param {string} [refusal] the label of the other button
 * @returns {Promise<boolean>}
 */
export const confirmed = (question, detail, action, field, refusal = field ? 'Cancel' : 'Keep') =>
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
          make('button', { value: 'no', autofocus: !field }, refusal))),
    );
    document.body.append(dialog);
    dialog.showModal();
  });
