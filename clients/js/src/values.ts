/**
 * The encoding of values for devices and back: JSON, with bytes as `{"$bytes": "<base64>"}`.
 *
 * Dates become ISO text, sets sorted lists, maps objects. Any other value without a JSON form is rejected with its path.
 */

import { markLargeNumbers, quoteLongIntegers } from './integers.ts';

/** The nesting limit of servers and devices. */
const MAX_DEPTH = 100;

/** Returns a replacement for the base64 form of `bytes`, or `undefined`. `source` is the object that holds them. */
export type Attach = (bytes: Uint8Array, source: object) => object | undefined;

/** Encodes a value as JSON, asynchronously if it has Blobs to read. The second argument names it in errors. */
export function encode(value: unknown, label: string, attach?: Attach): string | Promise<string> {
  const blobs = new Map<Blob, Uint8Array | null>();
  const write = (): string => new Writer(label, blobs, attach).write(value);
  const text = write();
  return blobs.size === 0 ? text : readBlobs(blobs).then(write);
}

async function readBlobs(blobs: Map<Blob, Uint8Array | null>): Promise<void> {
  for (const blob of blobs.keys()) blobs.set(blob, new Uint8Array(await blob.arrayBuffer()));
}

/** Parses JSON, and turns `$bytes` objects into `Uint8Array`s and long integers into strings. */
export function decode(text: string): unknown {
  const json = quoteLongIntegers(text);
  return json.includes('"$bytes"') ? JSON.parse(json, revived) : JSON.parse(json);
}

/** Does the same for a value that is already parsed. Writing it as JSON again would lose its infinities. */
export function withBytes(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(withBytes);
  return revived('', Object.fromEntries(Object.entries(value).map(([name, it]) => [name, withBytes(it)])));
}

function revived(_name: string, value: unknown): unknown {
  const base64 = (value as { $bytes?: unknown } | null)?.$bytes;
  if (typeof base64 !== 'string') return value;
  try {
    return Uint8Array.fromBase64(base64);
  } catch {
    // An object with invalid base64 is left as it is.
    return value;
  }
}

class Writer {
  readonly #label: string;
  readonly #blobs: Map<Blob, Uint8Array | null>;
  readonly #attach: Attach | undefined;
  /** The stack of enclosing objects: the originals, their converted forms, and their names. */
  readonly #given: object[] = [];
  readonly #shapes: object[] = [];
  readonly #names: string[] = [];

  constructor(label: string, blobs: Map<Blob, Uint8Array | null>, attach: Attach | undefined) {
    this.#attach = attach;
    this.#label = label;
    this.#blobs = blobs;
  }

  write(value: unknown): string {
    const replace = (holder: object, name: string, converted: unknown): unknown =>
      this.#replacement(holder, name, converted);
    const text = JSON.stringify(value, function (this: object, name: string, converted: unknown) {
      return replace(this, name, converted);
    }) as string | undefined;
    return markLargeNumbers(text ?? 'null');
  }

  /** Returns the value to write for a member of `holder`. `converted` is the result of its `toJSON`. */
  #replacement(holder: object, name: string, converted: unknown): unknown {
    while (this.#shapes.length > 0 && this.#shapes.at(-1) !== holder) {
      this.#given.pop();
      this.#shapes.pop();
      this.#names.pop();
    }
    const given: unknown = Reflect.get(holder, name);
    // Node's Buffer has a `toJSON`, but is bytes like any other.
    const value = given instanceof Uint8Array ? given : converted;
    if (typeof value === 'function') this.#reject(name, 'a function');
    if (typeof value === 'symbol') this.#reject(name, 'a symbol');
    if (typeof value === 'bigint') this.#reject(name, 'a BigInt: send it as text');
    if (typeof value === 'number' && !Number.isFinite(value)) this.#reject(name, `${String(value)}: send null or text`);
    // An undefined property is left out, and so stays undefined. An undefined item, as of `Array(9)`, is only counted.
    if (value === undefined && Array.isArray(holder)) this.#reject(name, 'undefined: send null');
    if (typeof value !== 'object' || value === null) return value;
    if (this.#given.includes(value)) this.#reject(name, 'an object that contains itself');
    if (this.#given.length > MAX_DEPTH) this.#reject(name, `more than ${String(MAX_DEPTH)} levels deep`);
    const shape = this.#shapeOf(value, name);
    this.#given.push(value);
    this.#shapes.push(shape);
    this.#names.push(name);
    return shape;
  }

  #shapeOf(object: object, name: string): object {
    const kind = Object.prototype.toString.call(object).slice(8, -1);
    if (kind === 'Object' || kind === 'Array') return object;
    if (object instanceof Uint8Array) return this.#shapeOfBytes(object, object);
    if (object instanceof Uint8ClampedArray || object instanceof ArrayBuffer) {
      return this.#shapeOfBytes(new Uint8Array(object), object);
    }
    if (object instanceof Blob) return this.#shapeOfBlob(object);
    if (object instanceof Set) return sorted(object);
    if (object instanceof Map) return this.#shapeOfMap(object, name);
    if (ArrayBuffer.isView(object) && !(object instanceof DataView)) return Array.from(object as Float64Array);
    if (Object.keys(object).length === 0) this.#reject(name, `of type ${kind}`);
    return object;
  }

  #shapeOfBlob(blob: Blob): object {
    const bytes = this.#blobs.get(blob);
    if (bytes === undefined) this.#blobs.set(blob, null);
    return bytes ? this.#shapeOfBytes(bytes, blob) : {};
  }

  #shapeOfBytes(bytes: Uint8Array, source: object): object {
    return { $bytes: this.#attach?.(bytes, source) ?? bytes.toBase64() };
  }

  #shapeOfMap(map: ReadonlyMap<unknown, unknown>, name: string): object {
    const isPlain = Array.from(map.keys()).every((key) => typeof key === 'string' || typeof key === 'number');
    if (!isPlain) this.#reject(name, 'a Map with non-string keys');
    return Object.fromEntries(map as ReadonlyMap<string, unknown>);
  }

  #reject(name: string, what: string): never {
    throw new TypeError(`${this.#pathOf(name)} is ${what}, and cannot travel to other devices`);
  }

  #pathOf(name: string): string {
    const names = [...this.#names, name].slice(1);
    return this.#label + names.map((it) => (/^\d+$/.test(it) ? `[${it}]` : `.${it}`)).join('');
  }
}

/** Sorts a set in the same order as devices do. */
function sorted(set: ReadonlySet<unknown>): unknown[] {
  const members = Array.from(set) as number[];
  return members.sort((a, b) => (a < b ? -1 : Number(a > b)));
}
