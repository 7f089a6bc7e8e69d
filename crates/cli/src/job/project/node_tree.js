// @ts-check
// The files that all items of a Node script share. Each joins an item's file system when the script first looks for it.

import { mountIn } from './node_fs.js';

/**
 * @typedef {Record<string, any>} Module
 * @typedef {import('./node_fs.js').StoredFile} StoredFile
 * @typedef {{ entries: Map<string, Tree | StoredFile> }} Tree
 */

/** @type {(directories: string[], files: [string, StoredFile][]) => Tree} */
export function treeOf(directories, files) {
  /** @type {Tree} */
  const root = { entries: new Map() };
  /** @type {(tree: Tree, name: string) => Tree} */
  const subtree = ({ entries }, name) => /** @type {Tree} */ (entries.get(name) ?? entries.set(name, { entries: new Map() }).get(name));
  for (const path of directories) path.split('/').filter(Boolean).reduce(subtree, root);
  for (const [path, file] of files) {
    const names = path.split('/').filter(Boolean);
    names.slice(0, -1).reduce(subtree, root).entries.set(names.at(-1) ?? '', file);
  }
  return root;
}

/**
 * Gives a directory the entries of a tree. Its method `mountAll` must precede a listing.
 * @param {Module} polyfill
 * @param {Module} link
 * @param {string} path of `link`, without a slash at its end
 * @param {Tree} tree
 * @param {(path: string, node: Module) => void} onFile
 */
export function mountTree(polyfill, link, path, { entries }, onFile) {
  const [getChild, setChild] = [link.getChild.bind(link), link.setChild.bind(link)];
  /** @type {Set<string>} */
  const mounted = new Set();
  /** @param {string} name */
  const mountEntry = (name) => {
    const entry = entries.get(name);
    if (entry === undefined || mounted.has(name)) return;
    mounted.add(name);
    link.length -= 1;
    if ('entries' in entry) mountTree(polyfill, getChild(name) ?? polyfill.vol.createLink(link, name, true, 0o777), `${path}/${name}`, entry, onFile);
    else onFile(`${path}/${name}`, mountIn(polyfill, link, name, entry));
  };
  Object.assign(link, {
    treePath: path,
    // `rmdir` tells by it whether the directory is empty.
    length: link.length + entries.size,
    getChild: (/** @type {string} */ name) => (mountEntry(name), getChild(name)),
    setChild: (/** @type {string} */ name, /** @type {Module} */ child) => (mountEntry(name), setChild(name, child)),
    mountAll: () => entries.forEach((_, name) => mountEntry(name)),
  });
}
