/**
 * Keeps the client's API key out of everything that devices get, and warns of other secrets in it.
 *
 * Content is searched as bytes, after it is encoded and before it is hashed or compressed. So code, arguments, files,
 * datasets and options all pass the same check.
 */

import { warn } from './errors.js';
import { commandLine, environment } from './platform.js';

type Bytes = Uint8Array<ArrayBuffer>;

const SECRET_NAME = /token(?!i[sz])|secret|passw|passphrase|credential|(?:api|access|private)key|(?:^|[-_])(?:key|pass)(?:$|[-_])/i;
/** Matches the names of variables and options that hold the path of a secret, not the secret itself. */
const LOCATION_NAME = /[-_](?:file|path|dir)$/i;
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
/** An API key found in outgoing content is overwritten with this letter, which is valid in any name, string or URL. */
const MASK = 'x';

const KEY_WARNING = `Your API key is in the code or data for devices, so they get '${MASK.repeat(4)}…' in its place. Send only the values that they need`;

const encoder = new TextEncoder();

/** A byte pattern to search for: one encoding of a secret. */
interface Needle {
  readonly bytes: Uint8Array;
  readonly warning: string;
  /** The bytes that overwrite a match. Only API keys are masked; other secrets just cause a warning. */
  readonly mask?: Uint8Array;
}

/** Masks API keys in one client's outgoing content, and warns of other secrets. Each warning appears once. */
export class SecretFilter {
  readonly #key: string;
  readonly #allowed = new Set<string>();
  readonly #warned = new Set<string>();

  constructor(key: string) {
    this.#key = key.trim();
  }

  /** Suppresses the warning about values that the caller sends on purpose. API keys are masked regardless. */
  allow(values: readonly string[]): void {
    for (const value of values) this.#allowed.add(URL_PASSWORD.exec(value)?.[1] ?? value);
  }

  /** Returns `content`, or a copy of the same length in which API keys are masked. */
  bytes(content: Bytes): Bytes {
    let filtered = content;
    for (const [{ warning, mask }, position] of occurrences(this.#needles(), content)) {
      if (!this.#warned.has(warning)) warn(warning);
      this.#warned.add(warning);
      if (mask === undefined) continue;
      if (filtered === content) filtered = new Uint8Array(content);
      filtered.set(mask, position);
    }
    return filtered;
  }

  /** Masks API keys and warns of other secrets, as the method `bytes` does, in content that arrives in chunks. */
  async *stream(chunks: AsyncIterable<Bytes>): AsyncGenerator<Bytes> {
    let held = new Uint8Array();
    for await (const chunk of chunks) {
      const joined = new Uint8Array(held.length + chunk.length);
      joined.set(held);
      joined.set(chunk, held.length);
      const filtered = this.bytes(joined);
      yield filtered.subarray(0, -OVERLAP_BYTES);
      held = filtered.subarray(-OVERLAP_BYTES);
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
    const needles = keys.flatMap(keyNeedles);
    for (const [name, value] of others) {
      const warning = `The value of ${name} is in the code or data for devices, whose owners can read it. If it is a secret, leave it out`;
      if (this.#allowed.has(value) || this.#warned.has(warning) || keys.includes(value)) continue;
      needles.push(...[...textForms(value), ...base64Forms(value)].map((text) => ({ bytes: encoder.encode(text), warning })));
    }
    return needles;
  }
}

/**
 * Yields each occurrence of the byte patterns `needles` in `content`, with its position, in one pass. For speed, it
 * samples four bytes at regular intervals, which are short enough that a sample falls inside every occurrence.
 */
function* occurrences(needles: readonly Needle[], content: Uint8Array): Generator<[Needle, number]> {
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
      if (needle.bytes.every((byte, index) => content[at - offset + index] === byte)) yield [needle, at - offset];
    }
  }
}

function keyNeedles(key: string): Needle[] {
  const base64Masks = base64Forms(MASK.repeat(encoder.encode(key).length));
  const needle = (text: string, mask?: string): Needle => {
    const bytes = encoder.encode(text);
    return { bytes, warning: KEY_WARNING, mask: encoder.encode(mask ?? MASK.repeat(bytes.length)) };
  };
  return [...textForms(key).map((text) => needle(text)), ...base64Forms(key).map((text, index) => needle(text, base64Masks[index]))];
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
  const binary = Array.from(encoder.encode(value), (byte) => String.fromCharCode(byte)).join('');
  return [0, 1, 2].map((offset) =>
    btoa('\0'.repeat(offset) + binary).slice(Math.ceil((offset * 4) / 3), Math.floor(((offset + binary.length) * 4) / 3)),
  );
}

/** Selects the values whose names suggest a secret, and the passwords in URLs. */
function namedSecrets(entries: readonly (readonly [string, string | undefined])[]): [name: string, secret: string][] {
  return entries.flatMap(([name, value = '']): [string, string][] => {
    const secret = URL_PASSWORD.exec(value)?.[1] ?? (SECRET_NAME.test(name) && !LOCATION_NAME.test(name) ? value : '');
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
