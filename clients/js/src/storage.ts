/**
 * Uploads files (addressed by their SHA-256) and datasets, and builds the request bodies that submit jobs. All this
 * content passes through the `SecretSearch`.
 *
 * Large input is uploaded in parts, each a file of its own. The server keeps the parts, so a repeated upload skips
 * those that have already arrived.
 */

import { ClusterError } from './errors.ts';
import type { Http, Request } from './http.ts';
import { sendFile } from './resumable.ts';

type Bytes = Uint8Array<ArrayBuffer>;

/** Options for parsing a file as a dataset. The server detects any that are left out. */
export interface Reading {
  readonly format?: 'auto' | 'ndjson' | 'json' | 'csv' | 'xlsx' | 'lines' | 'parquet' | 'grid';
  /** The file's name, whose extension implies a format. A path or a `File` has its own. */
  readonly name?: string;
  /** Types of columns, such as `zip:text,price:number`. */
  readonly types?: string;
  /** The line of a table's header, lines such as `1-2` if a row of units follows it, or `none`. */
  readonly header?: number | `${number}-${number}` | 'none';
  /** The separator between cells: a character, or `tab`. */
  readonly delimiter?: string;
  /** The sheet of a workbook. */
  readonly sheet?: string;
  /** The text encoding, such as `windows-1252`. */
  readonly encoding?: string;
  /** With `none`, `"` is an ordinary character. */
  readonly quote?: 'auto' | 'double' | 'none';
  /** Lines that start with this character are skipped. */
  readonly comment?: string;
  /** With `fill`, rows may omit their last empty cells. */
  readonly ragged?: 'reject' | 'fill';
  /** Whether rows of totals are left out or are items, or the lines to leave out. By default they are an error. */
  readonly totals?: 'reject' | 'skip' | 'keep' | readonly number[];
  /** Whether the cells that a merged cell covers get its value. */
  readonly merged?: 'fill' | 'empty';
  /** Whether the rows that a workbook hides are left out or are items. */
  readonly filtered?: 'skip' | 'keep';
  /** The table's own mark for missing values, such as `***`. */
  readonly missing?: string;
  /** The key of the list in a JSON object, such as `features`. */
  readonly list?: string;
}

/** A dataset on the server, with a description of how its file was parsed. */
export interface Dataset {
  /** The dataset's id. */
  readonly dataset: string;
  readonly items: number;
  readonly bytes: number;
  readonly format: string;
  readonly columns?: readonly { readonly name: string; readonly type: string }[];
  readonly sample: readonly unknown[];
  readonly notes: readonly string[];
  /** The reasons for which a program that may use `column`, or else any program, is refused. */
  readonly doubts?: readonly { readonly column: string | null; readonly message: string }[];
}

const PIECE_BYTES = 8 << 20;
/** A larger dataset is uploaded as files, because only their uploads can be continued. */
const MAX_DIRECT_BYTES = 1 << 20;
/** From this size on, a HEAD request first checks whether the server has the file. */
const MIN_PROBED_BYTES = 512 << 10;
/** Smaller bodies are not compressed. Of larger files, this much is compressed first to see whether it helps. */
const SAMPLE_BYTES = 16 << 10;
const MAX_REMEMBERED_UPLOADS = 100_000;
/** The timeout for a request with a large body, which may take long on a slow connection. */
const UPLOAD_LIMIT_MS = 15 * 60_000;
/** The timeout for creating a dataset, all of which the server parses before it responds. */
const READ_LIMIT_MS = 60 * 60_000;

/** Uploads a file, and returns its hash. */
export async function storeFile(http: Http, content: Bytes, signal?: AbortSignal): Promise<string> {
  return storeChecked(http, http.secrets.checked(content), signal);
}

async function storeChecked(http: Http, bytes: Bytes, signal?: AbortSignal): Promise<string> {
  return upload(http, bytes, await hashOf(bytes), signal);
}

/** Uploads several files at once, except those that this client has sent before. Returns their hashes. */
export async function storeAll(http: Http, files: readonly Bytes[], signal?: AbortSignal): Promise<string[]> {
  if (http.uploaded.size > MAX_REMEMBERED_UPLOADS) http.uploaded.clear();
  const uploads = new Map<string | null, Promise<string>>();
  let hasFailed = false;
  const store = async (content: Bytes): Promise<string> => {
    if (hasFailed) return '';
    try {
      const bytes = http.secrets.checked(content);
      const known = await hashOf(bytes);
      if (known !== null && http.uploaded.has(known)) return known;
      const uploading = uploads.get(known) ?? upload(http, bytes, known, signal);
      if (known !== null) uploads.set(known, uploading);
      http.uploaded.add(await uploading);
      return await uploading;
    } catch (error) {
      hasFailed = true;
      throw error;
    }
  };
  return Promise.all(files.map((bytes) => http.transfers.run(() => store(bytes))));
}

async function upload(http: Http, bytes: Bytes, hash: string | null, signal?: AbortSignal): Promise<string> {
  const path = hash === null ? '/api/files' : `/api/files/${hash}`;
  if (hash !== null && bytes.length >= MIN_PROBED_BYTES && (await isStored(http, path, signal))) return hash;
  const { body, ...content } = await bodyOf(bytes, 'application/octet-stream');
  const id = body === bytes ? hash : await hashOf(body);
  const stored = await sendFile(http, { ...content, method: hash === null ? 'POST' : 'PUT', path, signal }, body, id ?? undefined);
  return hash ?? stored;
}

type Content = Pick<Request, 'headers' | 'limitMs'> & { readonly body: Bytes };

async function bodyOf(bytes: Bytes, type: string): Promise<Content> {
  const plain = { body: bytes, headers: { 'content-type': type } };
  if (bytes.length <= SAMPLE_BYTES) return plain;
  const middle = (bytes.length - SAMPLE_BYTES) >>> 1;
  const sample = await gzipped(bytes.subarray(middle, middle + SAMPLE_BYTES));
  if (sample.length > 0.9 * SAMPLE_BYTES) return { ...plain, limitMs: UPLOAD_LIMIT_MS };
  return { body: await gzipped(bytes), headers: { ...plain.headers, 'content-encoding': 'gzip' }, limitMs: UPLOAD_LIMIT_MS };
}

/** Builds a JSON request body, compressed if that helps. */
export async function jsonBody(http: Http, json: string): Promise<Content> {
  return bodyOf(http.secrets.checkedJob(json), 'application/json');
}

async function isStored(http: Http, path: string, signal?: AbortSignal): Promise<boolean> {
  try {
    await http.request({ method: 'HEAD', path, signal });
    return true;
  } catch (error) {
    if (error instanceof ClusterError && error.status === 404) return false;
    throw error;
  }
}

/** Returns the SHA-256 in hexadecimal, or `null` on pages served over plain HTTP, which have no `crypto.subtle`. */
export async function hashOf(bytes: Bytes): Promise<string | null> {
  const { subtle } = crypto as { subtle?: SubtleCrypto };
  if (subtle === undefined) return null;
  return new Uint8Array(await subtle.digest('SHA-256', bytes)).toHex();
}

async function gzipped(bytes: Bytes): Promise<Bytes> {
  const stream = new Blob([bytes]).stream().pipeThrough(new CompressionStream('gzip'));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

/** Uploads a file's content, and has the server parse it as a dataset. */
export async function createDataset(
  http: Http,
  content: Blob | AsyncIterable<Bytes>,
  reading: Reading,
  signal?: AbortSignal,
): Promise<Dataset> {
  const parameters = Object.entries(reading).map(([name, value]) => [name, String(value)]);
  const path = `/api/datasets?${new URLSearchParams(parameters).toString()}`;
  const request = { method: 'POST', path, signal, limitMs: READ_LIMIT_MS } as const;
  let first: Bytes = new Uint8Array();
  const files: string[] = [];
  for await (const piece of pieces(http.secrets.stream(content instanceof Blob ? slices(content) : content, PIECE_BYTES))) {
    if (files.length === 0 && piece.length <= MAX_DIRECT_BYTES) first = piece;
    else files.push(await storeChecked(http, piece, signal));
  }
  if (files.length === 0) {
    const headers = { 'content-type': 'application/octet-stream', 'content-encoding': 'gzip' };
    const body = await gzipped(first);
    try {
      return (await http.request({ ...request, headers, body })) as Dataset;
    } catch (error) {
      if (!http.learnsLimit(error, body.length)) throw error;
    }
    files.push(await storeChecked(http, first, signal));
  }
  const headers = { 'content-type': 'application/vnd.cluster.files+json' };
  return (await http.request({ ...request, headers, body: JSON.stringify({ files }) })) as Dataset;
}

async function* slices(blob: Blob): AsyncGenerator<Bytes> {
  for (let at = 0; at < blob.size; at += PIECE_BYTES) {
    yield new Uint8Array(await blob.slice(at, at + PIECE_BYTES).arrayBuffer());
  }
}

/** Regroups a stream into parts of a fixed size, so that their hashes are the same in every run. */
async function* pieces(chunks: AsyncIterable<Bytes>): AsyncGenerator<Bytes> {
  let piece = new Uint8Array(PIECE_BYTES);
  let length = 0;
  for await (let chunk of chunks) {
    while (chunk.length > 0) {
      const part = chunk.subarray(0, PIECE_BYTES - length);
      piece.set(part, length);
      length += part.length;
      chunk = chunk.subarray(part.length);
      if (length === PIECE_BYTES) {
        yield piece;
        piece = new Uint8Array(PIECE_BYTES);
        length = 0;
      }
    }
  }
  if (length > 0) yield piece.slice(0, length);
}
