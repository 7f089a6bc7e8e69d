// @ts-check
// The paths that a program has looked for in vain, and the directories that it has listed.

/**
 * Returns the path of a directory from the root, with a final slash; `undefined` if it has been removed.
 * @type {(directory: Directory) => string | undefined}
 */
function directoryPath(directory) {
  if (directory.parent === directory) return './';
  const [above, entry] = [directoryPath(directory.parent), [...directory.parent.entries].find(([, node]) => node === directory)];
  return above && entry && `${above}${entry[0]}/`;
}

class Lookups {
  /** @type {Map<Directory, Map<string, number>>} The rests of paths, with the `..` that led out of the root; -1 once created. */
  #missed = new Map();
  /** @type {Set<Directory>} */
  listed = new Set();
  /** @type {Set<unknown>} The directories that the program has made in `/tmp`. */
  #scratch = new Set();

  /** @param {Directory} root */
  constructor(root) {
    this.root = root;
  }

  /** @param {Directory} parent */
  #below(parent) {
    const rests = this.#missed.get(parent) ?? new Map();
    this.#missed.set(parent, rests);
    return rests;
  }

  /** @type {(parent: Directory, rest: string, climbs: number) => void} */
  miss(parent, rest, climbs) {
    if (this.#scratch.has(parent)) return;
    const rests = this.#below(parent);
    // Two spellings of one path on the device are different paths at home.
    const key = '../'.repeat(climbs) + rest;
    if (!rests.has(key)) rests.set(key, climbs);
  }

  /** @type {(parent: Directory, name: string, node: Inode) => void} */
  create(parent, name, node) {
    const isInScratch = this.#scratch.has(parent);
    if (node instanceof Directory && (isInScratch || parent === this.root.entries.get('tmp'))) this.#scratch.add(node);
    if (!isInScratch) this.#below(parent).set(name, -1);
  }

  /** @param {ProcessHost['lack']} lack */
  report(lack) {
    for (const [parent, rests] of this.#missed) {
      const absent = [...rests].filter(([key, climbs]) => climbs >= 0 && rests.get(key.slice(3 * climbs)) !== -1 && key !== CHECKPOINT_NAME);
      const path = absent.length > 0 ? directoryPath(parent) : undefined;
      if (path !== undefined) for (const [key, climbs] of absent) lack('paths', key.slice(0, 3 * climbs) + path + key.slice(3 * climbs));
    }
    for (const directory of this.listed) {
      const path = this.#scratch.has(directory) ? undefined : directoryPath(directory);
      if (path !== undefined) lack('directories', path);
    }
  }
}
