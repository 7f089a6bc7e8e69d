/**
 * Items of calls. They are sent in the request, except for large buffers and large JSON, which are uploaded as files.
 * `PRELUDE` in `functions.ts` decodes them on devices.
 */

import { type Http, randomId } from './http.ts';
import type { Submission } from './jobs.ts';
import type { NextStream } from './seeds.ts';
import { storeAll } from './storage.ts';
import { encode } from './values.ts';

type Bytes = Uint8Array<ArrayBuffer>;

/** The server allows 1 MiB for an item, and 8 MiB for a request. */
const MAX_ITEM_BYTES = 512 << 10;
const MAX_JOB_BYTES = 7 << 20;
const MAX_JOB_ITEMS = 50_000;
const MAX_JOB_FILES = 10_000;
const MIN_FILE_BYTES = 16 << 10;

/** A copy of a value. In its JSON, a random prefix and an index stand for the hash of a buffer. */
export interface Item {
  readonly json: string;
  readonly buffers: readonly Bytes[];
  /**
   * Selects the sequence of random numbers that the call for this item gets (see `seeds.ts`). It is `undefined` if the
   * call has no seed.
   */
  readonly stream: bigint | undefined;
}

let placeholder: string | undefined;
const prefix = (): string => (placeholder ??= `${randomId()}:`);
const fileAt = (index: number): object => ({ $file: prefix() + String(index) });

/** Copies a value at once; only Blobs are read later. The second argument names it in errors. */
export function itemOf(value: unknown, label: string, nextStream?: NextStream): Item | Promise<Item> {
  const buffers: Bytes[] = [];
  const indices = new Map<object, number>();
  const json = encode(value, label, (bytes, source) => {
    if (bytes.length < MIN_FILE_BYTES) return undefined;
    const index = indices.get(source) ?? buffers.push(new Uint8Array(bytes)) - 1;
    indices.set(source, index);
    return fileAt(index);
  });
  const stream = nextStream?.();
  return typeof json === 'string' ? { json, buffers, stream } : json.then((text) => ({ json: text, buffers, stream }));
}

/** Items that fit into one request, and the submission that runs them. */
export interface Part {
  readonly items: string[];
  readonly submission: Submission;
}

/** Uploads the files of `items`, and splits the items into requests. */
export async function partsOf(
  http: Http,
  items: readonly Item[],
  { fields, files: programFiles }: Submission,
  signal: AbortSignal,
): Promise<Part[]> {
  const files = new Map(programFiles);
  const store = async (buffers: readonly Bytes[]): Promise<string[]> => {
    const hashes = await http.waitForQuota(signal, () => storeAll(http, buffers, signal));
    for (const [index, bytes] of buffers.entries()) files.set(String(hashes[index]), bytes);
    return hashes;
  };
  const hashes = await store(items.flatMap(({ buffers }) => buffers));
  const pattern = new RegExp(`${prefix()}(\\d+)`, 'g');
  const parts: Part[] = [];
  let part = { items: [] as string[], bytes: Infinity, files: 0 };
  let used = 0;
  const maxBytes = Math.min(MAX_JOB_BYTES, http.maxRequestBytes);
  for (const { json, buffers, stream } of items) {
    const own = hashes.slice(used, (used += buffers.length));
    let text = own.length === 0 ? json : json.replace(pattern, (_, index) => String(own[Number(index)]));
    let size = text.length;
    if (/[^\0-\x7f]/.test(text)) size = new TextEncoder().encode(text).length;
    if (size > MAX_ITEM_BYTES) {
      const [hash] = await store([new TextEncoder().encode(text)]);
      text = JSON.stringify({ $large: { $file: hash }, files: Object.fromEntries(own.map((it) => [it, { $file: it }])) });
      size = text.length;
    }
    if (stream !== undefined) {
      const head = `{"$stream":"${String(stream)}","item":`;
      text = `${head}${text}}`;
      size += head.length + 1;
    }
    if (part.bytes + size > maxBytes || part.items.length === MAX_JOB_ITEMS || part.files >= MAX_JOB_FILES) {
      part = { items: [], bytes: 0, files: 0 };
      parts.push({ items: part.items, submission: { fields, files } });
    }
    part.items.push(text);
    part.bytes += size + 1;
    part.files += own.length;
  }
  return parts;
}

/** Submits the parts in their order. One that is too large for a proxy is submitted in halves. */
export async function submitAll(http: Http, parts: readonly Part[], submit: (part: Part) => Promise<void>): Promise<void> {
  for (const part of parts) {
    try {
      await submit(part);
    } catch (error) {
      const { items } = part;
      if (items.length < 2 || !http.learnsLimit(error, items.reduce((sum, it) => sum + it.length, 0))) throw error;
      const halves = [items.slice(0, items.length >>> 1), items.slice(items.length >>> 1)];
      await submitAll(http, halves.map((half) => ({ ...part, items: half })), submit);
    }
  }
}
