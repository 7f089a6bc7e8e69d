/** Builds the source of a program from a function and the values that it uses. */

import { encode } from './values.ts';

/** A function that runs on a device. */
export type Remote<Args extends readonly unknown[], Result> = (...args: Args) => Result;

/** The outer variables that a function uses, by name. */
export type Uses = Readonly<Record<string, unknown>>;

/** The parameter `job` of a function that runs on a device. `State` is what it saves in checkpoints. */
export interface RunningJob<State = unknown> {
  /** Reports the finished part of this call, from 0 to 1. */
  progress(fraction: number): void;
  /** Saves a state from which another device can resume this call. */
  checkpoint(state: State): void;
  /** The last checkpoint, if this call was resumed. */
  readonly restored: State | undefined;
}

/** A program with the files that it reads. */
export interface Source {
  readonly code: string;
  readonly files: ReadonlyMap<string, Uint8Array<ArrayBuffer>>;
}

/** Constants with more bytes than this are sent as files. */
const MAX_INLINE_CONSTANT = 8 << 10;
const IDENTIFIER = /^[\p{ID_Start}$_][\p{ID_Continue}$\u200c\u200d]*$/u;
const RESERVED = new Set(
  (
    'arguments await break case catch class const continue debugger default delete do else enum eval export extends ' +
    'false finally for function if implements import in instanceof interface let new null package private protected ' +
    'public return static super switch this throw true try typeof var void while with yield'
  ).split(' '),
);

/** The default export for each kind of call. `NAME` stands for the user's function. */
const CALLS = {
  /** An item of `map`. */
  item: '(item, job) => NAME($item(item), job.args.offset + job.index)',
  /** An item of `map`, for a function that declares a third parameter without a default value. */
  itemWithJob: '(item, job) => NAME($item(item), job.args.offset + job.index, job)',
  /** A call of `submit`, whose item is the argument list. */
  arguments: '(item) => NAME(...$item(item))',
  /** A function that is passed to `run`. */
  shard: 'NAME',
  /** Like `shard`, with oversized args sent as the constant `$args`. Spreading `job` would read `restored`. */
  shardWithArgs:
    '(item, job) => NAME(item, Object.create(Object.getPrototypeOf(job), ' +
    '{ ...Object.getOwnPropertyDescriptors(job), args: { value: $args, enumerable: true } }))',
};

/**
 * Helpers in every program. They decode constants, and the items that `items.ts` sends as files. esbuild, and so tsx,
 * wraps functions in `__name`.
 */
const PRELUDE = `
const $value = (text, files) => JSON.parse(text, (_, value) => typeof value?.$bytes === 'string'
  ? Uint8Array.from(atob(value.$bytes), (char) => char.charCodeAt(0)) : files?.[value?.$bytes?.$file]?.bytes() ?? value);
const $item = (item) => item?.$large === undefined ? item : $value(item.$large.text(), item.files);
const __name = (it) => it;
`;

/**
 * Builds the source code that devices run to call `fn`. The function's own text comes first, so that line numbers in
 * errors match it. If `hasStreams` is true, the code expects each input item to be wrapped in an object that also has
 * the id of the item's random number stream.
 */
export async function sourceOf(fn: unknown, uses: Uses, call: keyof typeof CALLS, hasStreams = false): Promise<Source> {
  const expression = callableOf(fn);
  const own = (fn as { name: string }).name;
  const name = isName(own) && !(own in uses) ? own : '$function';
  const files = new Map<string, Uint8Array<ArrayBuffer>>();
  const constants: string[] = [];
  for (const [used, value] of Object.entries(uses)) {
    if (!isName(used)) throw new TypeError(`uses has the name '${used}', which is not a valid identifier`);
    constants.push(`const ${used} = ${await constantOf(value, used, files)};\n`);
  }
  const caller = CALLS[call].replace('NAME', () => name);
  const exported = hasStreams ? `($wrapped, $job) => (${caller})($wrapped.item, $job)` : caller;
  const code = `const ${name} = ${expression};${PRELUDE}${constants.join('')}export default ${exported};\n`;
  return { code, files };
}

const isName = (text: string): boolean => IDENTIFIER.test(text) && !RESERVED.has(text);

async function constantOf(
  value: unknown,
  name: string,
  files: Map<string, Uint8Array<ArrayBuffer>>,
): Promise<string> {
  if (typeof value === 'function') return expressionOf(value, `uses.${name}`);
  const path = `uses/${String(files.size)}`;
  const file = `globalThis.files[${JSON.stringify(path)}]`;
  if (value instanceof Uint8Array && value.length > MAX_INLINE_CONSTANT) {
    files.set(path, new Uint8Array(value));
    return `${file}.bytes()`;
  }
  if (value === undefined) return 'undefined';
  const json = await encode(value, `uses.${name}`);
  if (json.length <= MAX_INLINE_CONSTANT) return `$value(${JSON.stringify(json)})`;
  files.set(path, new TextEncoder().encode(json));
  return `$value(${file}.text())`;
}

/** Returns a function's source as an expression. Throws for a class, and for a function without usable source. */
export function callableOf(fn: unknown): string {
  if (typeof fn !== 'function') throw new TypeError(`${describe(fn)} is not a function`);
  const label = fn.name === '' ? 'The function' : fn.name;
  const expression = expressionOf(fn, label);
  if (/^\(class\b/.test(expression)) {
    throw new TypeError(`${label} is a class: pass a function that instantiates it, and the class in 'uses'`);
  }
  return expression;
}

function describe(value: unknown): string {
  return typeof value === 'string' ? `'${value}'` : value === null ? 'null' : `A value of type ${typeof value}`;
}

const GAP = String.raw`(?:\s|/\*[^]*?\*/|//.*\n)*`;
const FUNCTION_OR_CLASS = new RegExp(`^(?:async\\b${GAP})?function\\b|^class(?=[\\s{/])`);
const ARROW = new RegExp(`^(?:async\\b${GAP})?(?:\\(|[\\p{ID_Start}$_][\\p{ID_Continue}$]*${GAP}=>)`, 'u');
const METHOD = new RegExp(`^(?:async\\b${GAP}(?=[^(]))?\\*?${GAP}(?:[\\p{ID_Start}$_'"\\d])`, 'u');

function expressionOf(fn: { readonly name: string }, label: string): string {
  const source = Function.prototype.toString.call(fn);
  if (/\{\s*\[native code\]\s*\}\s*$/.test(source)) {
    const advice = fn.name.startsWith('bound ')
      ? 'is bound to an object: pass a function that takes the object as an argument'
      : 'is built in and has no source: call it from a function of your own';
    throw new TypeError(`${label} cannot travel, because it ${advice}`);
  }
  if (FUNCTION_OR_CLASS.test(source) || ARROW.test(source)) return `(${source})`;
  if (METHOD.test(source)) return `Object.values({ ${source} })[0]`;
  throw new TypeError(`${label} is a method with a private or computed name, and cannot travel: wrap it in a function`);
}
