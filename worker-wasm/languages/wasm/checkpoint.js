// @ts-check
// The file `/checkpoint`: a rename to it saves the program's state, and a resumed shard finds it there.

/**
 * @typedef {object} CheckpointHost
 * @property {(encode: () => Uint8Array) => void} checkpoint
 * @property {() => boolean} hasCheckpoint
 * @property {() => Uint8Array | undefined} restored
 */

const CHECKPOINT_NAME = 'checkpoint';
const MAX_CHECKPOINT_MIB = 16;

class CheckpointFile {
  /** @type {RegularFile | undefined} The file that was last saved or restored. */
  file;
  /** @type {RegularFile | undefined} A restored file that the program has not accessed yet. */
  #unread;

  /** @param {CheckpointHost} host */
  constructor(host) {
    this.host = host;
  }

  /**
   * Creates the file if the shard is resumed, in place of a job file of that name.
   * @param {MemoryFileSystem} fileSystem
   */
  mount(fileSystem) {
    if (!this.host.hasCheckpoint()) return fileSystem;
    const { root } = fileSystem;
    const taken = root.entries.get(CHECKPOINT_NAME);
    if (taken !== undefined) fileSystem.unlink(root, CHECKPOINT_NAME, taken);
    this.file = this.#unread = fileSystem.createFile(root, CHECKPOINT_NAME);
    return fileSystem;
  }

  /**
   * Called before a node's size or content is used. Reading the checkpoint also restores the random generator, so it
   * waits until the program has drawn the numbers of its set-up.
   * @template {Inode} T
   * @param {T} node
   */
  load(node) {
    const file = this.#unread;
    if (file === undefined || !Object.is(file, node)) return node;
    this.#unread = undefined;
    const bytes = this.host.restored() ?? NO_BYTES;
    file.source = () => bytes;
    file.size = bytes.length;
    return node;
  }

  /** @param {RegularFile} file */
  save(file) {
    // The host does not measure a checkpoint that it skips, so its own check would depend on timing.
    if (this.load(file).size > MAX_CHECKPOINT_MIB * MIB) {
      const message = `/${CHECKPOINT_NAME} has ${file.size} bytes, and the limit is ${MAX_CHECKPOINT_MIB} MiB; save less state`;
      throw new ShardError('CheckpointTooLarge', message);
    }
    this.file = file;
    this.host.checkpoint(() => file.content().slice());
  }
}
