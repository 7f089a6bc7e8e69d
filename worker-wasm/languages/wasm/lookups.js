// @ts-check
// The paths that a program has looked for in vain, and the directories that it has listed.

class Lookups {
  /** @type {Map<string, string>} Paths from the root, by their spellings with the `..` that led out of the root. */
  #missed = new Map();
  /** @type {Set<string>} Those that the program would have read or examined. Creating one later does not undo that. */
  #wanted = new Set();
  /** @type {Set<string>} The paths at which the program would have got the same from a machine that has them. */
  #own = new Set();
  /** @type {Set<Directory>} */
  listed = new Set();
  /** @type {Set<unknown>} The directories that the program has made in `/tmp`. */
  #scratch = new Set();
  /** @type {Map<Directory, string>} Each with a final slash. */
  #paths;

  /** @param {Directory} root */
  constructor(root) {
    this.root = root;
    this.#paths = new Map([[root, './']]);
  }

  /** @type {(directory: Directory) => string} */
  #pathOf(directory) {
    let path = this.#paths.get(directory);
    if (path === undefined) {
      const [name] = [...directory.parent.entries].find(([, node]) => node === directory) ?? [DEVICE_DIRECTORY];
      this.#paths.set(directory, (path = `${this.#pathOf(directory.parent)}${name}/`));
    }
    return path;
  }

  /** @type {(parent: Directory, rest: string, climbs: number, isWanted: boolean) => void} */
  miss(parent, rest, climbs, isWanted) {
    if (this.#scratch.has(parent)) return;
    const path = this.#pathOf(parent) + rest;
    // Two spellings of one path on the device are different paths at home.
    this.#missed.set('../'.repeat(climbs) + path, path);
    if (isWanted) this.#wanted.add(path);
  }

  /** @type {(parent: Directory, name: string, node: Inode) => void} */
  create(parent, name, node) {
    const path = this.#pathOf(parent) + name;
    const isScratch = this.#scratch.has(parent) || parent === this.root.entries.get('tmp');
    if (node instanceof Directory) this.#paths.set(node, `${path}/`);
    if (node instanceof Directory && isScratch) this.#scratch.add(node);
    // What the program wants from a directory is recorded by itself.
    if (isScratch || node instanceof Directory || !this.#wanted.has(path)) this.#own.add(path);
  }

  /** @param {ProcessHost['lack']} lack */
  report(lack) {
    for (const [spelled, path] of this.#missed) if (!this.#own.has(path) && path !== `./${CHECKPOINT_NAME}`) lack('paths', spelled);
    for (const directory of this.listed) if (directory.links > 0 && !this.#scratch.has(directory)) lack('directories', this.#pathOf(directory));
  }
}
