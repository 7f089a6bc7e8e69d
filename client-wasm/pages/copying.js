// Copying to the clipboard, with a fallback for plain HTTP, where browsers have no Clipboard API.

import { make } from '{{sibling:dom.js}}';

/** @param {string} text */
const byHand = (text) => {
  const before = /** @type {HTMLElement | null} */ (document.activeElement);
  const field = make('textarea.visually-hidden', { readOnly: true, value: text });
  document.body.append(field);
  field.select();
  const isDone = document.execCommand('copy');
  field.remove();
  before?.focus();
  return isDone;
};

/**
 * Copies a text, and resolves with whether that worked. Browsers require a recent user gesture, so a pending text is
 * passed as a promise instead of being awaited first.
 * @param {string | Promise<string>} text
 * @returns {Promise<boolean>}
 */
export const copy = async (text) => {
  const { clipboard } = navigator;
  const whole = Promise.resolve(text);
  try {
    if (clipboard && 'ClipboardItem' in globalThis) {
      const blob = whole.then((it) => new Blob([it], { type: 'text/plain' }));
      blob.catch(() => {});
      await clipboard.write([new ClipboardItem({ 'text/plain': blob })]);
      return true;
    }
  } catch {}
  return byHand(await whole);
};

/**
 * Copies an element's text. If the browser refuses, the text is selected, so that the user can press Ctrl+C.
 * @param {string} id
 */
export const copyOrSelect = async (id) => {
  const element = /** @type {HTMLElement} */ (document.getElementById(id));
  if (await copy(element.textContent)) return true;
  element.focus();
  if (!(element instanceof HTMLTextAreaElement)) getSelection()?.selectAllChildren(element);
  return false;
};
