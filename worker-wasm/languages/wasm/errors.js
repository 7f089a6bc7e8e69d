// @ts-check
// Errors of system calls, and errors that end a shard.

/** WASI's error numbers. A system call fails by throwing one of them. */
const Errno = Object.freeze({
  BADF: 8,
  EXIST: 20,
  ILSEQ: 25,
  INVAL: 28,
  ISDIR: 31,
  LOOP: 32,
  MFILE: 33,
  NAMETOOLONG: 37,
  NOENT: 44,
  NOSYS: 52,
  NOTDIR: 54,
  NOTEMPTY: 55,
  NOTSOCK: 57,
  NOTSUP: 58,
  PERM: 63,
});

/** A failure that the runtime detected, as opposed to one that the program reported. */
class ShardError extends Error {
  /**
   * @param {string} name The error's `type` in the API.
   * @param {string} message
   */
  constructor(name, message) {
    super(message);
    this.name = name;
  }
}
