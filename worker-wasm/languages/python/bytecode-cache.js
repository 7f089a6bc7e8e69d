// @ts-check
// The device's cache of one wheel's bytecode.
//
// An entry has a line with `BYTECODE_VERSION`, a line with a JSON list of `[source path, length]`, and then the `.pyc`
// files in that order. A source that does not compile has the length 0.

const NEWLINE = 10;
/** More than the two lines take for the largest wheel. */
const MAX_INDEX_BYTES = 1 << 18;

class BytecodeCache {
  /** @type {Map<string, [number, number]>} The place of each file in the entry, by source path. */
  ranges = new Map();

  /**
   * An entry from another version, or a damaged one, counts as empty.
   * @param {StoredFile | Uint8Array | undefined} entry
   */
  constructor(entry) {
    this.source = new Source(entry ?? new Uint8Array(0));
    try {
      const head = this.source.read(0, MAX_INDEX_BYTES);
      let at = head.indexOf(NEWLINE, head.indexOf(NEWLINE) + 1) + 1;
      const [version, index] = new TextDecoder().decode(head.subarray(0, at)).split('\n');
      for (const [path, length] of JSON.parse(index)) this.ranges.set(path, [at, (at += length)]);
      if (version !== BYTECODE_VERSION || at !== this.source.size) this.ranges.clear();
    } catch {
      this.ranges.clear();
    }
  }

  /**
   * Returns the entry that also has `added`.
   * @param {Map<string, Uint8Array>} added by source path
   */
  extendedBy(added) {
    const modules = new Map([...this.ranges].map(([path, range]) => [path, this.source.read(...range)]));
    for (const [path, code] of added) modules.set(path, code);
    const index = JSON.stringify([...modules].map(([path, code]) => [path, code.length]));
    return joinedBytes([new TextEncoder().encode(`${BYTECODE_VERSION}\n${index}\n`), ...modules.values()]);
  }
}
