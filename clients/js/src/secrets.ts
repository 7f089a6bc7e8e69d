/**
 * Refuses to send the client's API key, or another secret of this process, to devices.
 *
 * Content is searched as bytes, after it is encoded and before it is hashed or compressed. So code, arguments, files,
 * datasets and options all pass the same check.
 */

import { commandLine, environment } from './platform.ts';

type Bytes = Uint8Array<ArrayBuffer>;

const SECRET_NAME = /token(?!i[sz])|secret|passw|passphrase|credential|(?:api|access|private)key/i;
/** These names can be harmless, as in `--sort-key customer`, so a plain word is no secret under them. */
const AMBIGUOUS_NAME = /(?:^|[-_])(?:key|pass)(?:$|[-_])/i;
const PLAIN_WORD = /^(?:[a-z_]{1,15}|\d{1,15})$/i;
/** Matches the names of variables and options that describe a secret, but do not hold it. */
const REFERENCE_NAME = /[-_](?:file|path|dir|url|id|name|type|user|username)$/i;
const URL_PASSWORD = /^[\w+.-]+:\/\/[^/:@]*:([^/@]+)@/;
/** Secrets shorter than this are not searched for, because they occur in ordinary data by chance. */
const MIN_SECRET_LENGTH = 8;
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

  /** `allowedNames` are the variables and options whose values the caller sends on purpose. */
  constructor(key: string, allowedNames: readonly string[] = []) {
    this.#key = key.trim();
    this.#allowedNames = allowedNames;
  }

  /** Lets values pass that the caller sends on purpose. API keys never do. */
  allow(values: readonly string[]): void {
    for (const value of values) this.#allowedValues.add(URL_PASSWORD.exec(value)?.[1] ?? value);
  }

  /** Returns `content`, or throws a `TypeError` if it has a secret. */
  checked(content: Bytes): Bytes {
    const found = firstIn(this.#needles(), content);
    if (found !== undefined) throw new TypeError(found.problem);
    return content;
  }

  /** Checks content that arrives in chunks. */
  async *stream(chunks: AsyncIterable<Bytes>): AsyncGenerator<Bytes> {
    let held = new Uint8Array();
    for await (const chunk of chunks) {
      const joined = new Uint8Array(held.length + chunk.length);
      joined.set(held);
      joined.set(chunk, held.length);
      yield this.checked(joined).subarray(0, -OVERLAP_BYTES);
      held = joined.subarray(-OVERLAP_BYTES);
    }
    yield held;
  }

  /**
   * Returns the byte patterns of all secrets. Reads the environment each time, because a library such as dotenv may set
   * variables late.
   */
  #needles(): Needle[] {
    const variables = environment();
    const keys = [this.#key, variables['CLIENT_API_KEY']?.trim() ?? ''].filter((key) => key.length >= MIN_SECRET_LENGTH);
    const others = [...namedSecrets(Object.entries(variables)), ...namedSecrets(optionsOf(commandLine()))];
    for (const [name, value] of others) if (this.#allowedNames.includes(name)) this.#allowedValues.add(value);
    const needles = keys.flatMap((key) => needlesOf(key, KEY_PROBLEM));
    for (const [name, value] of others) {
      if (this.#allowedValues.has(value) || keys.includes(value)) continue;
      const advice = `Leave it out, or allow it with new Cluster({ allowSecrets: ['${name}'] })`;
      needles.push(...needlesOf(value, `The value of ${name} looks like a secret, so it was not sent to devices, whose owners could read it. ${advice}`));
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

function needlesOf(secret: string, problem: string): Needle[] {
  return [...textForms(secret), ...base64Forms(secret)].map((text) => ({ bytes: encoder.encode(text), problem }));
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
    const isSecret = SECRET_NAME.test(name) || (AMBIGUOUS_NAME.test(name) && !PLAIN_WORD.test(value));
    const secret = URL_PASSWORD.exec(value)?.[1] ?? (isSecret && !REFERENCE_NAME.test(name) ? value : '');
    return secret.length >= MIN_SECRET_LENGTH && secret.length <= OVERLAP_BYTES ? [[name, secret]] : [];
  });
}

/** Returns the name and value of each command-line option of the form `--name=value` or `--name value`. */
function optionsOf(words: readonly string[]): [name: string, value: string | undefined][] {
  return words.flatMap((word, index): [string, string | undefined][] => {
    const [, name, value = words[index + 1]] = /^(--?[\w-]+)(?:=(.*))?$/s.exec(word) ?? [];
    return name === undefined || value?.startsWith('--') === true ? [] : [[name, value]];
  });
}
