/**
 * Builds submissions from programs and functions. Small parts are inline, and large ones are uploaded as files first.
 */

import { type Source, type Uses, sourceOf } from './functions.ts';
import type { Http } from './http.ts';
import type { JobOptions, Reducer, Submission } from './jobs.ts';
import { checkProgramSize, checkSize } from './limits.ts';
import { openFile } from './platform.ts';
import { storeAll } from './storage.ts';
import { encode } from './values.ts';

type Bytes = Uint8Array<ArrayBuffer>;

/** A file that job code reads: its path, or its bytes. */
export type FileContent = string | URL | Blob | ArrayBuffer | Uint8Array;

/** Files by their names in job code, as in `files['model.json'].json()`. */
export type Files = Readonly<Record<string, FileContent>>;

/** The inline limit for code and for args. Servers accept 32 KiB of each by default. */
const MAX_INLINE_BYTES = 16 << 10;
const MAX_NAME_LENGTH = 120;
/** The directory of the files that `cluster bundle` generates. */
const BUNDLED = '.cluster/';

/** The time zone and locale of this process. Node reports placeholders if `TZ` or `LANG` is empty, and devices know none of them. */
function ownRegion(): { timeZone: string; locale: string } {
  const { timeZone = 'UTC', locale } = Intl.DateTimeFormat().resolvedOptions() as Partial<Intl.ResolvedDateTimeFormatOptions>;
  return {
    timeZone: timeZone === 'Etc/Unknown' ? 'UTC' : timeZone,
    locale: locale === undefined || /^und\b/.test(locale) ? 'en-US' : locale,
  };
}

/** A builder for a submission, which uploads its files. */
export class Draft {
  readonly #http: Http;
  readonly #signal: AbortSignal | undefined;
  readonly #fields: Record<string, unknown>;
  readonly #names: Record<string, string> = {};
  readonly #files = new Map<string, Bytes>();

  constructor(http: Http, fields: JobOptions, signal?: AbortSignal) {
    this.#http = http;
    this.#signal = signal;
    http.secrets.allow(Object.values(fields.env ?? {}));
    const { timeZone, locale } = ownRegion();
    this.#fields = { ...fields, timeZone: fields.timeZone ?? timeZone, locale: fields.locale ?? locale };
  }

  /** Returns a submission with further fields. It can be called any number of times. */
  with(fields: Readonly<Record<string, unknown>>): Submission {
    const files = Object.keys(this.#names).length === 0 ? {} : { files: this.#names };
    return { fields: { ...this.#fields, ...files, ...fields }, files: this.#files };
  }

  async addFiles(files: Files): Promise<void> {
    const opened = new Map<string, FileContent>();
    for (const [name, given] of Object.entries(files)) {
      const content = typeof given === 'string' || given instanceof URL ? await openFile(given) : given;
      await checkSize(this.#http, 'file', `files['${name}']`, sizeOf(content), this.#signal);
      opened.set(name, content);
    }
    for (const [name, content] of opened) {
      const [bytes, given] = [await bytesOf(content, name), files[name]];
      this.#http.secrets.noteName(bytes, name);
      if (typeof given === 'string' || given instanceof URL) this.#http.secrets.noteName(bytes, String(given));
      await this.#addFile(name, bytes);
    }
  }

  async #addFile(name: string, bytes: Bytes): Promise<void> {
    if (name.startsWith(BUNDLED)) this.#http.secrets.markBundled(bytes);
    this.#names[name] = await this.#store(bytes);
  }

  async #store(bytes: Bytes): Promise<string> {
    const [hash = ''] = await storeAll(this.#http, [bytes], this.#signal);
    this.#files.set(hash, bytes);
    return hash;
  }

  /** Sets the program that `sourceOf` has built from a function. */
  async setSource({ code, files }: Source): Promise<void> {
    for (const [name, bytes] of files) await this.#addFile(name, bytes);
    await this.#setCode(code);
  }

  async #setCode(code: string): Promise<void> {
    const bytes = new TextEncoder().encode(code);
    checkProgramSize(bytes.length);
    if (bytes.length > MAX_INLINE_BYTES) this.#fields['program'] = await this.#store(bytes);
    else this.#fields['code'] = code;
  }

  /** Sets the program of `run`: a function, a file's path, or source text. */
  async setProgram(program: unknown, uses: Uses, args: unknown): Promise<void> {
    const json = args === undefined ? '' : await encode(args, 'args');
    const isLarge = json.length > MAX_INLINE_BYTES;
    if (args !== undefined && !isLarge) this.#fields['args'] = JSON.parse(json);
    if (typeof program === 'function') {
      this.#fields['name'] ??= nameOf(program);
      return this.setSource(await (isLarge ? sourceOf(program, { ...uses, $args: args }, 'shardWithArgs') : sourceOf(program, uses, 'shard')));
    }
    if (Object.keys(uses).length > 0) {
      throw new TypeError("'uses' applies only to functions: a program must be self-contained");
    }
    const { code, language } = await this.#read(program);
    if (!isLarge) return code === null ? undefined : this.#setCode(code);
    if (language !== 'javascript' || code === null || MODULE.test(code)) {
      const advice = "pass them as files: { 'args.json': … }, and read them there with files['args.json'].json()";
      throw new TypeError(`args are ${String(json.length)} bytes, too large for a request: ${advice}`);
    }
    await this.#addFile(ARGS_FILE, new TextEncoder().encode(json));
    return this.#setCode(READ_ARGS + code);
  }

  /** Reads the text of a program. A WebAssembly program has none, and is uploaded instead. */
  async #read(program: unknown): Promise<{ code: string | null; language: Language }> {
    if (!isPath(program)) {
      if (typeof program !== 'string') throw new TypeError('Give a program as a path, as source text or as a function');
      return { code: program, language: (this.#fields['language'] ?? 'javascript') as Language };
    }
    const path = program instanceof URL ? program.pathname : program;
    const language = languageOf(path);
    this.#fields['language'] ??= language;
    this.#fields['name'] ??= path.split(/[/\\]/).at(-1)?.slice(-MAX_NAME_LENGTH);
    const content = await openFile(program);
    await checkSize(this.#http, 'file', path, content.size, this.#signal);
    if (language !== 'wasm') return { code: await content.text(), language };
    this.#fields['program'] = await this.#store(new Uint8Array(await content.arrayBuffer()));
    return { code: null, language };
  }
}

const ARGS_FILE = 'args/args.json';
/** Code that loads oversized args. It is put on the script's first line, so that line numbers stay the same. */
const READ_ARGS =
  `args = JSON.parse(globalThis.files["${ARGS_FILE}"].text(), (_, it) => typeof it?.$bytes === "string" ` +
  '? Uint8Array.from(atob(it.$bytes), (char) => char.charCodeAt(0)) : it); ';
const MODULE = /^[ \t]*export\s+(?:default\b|\{)/m;

/** Matches a program's path: one line that has a known extension, and does not look like code. */
const PATH = /^(?!\s*(?:await|const|export|let|return|throw)\s)[^\n;{}=]+\.(?:[cm]?[jt]s|py|wasm)$/i;

export const isPath = (program: unknown): program is string | URL =>
  program instanceof URL || (typeof program === 'string' && PATH.test(program));

type Language = 'javascript' | 'python' | 'wasm';

function languageOf(path: string): Language {
  const ending = path.split('.').at(-1)?.toLowerCase() ?? '';
  if (ending.endsWith('ts')) throw new TypeError(`${path}: TypeScript is bundled only from a local file; compile it first`);
  return ending === 'py' ? 'python' : ending === 'wasm' ? 'wasm' : 'javascript';
}

/** Returns the default name of a job that runs a function. */
export function nameOf(fn: { readonly name: string }): string {
  return fn.name === '' ? 'function' : fn.name.slice(0, MAX_NAME_LENGTH);
}

/** Returns 0 for a value that `bytesOf` rejects. */
function sizeOf(content: unknown): number {
  if (content instanceof Blob) return content.size;
  return content instanceof ArrayBuffer || content instanceof Uint8Array ? content.byteLength : 0;
}

export async function bytesOf(content: FileContent, name: string): Promise<Bytes> {
  if (typeof content === 'string' || content instanceof URL) content = await openFile(content);
  if (content instanceof Blob) content = await content.arrayBuffer();
  if (content instanceof ArrayBuffer || content instanceof Uint8Array) return new Uint8Array(content);
  throw new TypeError(`files['${name}'] must be a path, a Blob or bytes`);
}

/** Expands a reducer's shorthand, such as `sum:hits,samples` or `min:x`, into the object that the API expects. */
export function reducerOf(reducer: Reducer): object {
  if (typeof reducer !== 'string') return reducer;
  const [type = '', fields] = reducer.split(/:(.*)/s);
  if (fields === undefined) return { type };
  if (type === 'min' || type === 'max') return { type, field: fields.trim() };
  const [, field, count = '1'] = /^([^,]*)(?:,\s*(\d+))?$/.exec(fields.trim()) ?? [];
  if ((type === 'top' || type === 'bottom') && field !== undefined) return { type, field, count: Number(count) };
  if (type === 'sum' || type === 'mean') return { type, fields: fields.split(',').map((field) => field.trim()) };
  throw new TypeError(`The reducer '${reducer}' has parameters: write it as { type: '${type}', … }`);
}
