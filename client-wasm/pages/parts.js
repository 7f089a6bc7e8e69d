// Views of the client page that scripts draw. Each loads when it is first shown; Home comes with the page.
//
// A part is a function that fills an element until its signal says that it is over. Not here: which view is shown, the
// forms and the followed job, which are the program's (`client-wasm/src`).

import home from '{{sibling:home.js}}';

/**
 * What a part is given.
 * @typedef {object} Host
 * @property {string} key the client key
 * @property {string} about which job, or what else the view is about
 * @property {AbortSignal} signal aborted once the part is not shown any more
 */

/** @typedef {(root: HTMLElement, host: Host) => void | Promise<void>} Part */

/** @type {Record<string, () => Promise<{ default: Part }>>} */
const PARTS = {
  home: async () => ({ default: home }),
  jobs: () => import('{{later:jobs.js}}'),
  shards: () => import('{{later:shards.js}}'),
  devices: () => import('{{later:devices.js}}'),
  invites: () => import('{{later:invites.js}}'),
  room: () => import('{{later:room.js}}'),
  new: () => import('{{later:new-job.js}}'),
  picture: () => import('{{later:live-picture.js}}'),
  output: () => import('{{later:live-output.js}}'),
  results: () => import('{{later:item-results.js}}'),
};

/**
 * Called by the program.
 * @param {string} name
 * @param {HTMLElement} root
 * @param {string} key
 * @param {string} about
 * @param {AbortSignal} signal
 */
globalThis.showPart = async (name, root, key, about, signal) => {
  try {
    const part = await PARTS[name]();
    if (signal.aborted) return;
    await part.default(root, { key, about, signal });
    // The keyboard goes on where the view begins, unless it is at work there already.
    if (!document.activeElement?.closest('main')) /** @type {HTMLElement | null} */ (root.querySelector('h2[tabindex]'))?.focus();
  } catch {
    // The server has other pages by now, or is gone.
    root.textContent = 'This part of the page could not be loaded. Reload the page.';
  }
};
