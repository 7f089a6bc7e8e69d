// The scripts that fill an element of the dashboard (`src/components/part.rs`). Each loads when it is first shown.

/** @typedef {(root: HTMLElement, host: import('{{sibling:requests.js}}').Host) => void} Part */

/** @type {Record<string, () => Promise<{ default: Part }>>} */
const PARTS = {
  directory: () => import('{{later:directory-input.js}}'),
  picture: () => import('{{later:live-picture.js}}'),
  preview: () => import('{{later:previews.js}}'),
};

/** @type {(name: string, root: HTMLElement, key: string, about: string, signal: AbortSignal) => Promise<void>} */
export const showPart = async (name, root, key, about, signal) => {
  try {
    const part = await PARTS[name]();
    if (!signal.aborted) part.default(root, { key, about, signal });
  } catch {
    // The server was upgraded and no longer has this script, or is unreachable.
    root.textContent = 'This part of the page could not be loaded. Reload the page.';
  }
};
