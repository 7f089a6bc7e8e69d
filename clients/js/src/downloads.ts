/** The parts of a result that are not in its JSON: buffers of the response, and files to download. */

import { ClusterError } from './errors.ts';
import type { Http } from './http.ts';
import { hashOf } from './storage.ts';
import { decode } from './values.ts';
import { Backoff, sleep, throwIfAborted } from './waiting.ts';

/** The limit for the files of one result, which a device chooses. Servers allow 256 MiB by default. */
const MAX_RESULT_BYTES = 2 ** 30;
const PARALLEL_FILES = 4;
const PARTIAL_CONTENT = 206;
const RANGE_NOT_SATISFIABLE = 416;
const HASH = /^[0-9a-f]{64}$/;

/** An error of a result that refers to a missing, corrupt or oversized file. */
export class BadResultError extends Error {}

type Holder = Record<string, unknown>;

interface Reference {
  readonly holder: Holder;
  readonly name: string;
}

const tooLarge = (): Error =>
  new BadResultError(`the files of the result exceed ${String(MAX_RESULT_BYTES)} bytes: return less per item`);

/** The downloads of one result. */
export class Downloads {
  readonly #http: Http;
  readonly #buffers: readonly Uint8Array[];
  readonly #signal: AbortSignal | undefined;
  #bytesLeft = MAX_RESULT_BYTES;

  constructor(http: Http, buffers: readonly Uint8Array[], signal?: AbortSignal) {
    this.#http = http;
    this.#buffers = buffers;
    this.#signal = signal;
  }

  /** The bytes downloaded so far, including copies. After a failure, this is above the limit. */
  get bytes(): number {
    return MAX_RESULT_BYTES - this.#bytesLeft;
  }

  /** Replaces the references in `value` by their bytes. */
  async complete(value: unknown): Promise<unknown> {
    if (typeof value !== 'object' || value === null) return value;
    const whole = (value as Holder)['json'] === true ? hashIn(value as Holder, 2) : undefined;
    const root = { value: whole === undefined ? value : parse(await this.#download(whole), whole) };
    const references = this.#resolveBuffers(root);
    // A device chooses the number of files, so they are not all queued at once.
    const files = references.entries();
    const work = async (): Promise<void> => {
      for (const [hash, targets] of files) await this.#fill(hash, targets);
    };
    await Promise.all(Array.from({ length: Math.min(references.size, PARALLEL_FILES) }, work));
    return root.value;
  }

  /** Downloads a file once. Each reference gets its own copy, since equal buffers need not have been the same one. */
  async #fill(hash: string, targets: readonly Reference[]): Promise<void> {
    const bytes = await this.#download(hash);
    this.#bytesLeft -= bytes.length * (targets.length - 1);
    if (this.#bytesLeft < 0) throw tooLarge();
    for (const [number, { holder, name }] of targets.entries()) holder[name] = number === 0 ? bytes : bytes.slice();
  }

  /** Substitutes the inline buffers, and returns the references to each file by its hash. */
  #resolveBuffers(root: Holder): Map<string, Reference[]> {
    const references = new Map<string, Reference[]>();
    const holders = [root];
    for (let holder = holders.pop(); holder !== undefined; holder = holders.pop()) {
      for (const name of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
        const member = holder[name] as Holder | null;
        if (typeof member !== 'object' || member === null || member instanceof Uint8Array) continue;
        const buffer = typeof member['$bytes'] === 'number' ? this.#buffers[member['$bytes']] : undefined;
        const hash = hashIn(member, 1);
        if (buffer !== undefined) holder[name] = buffer;
        else if (hash === undefined) holders.push(member);
        else if (references.has(hash)) references.get(hash)?.push({ holder, name: String(name) });
        else references.set(hash, [{ holder, name: String(name) }]);
      }
    }
    return references;
  }

  async #download(hash: string): Promise<Uint8Array> {
    try {
      return await this.#http.transfers.run(async () => {
        const bytes = await this.#read(hash);
        const actual = (await hashOf(bytes)) ?? hash;
        if (actual !== hash) throw new BadResultError(`the result's file ${hash} arrived with the SHA-256 ${actual}`);
        return bytes;
      });
    } catch (error) {
      // Stops the other downloads of this result, which are useless now.
      this.#bytesLeft = -1;
      if (!(error instanceof ClusterError) || error.status !== 404) throw error;
      throw new BadResultError(`the result refers to the file ${hash}, which the server does not have`);
    }
  }

  /** Reads a file. After a broken or stalled connection, it asks for the rest. */
  async #read(hash: string): Promise<Uint8Array<ArrayBuffer>> {
    let backoff = new Backoff(this.#http.retryMs);
    const chunks: Uint8Array[] = [];
    let length = 0;
    const onStatus = (status: number): void => {
      if (status === PARTIAL_CONTENT) return;
      this.#bytesLeft += length;
      chunks.length = length = 0;
    };
    for (;;) {
      const before = length;
      const headers = length > 0 ? { range: `bytes=${String(length)}-` } : {};
      const body = this.#http.chunks({ path: `/api/files/${hash}`, headers, signal: this.#signal, onStatus });
      for (;;) {
        if (this.#bytesLeft < 0) {
          await body.return(false);
          throw tooLarge();
        }
        const step = await body.next().catch(endOfRange);
        if (step.done === true && step.value) return joined(chunks, length);
        if (step.done === true) break;
        chunks.push(step.value);
        length += step.value.length;
        this.#bytesLeft -= step.value.length;
      }
      throwIfAborted(this.#signal);
      if (length > before) backoff = new Backoff(this.#http.retryMs);
      const pause = backoff.next();
      if (pause === null) throw new ClusterError(`The download of the file ${hash} keeps breaking off`);
      await sleep(pause, this.#signal);
    }
  }
}

/** Takes the rejection of a range that starts at the end of a file as the end of its body. */
function endOfRange(error: unknown): IteratorReturnResult<boolean> {
  if (error instanceof ClusterError && error.status === RANGE_NOT_SATISFIABLE) return { done: true, value: true };
  throw error;
}

/** The hash in `{"$file": HASH}`, if the object has this many fields. */
function hashIn(object: Holder, fields: number): string | undefined {
  const hash = object['$file'];
  return typeof hash === 'string' && HASH.test(hash) && Object.keys(object).length === fields ? hash : undefined;
}

function parse(bytes: Uint8Array, hash: string): unknown {
  try {
    return decode(new TextDecoder().decode(bytes));
  } catch {
    throw new BadResultError(`the result's file ${hash} is not valid JSON`);
  }
}

function joined(chunks: readonly Uint8Array[], length: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(length);
  let offset = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, offset);
    offset += chunk.length;
  }
  return bytes;
}
