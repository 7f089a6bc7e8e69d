// @ts-check
// A standard stream that goes to the shard's log while the program runs.

const LOG_TAIL_BYTES = 256 * 1024;
// Up to this many lines in an interval are forwarded immediately. That is more than a result's log keeps.
const LINES_PER_INTERVAL = 256;
const LOG_INTERVAL_MS = 250;
const WRITES_PER_CLOCK_READ = 32;
const LINE_FEED = 10;
// How far from the end of a write its last line feed is looked for.
const LINE_FEED_SEARCH_BYTES = 4096;

// In Safari 16 to 18, a decoder throws once it has decoded 2 GB in all, so none is kept.
const decodeLeniently = (/** @type {Uint8Array} */ bytes) => new TextDecoder().decode(bytes);
// A deterministic job replaces `performance.now` by a counter, which the log must not advance.
const realTime = Performance.prototype.now.bind(performance);

/**
 * Decodes UTF-8 for display. A byte that is not part of a valid sequence becomes `\xNN`.
 * @param {Uint8Array} bytes
 */
function readableText(bytes) {
  const decoded = decodeLeniently(bytes);
  if (!decoded.includes('\ufffd')) return decoded;
  let [text, start] = ['', 0];
  for (let at = 0; at < bytes.length; ) {
    const length = sequenceLength(bytes, at);
    if (length === 0) {
      if (at > start) text += decodeLeniently(bytes.subarray(start, at));
      text += `\\x${bytes[at].toString(16)}`;
      start = at + 1;
    }
    at += length || 1;
  }
  return text + decodeLeniently(bytes.subarray(start));
}

/**
 * Returns the length of the UTF-8 sequence at a position; 0 if it is invalid.
 * @type {(bytes: Uint8Array, at: number) => number}
 */
function sequenceLength(bytes, at) {
  const [lead, second] = [bytes[at], bytes[at + 1]];
  if (lead < 0x80) return 1;
  const isOverlong = lead < 0xc2 || (lead === 0xe0 && second < 0xa0) || (lead === 0xf0 && second < 0x90);
  const isNoCharacter = (lead === 0xed && second > 0x9f) || (lead === 0xf4 && second > 0x8f) || lead > 0xf4;
  if (isOverlong || isNoCharacter) return 0;
  const length = Math.clz32(~lead << 24);
  for (let i = 1; i < length; i += 1) if (bytes[at + i] >> 6 !== 2) return 0;
  return length;
}

/**
 * Returns the non-empty lines of a text.
 * @param {string} text
 */
const linesOf = (text) => text.split('\n').filter((line) => line !== '');

/** A stream that forwards its lines to the log, and keeps only its end. */
class LogFile extends RegularFile {
  /** The offset up to which the content has been printed. */
  #printed = 0;
  /** The end of the last complete line. */
  #complete = 0;
  /** Writes of complete lines since the last print. */
  #heldWrites = 0;
  #linesLeft = 0;
  #intervalEnd = 0;

  /**
   * @param {number} number
   * @param {Quota} quota
   * @param {(line: string) => void} print
   */
  constructor(number, quota, print) {
    super(number, quota);
    this.print = print;
  }

  /** @type {RegularFile['write']} */
  write(_position, memory, from, length) {
    super.write(this.size, memory, from, length);
    const searchEnd = this.size - Math.min(length, LINE_FEED_SEARCH_BYTES);
    let end = this.size;
    while (end > searchEnd && this.buffer[end - 1] !== LINE_FEED) end -= 1;
    if (end > searchEnd) {
      this.#complete = end;
      // Reading the clock takes longer than a short write, so a long burst does it only now and then.
      this.#heldWrites += 1;
      if (this.#heldWrites < LINES_PER_INTERVAL || this.#heldWrites % WRITES_PER_CLOCK_READ === 0) this.flush();
    }
    if (this.size < 4 * LOG_TAIL_BYTES) return;
    const dropped = this.size - LOG_TAIL_BYTES;
    this.buffer.copyWithin(0, dropped, this.size);
    this.size = LOG_TAIL_BYTES;
    this.#printed = Math.max(this.#printed - dropped, 0);
    this.#complete = Math.max(this.#complete - dropped, 0);
  }

  /** Prints the complete lines, unless this interval has reached its limit. */
  flush() {
    if (this.#complete <= this.#printed) return;
    const time = realTime();
    if (time >= this.#intervalEnd) {
      this.#intervalEnd = time + LOG_INTERVAL_MS;
      this.#linesLeft = LINES_PER_INTERVAL;
    }
    if (this.#linesLeft <= 0) return;
    const lines = this.#take(this.#complete);
    this.#linesLeft -= lines.length;
    this.#heldWrites = 0;
    // Printing every line of a flood would take longer than the program does.
    const isFlood = this.quota.used > LOG_TAIL_BYTES;
    for (const line of isFlood ? lines.slice(-LINES_PER_INTERVAL) : lines) this.print(line);
  }

  /** Prints the rest, after the program has ended. */
  finish() {
    if (this.size > this.#printed) for (const line of this.#take(this.size)) this.print(line);
  }

  /** @param {number} end */
  #take(end) {
    const bytes = this.content().subarray(Math.max(this.#printed, end - LOG_TAIL_BYTES), end);
    this.#printed = end;
    return linesOf(readableText(bytes));
  }
}
