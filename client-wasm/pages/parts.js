// The dashboard's views that are written in JavaScript. Each loads when it is first shown; Home comes with the page.
//
// A part is a function that fills an element until its signal is aborted. Routing, the forms and the job's status are
// in Rust (`client-wasm/src`).

import home from '{{sibling:home.js}}';

/**
 * The context of a part.
 * @typedef {object} Host
 * @property {string} key the client key
 * @property {string} about the view's subject, such as a job id
 * @property {AbortSignal} signal aborted once the part is not shown any more
 */

/** @typedef {(root: HTMLElement, host: Host) => void | Promise<void>} Part */

/** @type {Record<string, () => Promise<{ default: Part }>>} */
const PARTS = {
  home: async () => ({ default: home }),
  jobs: () => import('{{later:jobs.js}}'),
  shards: () => import('{{later:shards.js}}'),
  invites: () => import('{{later:invites.js}}'),
  room: () => import('{{later:room.js}}'),
  new: () => import('{{later:new-job.js}}'),
  picture: () => import('{{later:live-picture.js}}'),
  output: () => import('{{later:live-output.js}}'),
  results: () => import('{{later:item-results.js}}'),
};

/**
 * Shows a part in `root`. The Rust side calls this.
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
    // Moves the keyboard focus to the view's heading, unless it is already in the main area.
    if (!document.activeElement?.closest('main')) /** @type {HTMLElement | null} */ (root.querySelector('h2[tabindex]'))?.focus();
  } catch {
    // The server was upgraded and no longer has this script, or is unreachable.
    root.textContent = 'This part of the page could not be loaded. Reload the page.';
  }
};
