// @ts-check
// The files in `/dev`. No listing shows them, so a program that reads a whole tree never meets an endless file.

const DEVICE_DIRECTORY = 'dev';

/**
 * Fills a buffer from `Math.random`, which follows the job's seed.
 * @param {Uint8Array} bytes
 */
function fillRandom(bytes) {
  for (let i = 0; i < bytes.length; i += 1) bytes[i] = Math.random() * 256;
}

/** A character device that discards what is written to it. */
class Device extends Inode {
  /**
   * @param {number} number
   * @param {((bytes: Uint8Array) => void) | null} fill Produces what a read returns; `null` for the end of the file.
   */
  constructor(number, fill) {
    super(FileType.CHARACTER, number);
    this.fill = fill;
    this.links = 1;
  }

  write() {}

  resize() {}
}

/** A name for whatever is open as a standard stream. */
class StreamLink extends Inode {
  /**
   * @param {number} number
   * @param {number} fd
   */
  constructor(number, fd) {
    super(FileType.CHARACTER, number);
    this.fd = fd;
  }
}

const SPECIAL_FILES = new Map(
  /** @type {[string, (number: number) => Inode][]} */ ([
    ['null', (number) => new Device(number, null)],
    ['zero', (number) => new Device(number, (bytes) => bytes.fill(0))],
    ['random', (number) => new Device(number, fillRandom)],
    ['urandom', (number) => new Device(number, fillRandom)],
    ['stdin', (number) => new StreamLink(number, 0)],
    ['stdout', (number) => new StreamLink(number, 1)],
    ['stderr', (number) => new StreamLink(number, 2)],
  ]),
);
