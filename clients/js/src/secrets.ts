/**
 * Refuses to send secrets to devices: the client's API key, the secrets of this process, and those that the `Scanner` finds.
 *
 * Content is searched as bytes, after it is encoded and before it is hashed or compressed. So code, arguments, files,
 * datasets and options all pass the same check.
 */

import { commandLine, environment, isLocalPath } from './platform.ts';
import patterns from './secret-patterns.ts';
import { Rules, Scanner, anyOf, snakeCase } from './secret-scanner.js';

type Bytes = Uint8Array<ArrayBuffer>;

const RULES = new Rules(patterns);
const SECRET_NAME = anyOf(patterns.variables.secret);
/** These names can be harmless, as in `--sort-key customer`, so a plain word is no secret under them. */
const AMBIGUOUS_NAME = anyOf(patterns.variables.ambiguous);
const PLAIN_WORD = anyOf(patterns.variables.plain);
/** Matches the names of variables and options that describe a secret, but do not hold it. */
const REFERENCE_NAME = anyOf(patterns.variables.reference);
const URL_PASSWORD = anyOf(patterns.variables.urlPassword);
/** Small buffers are part of a job's JSON, or of a string in it. */
const INLINE_BYTES = /"\$bytes\\*":\\*"([A-Za-z0-9+/]+)/g;
/** A shorter API key is not searched for, because it could match unrelated data. */
const MIN_KEY_LENGTH = 8;
/** The chunks of a stream overlap by this much, so that a secret on a boundary is found. */
const OVERLAP_BYTES = 16 << 10;
/**
 * The search for secrets samples the content at intervals of at most this many bytes. A longer interval needs a larger
 * lookup table, which would cost more time than it saves.
 */
const MAX_STRIDE = 13;

const KEY_PROBLEM = 'Your API key is in the code or data for devices, so it was not sent. Send only the values that they need';

const encoder = new TextEncoder();

/** A byte pattern to search for: one encoding of a secret. */
interface Needle {
  readonly bytes: Uint8Array;
  readonly problem: string;
}

/** Searches one client's outgoing content. */
export class SecretSearch {
  readonly #key: string;
  readonly #allowedNames: readonly string[];
  readonly #allowedValues = new Set<string>();
  /** The columns in the jobs so far. The last job of a map may have too few rows to show them. */
  readonly #columns = new Set<string>();
  readonly #bundled = new WeakSet<Bytes>();
  readonly #configurations = new WeakSet<Bytes>();

  /** `allowedNames` are the names of the values that the caller sends on purpose. */
  constructor(key: string, allowedNames: readonly string[] = []) {
    this.#key = key.trim();
    this.#allowedNames = allowedNames;
  }

  /** The names of `allowSecrets` and of `CLUSTER_ALLOW_SECRETS`. */
  get allowedNames(): string[] {
    return [...this.#allowedNames, ...(environment()['CLUSTER_ALLOW_SECRETS']?.match(/[^, ]+/g) ?? [])];
  }

  /** Lets values pass that the caller sends on purpose. API keys never do. */
  allow(values: readonly string[]): void {
    for (const value of values) this.#allowedValues.add(value);
  }

  /**
   * Searches a file of `cluster bundle` only for known values. The command has scanned the user's own sources, and the
   * examples in published packages have passwords.
   */
  markBundled(content: Bytes): void {
    this.#bundled.add(content);
  }

  /** Tells the search a name of a file, which may show that its unquoted values are no code. */
  noteName(content: Bytes, name: string): void {
    if (RULES.isConfiguration(name)) this.#configurations.add(content);
  }

  /** Returns a file's `content`, or throws a `TypeError` if it has a secret. */
  checked(content: Bytes): Bytes {
    this.#checkKnown(content);
    const kind = this.#configurations.has(content) ? 'configuration' : 'file';
    if (!this.#bundled.has(content)) this.#checkScanned(new Scanner(RULES, kind), [content]);
    return content;
  }

  /** Does the same for the JSON of a job, which it encodes. */
  checkedJob(json: string): Bytes {
    const content = encoder.encode(json);
    this.#checkKnown(content);
    const buffers = json.matchAll(INLINE_BYTES).flatMap(([, base64 = '']) => (base64.length % 4 === 1 ? [] : [Uint8Array.fromBase64(base64)]));
    this.#checkScanned(new Scanner(RULES, 'file', this.#columns), [content, ...buffers]);
    return content;
  }

  /** Checks a dataset that arrives in chunks, and of which nothing is sent until there are `firstPartBytes`. */
  async *stream(chunks: AsyncIterable<Bytes>, firstPartBytes: number): AsyncGenerator<Bytes> {
    const scanner = new Scanner(RULES, 'rows');
    let [held, bytes] = [new Uint8Array(), 0];
    for await (const chunk of chunks) {
      const joined = new Uint8Array(held.length + chunk.length);
      joined.set(held);
      joined.set(chunk, held.length);
      this.#checkKnown(joined);
      scanner.push(chunk);
      bytes += chunk.length;
      // The first rows alone may not show that a name is a column.
      if (bytes >= firstPartBytes) this.#checkScanned(scanner, []);
      yield joined.subarray(0, -OVERLAP_BYTES);
      held = joined.subarray(-OVERLAP_BYTES);
    }
    scanner.finish();
    this.#checkScanned(scanner, []);
    yield held;
  }

  #checkKnown(content: Bytes): void {
    const found = firstIn(this.#needles(), content);
    if (found !== undefined) throw new TypeError(found.problem);
  }

  /** Scans whole `contents`, and throws for what the scanner has found so far. */
  #checkScanned(scanner: Scanner, contents: readonly Uint8Array[]): void {
    for (const content of contents) {
      scanner.push(content);
      scanner.finish();
    }
    const refused = scanner.findings().filter(({ name, value }) => !this.#isAllowed(name, value));
    if (refused[0] === undefined) return;
    throw new TypeError(problemOf(`The code or data has ${refused[0].description}, which`, refused.map(({ name }) => name)));
  }

  #isAllowed(name: string, value: string): boolean {
    return this.allowedNames.includes(name) || this.#allowedValues.values().some((allowed) => allowed.includes(value));
  }

  /**
   * Returns the byte patterns of all secrets. Reads the environment each time, because a library such as dotenv may set
   * variables late.
   */
  #needles(): Needle[] {
    const variables = environment();
    const keys = [this.#key, variables['CLIENT_API_KEY']?.trim() ?? ''].filter((key) => key.length >= MIN_KEY_LENGTH);
    const others = [...namedSecrets(Object.entries(variables)), ...namedSecrets(optionsOf(commandLine()))];
    for (const [name, value] of others) if (this.allowedNames.includes(name)) this.#allowedValues.add(value);
    const needles = keys.flatMap((key) => needlesOf(formsOf(key), KEY_PROBLEM));
    for (const [name, value] of others) {
      if (this.#isAllowed(name, value) || keys.includes(value)) continue;
      // A plain word or number could occur by chance, so it must be a whole string.
      const forms = PLAIN_WORD.test(value) ? [`"${value}"`, `"${value}\\`] : formsOf(value);
      needles.push(...needlesOf(forms, problemOf(`The value of ${name}`, [name])));
    }
    return needles;
  }
}

/**
 * Returns the first of the byte patterns `needles` that occurs in `content`, in one pass. For speed, it
 * samples four bytes at regular intervals, which are short enough that a sample falls inside every occurrence.
 */
function firstIn(needles: readonly Needle[], content: Uint8Array): Needle | undefined {
  const viewOf = ({ buffer, byteOffset, length }: Uint8Array): DataView => new DataView(buffer, byteOffset, length);
  const stride = Math.min(MAX_STRIDE, ...needles.map(({ bytes }) => bytes.length - 3));
  const candidates = new Map<number, [needle: Needle, offset: number][]>();
  for (const needle of needles) {
    const view = viewOf(needle.bytes);
    for (let offset = 0; offset < stride; offset += 1) {
      const word = view.getInt32(offset);
      candidates.set(word, [...(candidates.get(word) ?? []), [needle, offset]]);
    }
  }
  const view = viewOf(content);
  for (let at = 0; at + 4 <= content.length; at += stride) {
    const found = candidates.get(view.getInt32(at));
    if (found === undefined) continue;
    for (const [needle, offset] of found) {
      if (needle.bytes.every((byte, index) => content[at - offset + index] === byte)) return needle;
    }
  }
  return undefined;
}

function problemOf(subject: string, names: readonly string[]): string {
  const list = Array.from(new Set(names), (name) => `'${name}'`).join(', ');
  const advice = `Leave it out, or allow it with new Cluster({ allowSecrets: [${list}] })`;
  return `${subject} looks like a secret, so it was not sent to devices, whose owners could read it. ${advice}`;
}

function needlesOf(forms: readonly string[], problem: string): Needle[] {
  return forms.map((text) => ({ bytes: encoder.encode(text), problem }));
}

function formsOf(secret: string): string[] {
  return [...textForms(secret), ...base64Forms(secret)];
}

/**
 * Returns the forms in which a secret may appear in text: plain, URL-encoded, and JSON-escaped one to three times. A
 * string constant in a job's code is escaped three times by the time it is in the request body.
 */
function textForms(value: string): string[] {
  const escaped = (text: string): string => JSON.stringify(text).slice(1, -1);
  const forms = [escaped(escaped(escaped(value))), escaped(escaped(value)), escaped(value), encodeURIComponent(value), value];
  return Array.from(new Set(forms));
}

/**
 * Returns the base64 encodings of `value` at each of its three possible alignments within longer data, without the
 * digits that also depend on neighbouring bytes.
 */
function base64Forms(value: string): string[] {
  return [0, 1, 2].map((offset) => {
    const bytes = encoder.encode('\0'.repeat(offset) + value);
    return bytes.toBase64().slice(Math.ceil((offset * 4) / 3), Math.floor((bytes.length * 4) / 3));
  });
}

/** Selects the values whose names suggest a secret, and the passwords in URLs. */
function namedSecrets(entries: readonly (readonly [string, string | undefined])[]): [name: string, secret: string][] {
  return entries.flatMap(([name, value = '']): [string, string][] => {
    const [words, text] = [snakeCase(name), value.trim()];
    const isSecret = SECRET_NAME.test(words) || (AMBIGUOUS_NAME.test(words) && !PLAIN_WORD.test(text));
    const secrets = [URL_PASSWORD.exec(text)?.[1] ?? '', isSecret && !REFERENCE_NAME.test(words) && !isLocalPath(text) ? text : ''];
    return secrets.filter(({ length }) => length >= patterns.minLength && length <= OVERLAP_BYTES).map((secret) => [name, secret]);
  });
}

/** Returns the name and value of each command-line option of the form `--name=value` or `--name value`. */
function optionsOf(words: readonly string[]): [name: string, value: string | undefined][] {
  return words.flatMap((word, index): [string, string | undefined][] => {
    const [, name, value = words[index + 1]] = /^(--?[\w-]+)(?:=(.*))?$/s.exec(word) ?? [];
    return name === undefined || value?.startsWith('--') === true ? [] : [[name, value]];
  });
}
