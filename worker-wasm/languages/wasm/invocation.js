// @ts-check
// The arguments, environment, standard input and files that a shard starts with, in JSON mode and in command mode.

/**
 * The fields of `crates/api/src/validation/command.rs`.
 * @typedef {{ argv?: string[], argv0?: string, stdin?: 'item', env?: Record<string, string>, okExit?: number[], collect?: string[] }} CommandFields
 *
 * @typedef {object} WasiJob
 * @property {CommandFields} command
 * @property {boolean} isCommand False in JSON mode.
 * @property {string[]} collected The globs of the files that are the result.
 * @property {string[]} discarded The globs of the files that the user does not want, without their `!`.
 * @property {string} args
 * @property {number} seed
 * @property {boolean} isSeededByItem
 * @property {string[]} env The variables of `command`.
 * @property {string[]} argVariables
 * @property {InputTree} files
 * @property {InputTree} paths Files at the paths that the user typed.
 * @property {() => InputFiles} itemFiles
 * @property {(index: number) => number} repeatsBefore
 *
 * @typedef {{ item: string | null, index: number, units: number, offset: number }} WasiShard
 * @typedef {Invocation & { outPaths: string[] }} ShardInvocation
 */

const PROGRAM_NAME = 'job.wasm';
const PATHS_FILE = '.cluster/paths.json';
const PARALLEL_FILE = '.cluster/command.json';
const OUT_PATH = 'tmp/out';
// `{{name}}`, `{out}` with its extension, or `{name}`.
const PLACEHOLDER = /\{\{([^{}]*)\}\}|\{out\}((?:\.[A-Za-z0-9]+)*)|\{([^{}]*)\}/g;
const IDENTIFIER = /^[A-Za-z_]\w*$/;
/** GNU parallel's placeholders for the parts of `{}`. @type {Map<string, (path: string) => string>} */
const PATH_PARTS = new Map([
  ['.', (path) => path.replace(/\.[^/.]*$/, '')],
  ['/', (path) => path.replace(/^[^]*\//, '')],
  ['//', (path) => path.replace(/\/*[^/]*\/*$/, '') || (path.startsWith('/') ? '/' : '.')],
  ['/.', (path) => path.replace(/^[^]*\//, '').replace(/\.[^.]*$/, '')],
]);

/** @type {(file: InputFile, modifiedMs: number | undefined) => InputFile} */
const modifiedAt = (file, modifiedMs) => ({ size: file.size, modifiedMs, bytes: () => file.bytes() });

/**
 * @param {{ code?: string, args: string, seed: number, isSeededByItem?: boolean, files: Record<string, InputFile> }} job
 * @param {{ itemFiles: () => InputFiles, repeatsBefore?: (index: number) => number, timeZone?: string }} host
 * @returns {WasiJob}
 */
function readJob({ code = '', args, seed, isSeededByItem = false, files }, { itemFiles, repeatsBefore = () => 0, timeZone = 'UTC' }) {
  /** @type {CommandFields} */
  const command = JSON.parse(code.split('\n')[1] || '{}');
  const { collect = [] } = command;
  const names = Object.keys(files).filter((name) => !name.startsWith(':') && name !== PATHS_FILE);
  /** @type {Record<string, string | null>} */
  const paths = files[PATHS_FILE] ? JSON.parse(decodeStrictly(files[PATHS_FILE].bytes())) : {};
  const modified = files[PARALLEL_FILE] ? JSON.parse(decodeStrictly(files[PARALLEL_FILE].bytes())).modified : {};
  const byPath = Object.fromEntries(Object.entries(paths).map(([path, name]) => [path.slice(1), name === null ? null : modifiedAt(files[name], modified[path])]));
  return {
    command,
    isCommand: command.argv !== undefined || command.stdin !== undefined,
    collected: collect.filter((glob) => !glob.startsWith('!')),
    discarded: collect.filter((glob) => glob.startsWith('!')).map((glob) => glob.slice(1)),
    args,
    seed,
    isSeededByItem,
    env: Object.entries({ HOME: '/~', ...(timeZone !== 'UTC' && { TZ: timeZone }), ...command.env }).map(([name, value]) => `${name}=${value}`),
    argVariables: Object.entries(fieldsOf(args)).flatMap(([name, json]) => variableOf(name, json)),
    files: treeOf(names.sort(), files),
    paths: treeOf(Object.keys(byPath).sort(), byPath),
    itemFiles,
    repeatsBefore,
  };
}

/** @type {(names: string[], files: Record<string, InputFile | null>) => InputTree} `null` is an empty directory. */
function treeOf(names, files) {
  /** @type {InputTree} */
  const root = new Map();
  for (const name of names) {
    const [components, file] = [name.split('/'), files[name]];
    /** @type {InputTree | InputFile | undefined} */
    let node = root;
    for (const [depth, component] of components.entries()) {
      if (!(node instanceof Map)) break;
      if (!node.has(component)) node.set(component, file && depth === components.length - 1 ? readOnce(file) : new Map());
      node = node.get(component);
    }
  }
  return root;
}

/**
 * Returns the value of `{seed}`: from 1 to 2³¹ − 1, because programs read it as an `int`, and often take 0 for "use the
 * time". It is a permutation of the indices, so no two of a job's first 2³¹ − 1 shards have the same seed.
 * @type {(jobSeed: number, index: number) => number}
 */
function shardSeed(jobSeed, index) {
  const mask = 2 ** 31 - 1;
  const keys = [jobSeed & mask, Math.floor(jobSeed / 2 ** 31), jobSeed & mask];
  let seed = (index % mask) + 1;
  do {
    for (const key of keys) {
      seed = Math.imul(seed ^ key, 0x2c1b3c6d) & mask;
      seed ^= seed >>> 15;
    }
  } while (seed === 0);
  return seed;
}

/** 32-bit FNV-1a over the UTF-16 code units. @type {(text: string) => number} */
function hashOf(text) {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}

/**
 * Returns `NAME=VALUE` for a number, string or boolean, and nothing for other values.
 * @type {(name: string, json: string | null | undefined) => string[]}
 */
function variableOf(name, json) {
  if (!json || /^[[{n]/.test(json)) return [];
  return [`${name}=${/^-?\d{16,}$/.test(json) ? json : JSON.parse(json)}`];
}

/**
 * Adds the job's files, and those that the item names. If two have the same path, the earlier directory wins.
 * @type {(fileSystem: MemoryFileSystem, job: WasiJob, item: string | null, directories: string[]) => MemoryFileSystem}
 */
function addInputs(fileSystem, job, item, directories) {
  // `itemFiles` also has the files of the other items in the batch, which this shard must not get.
  for (const [, hash] of item?.matchAll(FILE_REFERENCE) ?? []) {
    const file = job.itemFiles()[hash];
    if (file !== undefined) fileSystem.addInput(`items/${hash}`, readOnce(file));
  }
  if (job.files.size > 0) for (const name of directories) fileSystem.mount(name === '' ? job.files : new Map([[name, job.files]]));
  fileSystem.mount(job.paths);
  fileSystem.ensureDirectory(['tmp']);
  return fileSystem;
}

/** @type {(job: WasiJob, shard: WasiShard) => ShardInvocation} */
function jsonInvocation(job, { item, index, units, offset }) {
  const numbers = { index, units, offset, shard: index, seed: job.seed };
  /** @type {string[] | undefined} */
  let env;
  return {
    outPaths: [],
    resultIsFiles: job.collected.length > 0,
    args: () => [job.command.argv0 ?? PROGRAM_NAME],
    env() {
      if (env !== undefined) return env;
      const added = [...job.argVariables, ...Object.entries(numbers).map(([name, value]) => `${name}=${value}`)];
      return (env = [...job.env, ...added, ...variableOf('item', item)]);
    },
    stdin() {
      const first = item === null ? '' : `"item":${withInlineBytes(item, job.itemFiles)},`;
      return utf8Encoder.encode(`{${first}${JSON.stringify(numbers).slice(1, -1)},"args":${job.args}}`);
    },
    fileSystem() {
      const fileSystem = new MemoryFileSystem();
      for (const name of ['data', 'items']) fileSystem.ensureDirectory([name]);
      return addInputs(fileSystem, job, item, ['data', '']);
    },
  };
}

/** @param {string} path */
const isReserved = (path) => path.startsWith(OUT_PATH) || path === CHECKPOINT_NAME;

/**
 * Puts the item's file into the working directory under its name, or into `/tmp` if that is taken or is not a plain
 * relative path. Returns the absolute path.
 * @type {(fileSystem: MemoryFileSystem, name: string, file: InputFile) => string}
 */
function addItemFile(fileSystem, name, file) {
  const components = name.split('/').filter((part) => !['', '.', '..'].includes(part));
  const isPlain = name !== '' && components.join('/') === name && !isReserved(name);
  const paths = [...(isPlain ? [name] : []), `tmp/in/${components.at(-1) ?? 'item'}`];
  const path = paths.find((it) => fileSystem.addInput(it, file));
  if (path === undefined) throw new ShardError('ArgumentError', `a job file is in the way of /${paths.at(-1)}; rename it`);
  return `/${path}`;
}

/** @param {string} path With the separators of any system. */
const componentsOfCell = (path) => path.split(/[/\\]/).filter((part) => !['', '.', '..'].includes(part));

/**
 * Puts a cell's file at the path that the cell names, so that an index stays beside its data. Returns the argument for it:
 * the cell's text if that leads there.
 * @type {(fileSystem: MemoryFileSystem, cell: string, column: number, file: InputFile) => string}
 */
function addCellFile(fileSystem, cell, column, file) {
  const components = componentsOfCell(cell.replace(/^[A-Za-z]:[/\\]/, ''));
  const path = components.join('/');
  if (path !== '' && !isReserved(path) && fileSystem.addInput(path, file)) {
    return cell.replace(/^(?:\.{0,2}\/)+/, '') === path ? cell : `/${path}`;
  }
  const aside = `tmp/columns/${column}/${components.at(-1) ?? 'item'}`;
  if (fileSystem.addInput(aside, file)) return `/${aside}`;
  throw new ShardError('ArgumentError', `a job file is in the way of /${aside}; rename it`);
}

/** @type {(job: WasiJob, shard: WasiShard) => ShardInvocation} */
function commandInvocation(job, { item, index, units, offset }) {
  const fileSystem = addInputs(new MemoryFileSystem(), job, item, ['', 'data']);
  const stored = job.itemFiles();
  const fields = fieldsOf(item ?? '');
  const cells = Object.values(fields);
  /** @type {(json: string) => string} */
  const textOf = (json) => (json.startsWith('"') ? JSON.parse(json) : json === 'null' ? '' : json);
  /** @type {Map<string | undefined, string>} The arguments for the files that cells name, by the cell's JSON. */
  const cellPaths = new Map();
  for (const [column, cell] of cells.entries()) {
    const path = cellPaths.has(cell) ? undefined : pathInCell(cell);
    const cellFile = path === undefined ? undefined : fileInValue(cell, stored);
    if (path !== undefined && cellFile !== undefined) cellPaths.set(cell, addCellFile(fileSystem, path, column, cellFile));
  }
  // As in --output-name (`shared/src/outputs/item.rs`).
  const unnamed = componentsOfCell(pathInCell([...cellPaths.keys()][0]) ?? '').at(-1) ?? String(index);
  const name = fields.name === undefined ? unnamed : (pathInCell(fields.name) ?? textOf(fields.name));
  const fileJson = [item ?? undefined, fields.in, fields.file, ...cells].find((json) => fileInValue(json, stored));
  const file = fileInValue(fileJson, stored);
  const inPath = file && (cellPaths.get(fileJson) ?? addItemFile(fileSystem, name, file));
  /** @type {Set<string>} */
  const outPaths = new Set();

  /** @type {(key: string) => string | undefined} */
  const valueOf = (key) => {
    if (key === 'index') return String(index);
    if (key === '#' && !(key in fields)) return String(index + 1);
    if (PATH_PARTS.has(key) && item !== null && !(key in fields)) return PATH_PARTS.get(key)?.(inPath ?? textOf(item));
    if (key === 'in' && inPath !== undefined) return inPath;
    if (key === '') return item === null ? undefined : (inPath ?? textOf(item));
    if (key === 'name') return name;
    if (key === 'stem') return name.replace(/([^/])\.[^./]*$/, '$1');
    const cell = fields[key];
    if (cell === undefined) {
      if (key === 'seed') return String(shardSeed(job.seed, job.isSeededByItem ? hashOf(item ?? '') + job.repeatsBefore(index) : index));
      if (key === 'units') return String(units);
      return key === 'offset' ? String(offset) : undefined;
    }
    if (cell === fileJson) return inPath;
    if (cellPaths.has(cell)) return cellPaths.get(cell);
    const other = fileInValue(cell, stored);
    if (other === undefined) return textOf(cell);
    const path = `tmp/columns/${Object.keys(fields).indexOf(key)}`;
    fileSystem.addInput(path, other);
    return `/${path}`;
  };

  /** @type {(match: string, escaped?: string, extension?: string, key?: string) => string} */
  const expand = (match, escaped, extension, key = '') => {
    if (escaped !== undefined) {
      const isKey = ['', '#'].includes(escaped) || PATH_PARTS.has(escaped) || IDENTIFIER.test(escaped) || escaped in fields;
      return isKey ? `{${escaped}}` : match;
    }
    if (extension !== undefined) {
      outPaths.add(OUT_PATH + extension);
      return `/${OUT_PATH}${extension}`;
    }
    const value = valueOf(key);
    if (value?.includes('\0')) throw new ShardError('ArgumentError', `${match} contains a NUL character; use --stdin item`);
    if (value !== undefined) return value;
    if (key === 'in') {
      const advice = 'use a directory as --input, --format files or --file-column';
      throw new ShardError('ArgumentError', `cannot fill in {in}: there is no input file; ${advice}`);
    }
    // Other braces belong to the argument: JSON, or the repeat count of a regular expression.
    if (!IDENTIFIER.test(key)) return match;
    const cause = item?.startsWith('{') ? `the item has no such column; its columns are ${Object.keys(fields).join(', ')}` : 'there is no such placeholder';
    throw new ShardError('ArgumentError', `cannot fill in ${match}: ${cause}. For literal braces, write {${match}}`);
  };

  const args = [job.command.argv0 ?? PROGRAM_NAME, ...(job.command.argv ?? []).map((argument) => argument.replace(PLACEHOLDER, expand))];
  const hasStdin = job.command.stdin === 'item' && item !== null;
  return {
    outPaths: [...outPaths],
    resultIsFiles: outPaths.size > 0 || job.collected.length > 0,
    args: () => args,
    env: () => job.env,
    stdin: () => (hasStdin ? (file?.bytes() ?? utf8Encoder.encode(textOf(item))) : NO_BYTES),
    fileSystem: () => fileSystem,
  };
}
