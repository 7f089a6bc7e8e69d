// @ts-check
/**
 * A scanner that finds secrets by the name beside them, or by their shape. The dashboard loads this file as it is, so it
 * is JavaScript and imports nothing.
 *
 * The command and the Python client have the same algorithm, which `docs/dev/SECRETS.md` describes.
 */

/**
 * The sections of `secret_patterns.json` that the scanner reads.
 * @typedef {object} Patterns
 * @property {string[]} words
 * @property {number} minLength
 * @property {{ file: number, rows: number }} columnValues
 * @property {string[]} references
 * @property {{ name: string[], value: string }[]} names
 * @property {Record<string, string[]>} values
 * @property {string[]} placeholders
 * @property {string[]} identifiers
 * @property {Record<string, string[]>} code
 * @property {Record<string, string>} literals
 * @property {Form[]} forms
 * @property {{ files: string[], forms: Form[] }} configuration
 * @property {{ name: string, description: string, word: string, pattern: string }[]} shapes
 */

/** @typedef {{ before: string, separator: string, literal: string, code: string[], value: string }} Form */

/**
 * @typedef {object} Finding
 * @property {string} name the name by which the user allows the secret
 * @property {string} description a noun phrase for messages, without the value
 * @property {string} value
 */

/** How many bytes before and after a word belong to its context. */
const [BEFORE, AFTER] = [128, 384];
const MAX_NAME_LENGTH = 64;
const MAX_CACHED_NAMES = 4096;
/** Content becomes text in blocks of this size, because the length of a string is limited. */
const BLOCK_BYTES = 1 << 20;
/** @type {Record<string, string>} */
const UNESCAPED = { n: '\n', t: ' ', '"': '"', '\t': ' ' };

const decoder = new TextDecoder('latin1');

/** @type {(alternatives?: readonly string[]) => RegExp} */
export const anyOf = (alternatives = []) => new RegExp(alternatives.join('|'));

/** @type {(name: string) => string} */
export const snakeCase = (name) => name.replace(/([a-z])([A-Z])/g, '$1_$2').toLowerCase().replaceAll('-', '_');

/**
 * Undoes the escapes of any number of JSON strings around a text. Also drops carriage returns, and makes tabs spaces.
 * @type {(text: string) => string}
 */
const unescaped = (text) => text.replace(/\\+[nrt"]|[\r\t]/g, (escape) => UNESCAPED[escape.slice(-1)] ?? '');

/** The compiled patterns. */
export class Rules {
  /** @type {Map<string, RegExp | undefined>} */
  #cache = new Map();
  #patterns;
  #references;
  #names;
  #placeholders;
  #configurationFiles;

  /** @param {Patterns} patterns */
  constructor(patterns) {
    const { words, names, values, literals, forms, configuration, shapes } = patterns;
    this.#patterns = patterns;
    this.#references = anyOf(patterns.references);
    this.#names = names.map(({ name, value }) => ({ name: anyOf(name), value: anyOf(values[value]) }));
    this.#placeholders = anyOf(patterns.placeholders);
    this.#configurationFiles = anyOf(configuration.files);
    this.identifiers = anyOf(patterns.identifiers);
    this.columnValues = patterns.columnValues;
    this.words = new RegExp([...shapes.map(({ word }) => word), `(?:${words.join('|')})[\\w-]*`].join('|'), 'gi');
    this.shapes = shapes.map((shape) => ({ ...shape, pattern: new RegExp(`^${shape.pattern}`) }));
    const compiled = (/** @type {Form} */ { before, separator, literal, code, value }) => ({
      before: new RegExp(before),
      after: new RegExp(`^${separator}${literals[literal]}`),
      code: code.map((kind) => anyOf(patterns.code[kind])),
      value: anyOf(values[value]),
    });
    this.forms = forms.map(compiled);
    this.configurationForms = [...configuration.forms.map(compiled), ...this.forms];
  }

  /**
   * Whether a file's name, which may have directories, shows that its unquoted values are text and not code.
   * @param {string} fileName
   */
  isConfiguration(fileName) {
    return this.#configurationFiles.test(fileName.replace(/^.*[/\\]/s, '').toLowerCase());
  }

  /**
   * Returns the pattern of the values that are secrets under a name, if the name suggests a secret.
   * @param {string} name
   */
  secretValues(name) {
    if (name.length > MAX_NAME_LENGTH) return undefined;
    if (!this.#cache.has(name)) {
      if (this.#cache.size === MAX_CACHED_NAMES) this.#cache.clear();
      const words = snakeCase(name);
      this.#cache.set(name, this.#references.test(words) ? undefined : this.#names.find((it) => it.name.test(words))?.value);
    }
    return this.#cache.get(name);
  }

  /** @param {string} value */
  isPlaceholder(value) {
    return value.length < this.#patterns.minLength || this.#placeholders.test(value.toLowerCase());
  }
}

/** Scans one stream of bytes. */
export class Scanner {
  #rules;
  #isConfiguration;
  #columnValues;
  #columns;
  /**
   * The different values under each name, until they are enough for a column.
   * @type {Map<string, Set<string>>}
   */
  #values = new Map();
  /** @type {Map<string, Finding>} */
  #found = new Map();
  #held = '';
  /** The position in `#held` up to which words have been judged. */
  #start = 0;
  /** @type {boolean | undefined} */
  #isUtf16;

  /**
   * @param {Rules} rules
   * @param {'file' | 'configuration' | 'rows'} kind `rows` for a dataset, where a name whose value varies is a column
   * @param {Set<string>} columns shares the names of columns with other scanners
   */
  constructor(rules, kind, columns = new Set()) {
    this.#rules = rules;
    this.#isConfiguration = kind === 'configuration';
    this.#columnValues = rules.columnValues[kind === 'rows' ? 'rows' : 'file'];
    this.#columns = columns;
  }

  /**
   * Scans the next bytes, except for the last few, whose context is incomplete.
   * @param {Uint8Array} bytes
   */
  push(bytes) {
    for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
      let text = decoder.decode(bytes.subarray(at, at + BLOCK_BYTES));
      if (this.#isUtf16 === undefined) {
        const mark = /^(?:\xff\xfe|\xfe\xff|\xef\xbb\xbf)?/.exec(text)?.[0] ?? '';
        this.#isUtf16 = mark.length === 2;
        text = text.slice(mark.length);
      }
      this.#held += this.#isUtf16 ? text.replaceAll('\0', '') : text;
      this.#scan(this.#held.length - AFTER);
    }
  }

  /** Scans the rest. Further bytes begin another stream, whose names and values count with this one's. */
  finish() {
    this.#scan(this.#held.length);
    [this.#held, this.#start, this.#isUtf16] = ['', 0, undefined];
  }

  findings() {
    return [...this.#found.values()].filter(({ name }) => !this.#columns.has(name));
  }

  /**
   * Judges the words that begin before `end`, and drops the text that later words do not need.
   * @param {number} end
   */
  #scan(end) {
    if (end <= this.#start) return;
    const [text, { words, shapes }] = [this.#held, this.#rules];
    words.lastIndex = this.#start;
    for (let hit; (hit = words.exec(text)) && hit.index < end;) {
      const { 0: word, index } = hit;
      const shape = shapes.find((it) => it.word === word);
      if (shape === undefined) {
        this.#judgeName(text.slice(Math.max(index - BEFORE, 0), index), word, text.slice(index + word.length, index + AFTER));
      } else {
        this.#add(shape.name, shape.description, shape.pattern.exec(unescaped(text.slice(index, index + AFTER)))?.[1] ?? '');
      }
    }
    [this.#held, this.#start] = [text.slice(Math.max(end - BEFORE, 0)), Math.min(end, BEFORE)];
  }

  /**
   * @param {string} before may end with the beginning of the name
   * @param {string} ending the rest of the name
   * @param {string} after
   */
  #judgeName(before, ending, after) {
    let start = before.length;
    while (/[\w-]/.test(before.charAt(start - 1))) start -= 1;
    // The letter of an escape such as \n is not part of the name, nor are the dashes of an option.
    const name = (before.slice(start) + ending).slice(before[start - 1] === '\\' ? 1 : 0).replace(/^-+/, '');
    const secrets = this.#rules.secretValues(name);
    if (secrets === undefined || this.#columns.has(name)) return;
    const [line, rest] = [unescaped((before + ending).slice(0, -name.length)).split('\n').pop() ?? '', unescaped(after)];
    const forms = this.#isConfiguration ? this.#rules.configurationForms : this.#rules.forms;
    const form = forms.find((it) => it.after.test(rest) && it.before.test(line));
    const value = form?.after.exec(rest)?.slice(1).find(Boolean);
    if (form === undefined || value === undefined || form.code.some((it) => it.test(value))) return;
    const values = this.#values.get(name) ?? new Set();
    this.#values.set(name, values.add(value));
    if (values.size >= this.#columnValues) this.#columns.add(name);
    if (secrets.test(value) && form.value.test(value)) this.#add(name, `a value for ${name}`, value);
  }

  /**
   * @param {string} name
   * @param {string} description
   * @param {string} value
   */
  #add(name, description, value) {
    if (this.#rules.isPlaceholder(value) || (!this.#isConfiguration && this.#rules.identifiers.test(value))) return;
    this.#found.set(`${name}=${value}`, { name, description, value });
  }
}
