// Trial runs: one shard or item of a job, run on this device in the same sandbox that volunteers use.
//
// Each run gets its own frame and executor. Their protocol is defined in `worker-wasm/sandbox/`, and
// `components/envelope.rs` renders the result.

import { readBlob } from '{{sibling:blobs.js}}';
import { packagesOf } from '{{sibling:packages.js}}';
import { parseKeepingDigits, sendRequest } from '{{sibling:requests.js}}';

const TRIAL_TIMEOUT_MS = 10000;
const LONGEST_CHECK_MS = 2000;
// Allows for the first download of Python, which has 10 MB.
const LONGEST_START_MS = 60000;
const MAX_RESULT_BYTES = 1048576;

// ---- Input of the executor ---------------------------------------------------------------------

// Derives the random generator's state from the seed and shard, as `shared/src/rng.rs` does. Without HTTPS there is no
// `crypto.subtle`, so the trial draws other numbers than the job will.
/** @type {(seed: string | null, shard: number) => Promise<number[]>} */
const randomState = async (seed, shard) => {
  if (!crypto.subtle || seed === null) return [1, 2, 3, 4];
  const name = new TextEncoder().encode('cluster-rng-v1');
  const bytes = new Uint8Array(name.length + 16);
  bytes.set(name);
  const view = new DataView(bytes.buffer);
  view.setBigUint64(name.length, BigInt(seed), true);
  view.setBigUint64(name.length + 8, BigInt(shard), true);
  const digest = new DataView(await crypto.subtle.digest('SHA-256', bytes));
  return [0, 4, 8, 12].map((at) => digest.getUint32(at, true));
};

// Computes a shard's range of units.
const partOf = (/** @type {any} */ { units, unitsPerShard, shardConfig }, /** @type {number} */ shard) => {
  const total = units ?? shardConfig?.totalUnits;
  if (total === undefined) return { isShard: false, units: 1, offset: 0, totalUnits: 1, totalShards: 1 };
  const each = unitsPerShard ?? shardConfig?.unitsPerShard ?? Math.ceil(total / 1000);
  const offset = shard * each;
  const totalShards = Math.ceil(total / each);
  return { isShard: true, units: Math.min(each, total - offset), offset, totalUnits: total, totalShards };
};

/** @type {(path: string, key?: string) => Promise<Blob>} */
const download = async (path, key) => {
  const response = await (key ? sendRequest(key, path, { cache: 'default' }) : fetch(path));
  if (!response.ok) throw new Error(`Cannot download ${path}.`);
  return readBlob(response);
};

// The page's only Trusted Types policy, which permits this one script URL.
const UNPACKER = new URL('{{later:unpack.js}}', import.meta.url).href;
const policy = /** @type {any} */ (globalThis).trustedTypes?.createPolicy('worker', { createScriptURL: () => UNPACKER });

// Downloads a language's runtime bundle, and unpacks it as volunteers' devices do.
/** @type {(language: string) => Promise<Blob>} */
const runtimeOf = async (language) => {
  const packed = await download(`assets/${language}.pack`);
  // The unpacked bundle is cached by its hash. Hashing needs a secure context: HTTPS or localhost.
  const digest = await crypto.subtle?.digest('SHA-256', await packed.arrayBuffer());
  const bytes = digest && Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, '0'));
  const worker = new Worker(policy?.createScriptURL('') ?? UNPACKER, { type: 'module' });
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error(`Cannot unpack the ${language} runtime in this browser.`));
    worker.onmessage = ({ data }) => (data === null ? fail() : resolve(data));
    worker.onerror = fail;
    worker.postMessage({ packed, hash: bytes?.join('') });
  });
};

// WebKit's executors cannot read a Blob.
const isWebKit = /AppleWebKit/.test(navigator.userAgent) && !/Chrome\//.test(navigator.userAgent);
const forExecutors = async (/** @type {Blob} */ blob) => (isWebKit ? blob.arrayBuffer() : blob);

/** @type {(stored: Record<string, string>, key?: string) => Promise<(string | Blob | ArrayBuffer)[]>} */
const storedFiles = async (stored, key) => {
  const fetched = (/** @type {string} */ hash) => download(`api/files/${hash}`, key).then(forExecutors);
  const list = Object.entries(stored).map(async ([name, hash]) => [name, await fetched(hash)]);
  return (await Promise.all(list)).flat();
};

// Downloads the files that an item names by their hashes.
const filesOfItem = (/** @type {string | undefined} */ item, /** @type {string | undefined} */ key) => {
  /** @type {Record<string, string>} */
  const stored = {};
  JSON.parse(item ?? 'null', (name, value) => {
    if (name === '$file' && typeof value === 'string' && /^[0-9a-f]{64}$/.test(value)) stored[value] = value;
    return value;
  });
  return storedFiles(stored, key);
};

/** @type {(request: any, key?: string) => Promise<(string | Blob | ArrayBuffer)[]>} */
const filesOf = async ({ language = 'javascript', program, files = {} }, key) => {
  const runtime = language === 'javascript' ? [] : [':runtime', await runtimeOf(language).then(forExecutors)];
  return [...runtime, ...await storedFiles({ ...files, ...(program && { ':program': program }) }, key)];
};

// The command fields are the second line of a compiled program's code (`crates/api/src/validation/command.rs`).
const codeOfCompiled = (/** @type {any} */ { language, argv, argv0, stdin, env, okExit, collect }) =>
  (language === 'wasm' ? `\n${JSON.stringify({ argv, argv0, stdin, env, okExit, collect: collect && [collect].flat() })}` : '');

// ---- Replies of the executor -------------------------------------------------------------------

// Converts a reply to the JSON of the API's run result. The value's text is kept as it is.
/** @type {(reply: { status?: string, us?: string, value?: string, fields?: string[] }) => string} */
const told = ({ status = '1', us = '0', value = '', fields = [] }) => {
  const texts = (/** @type {string} */ letter) =>
    fields.filter((field) => field[0] === letter).map((field) => JSON.parse(field.slice(1)));
  const [message] = texts('m');
  const [stack = null] = texts('s');
  const [, line, column] = /job\.\w+:(\d+):(\d+)/.exec(stack ?? '') ?? [];
  const place = line === undefined ? '' : ` (line ${line}, column ${column})`;
  const logs = texts('l');
  const text = logs.join('\n');
  const run = JSON.stringify({
    ok: status === '0',
    exitCode: Number(status),
    durationMs: Math.round(Number(us) / 1000),
    returnType: texts('t')[0] ?? 'null',
    argsType: 'object',
    logs,
    output: { text, truncated: false, bytes: text.length },
    error: message === undefined ? null : { message: message.replace(/^compile: /, '') + place, stack, kind: texts('k')[0] },
    notes: texts('n'),
  });
  return `${run.slice(0, -1)},"returnValue":${value || 'null'}}`;
};

const failed = (/** @type {string} */ message) => told({ fields: [`m${JSON.stringify(message)}`] });

// A result for a run that could not start, through no fault of the program (`NOT_RUN` in `src/local_run.rs`).
const notRun = (/** @type {string} */ message) => told({ status: '69', fields: [`m${JSON.stringify(message)}`] });

const UNSAFE = 'This browser failed the sandbox self-test, so no code runs here. Use another browser.';

// ---- One run -----------------------------------------------------------------------------------

// Resolves with a run result as JSON. Without a row, the code is only compiled, and success gives `null`.
/**
 * @typedef {{ load: object, row: number[] | null, item?: string, files?: (string | Blob | ArrayBuffer)[], longestMs: number,
 *   startMs?: number }} Asked
 */

/** @type {(asked: Asked) => Promise<string | null>} */
const run = ({ load, row, item, files = [], longestMs, startMs = longestMs }) => new Promise((resolve) => {
  const isCheck = row === null;
  const frame = document.createElement('iframe');
  const control = new MessageChannel();
  const executor = new MessageChannel();
  const end = (/** @type {string} */ outcome, isOfCode = false) => {
    clearTimeout(watch);
    frame.remove();
    resolve(isCheck && !isOfCode ? null : outcome);
  };
  const late = () => end(failed(`The trial run was stopped at its limit of ${longestMs / 1000} seconds.`));
  let watch = setTimeout(late, startMs);
  let hasLoad = false;

  control.port1.onmessage = ({ data }) => {
    if (data.type === 'died') end(failed(data.reason));
    if (data.type !== 'open') return;
    if (data.doors.length > 0) {
      end(failed(UNSAFE));
      return;
    }
    const { port2: port } = executor;
    control.port1.postMessage({ type: 'spawn', id: 1, isProbe: false, port }, [port]);
  };
  executor.port1.onmessage = ({ data }) => {
    if (!hasLoad) {
      hasLoad = true;
      // The first message lists the globals that the sandbox could not remove.
      if (data.includes('\t-')) return end(failed(UNSAFE));
      const table = Float64Array.from(row ?? []);
      return executor.port1.postMessage({ load, count: isCheck ? 0 : 1, table, items: item ?? null, files });
    }
    if (typeof data !== 'string') return undefined;
    if (data.startsWith('ready')) {
      // The language's runtime has started, or reports why it could not.
      const [, fault] = data.split('\t-');
      if (fault !== undefined) return end(failed(JSON.parse(fault)));
      clearTimeout(watch);
      watch = setTimeout(late, longestMs);
      return undefined;
    }
    // A reply begins with its row's id. All other messages are for a worker's pool.
    if (!/^\d+\t/.test(data)) return undefined;
    const [, status, us, value, ...fields] = data.trimEnd().split('\t');
    return end(told({ status, us, value, fields }), status !== '0');
  };

  frame.setAttribute('sandbox', 'allow-scripts');
  frame.className = 'sandbox';
  frame.title = 'Sandbox';
  frame.tabIndex = -1;
  frame.ariaHidden = 'true';
  frame.src = 'sandbox';
  frame.onload = () => frame.contentWindow?.postMessage(null, '*', [control.port2]);
  document.body.append(frame);
});

// The latest trial's request, and the JSON fields that add its result to that request.
/** @type {{ asked: string, members: string } | null} */
let computed = null;

/** @type {(asked: string, shard: number, outcome: string, drawn: string | null) => void} */
const remember = (asked, shard, outcome, drawn) => {
  const { ok, returnValue } = parseKeepingDigits(outcome);
  // A request cannot hold an infinity, and with another value in its place, honest devices would count as wrong.
  const row = outcome.includes('1e999') ? '' : JSON.stringify({ index: shard, value: returnValue });
  const seed = drawn === null ? '' : `"seed":"${drawn}",`;
  computed = ok ? { asked, members: `${seed}"knownResults":[${row}]` } : null;
};

/**
 * Adds the trial's result to the same body of `POST /api/jobs/run`, as a known result that devices must match. It is
 * used only once, because it fixes the seed, and a repeated job should draw other numbers.
 * @param {string} body
 */
export const withKnown = (body) => {
  const known = computed?.asked === body ? computed : null;
  if (known === null) return body;
  computed = null;
  return `${body.slice(0, -1)},${known.members}}`;
};

/**
 * Gives a body of `POST /api/jobs/run` the time zone and the locale in which its trial runs, unless it has them.
 * @param {string} body
 */
export const withLocalSettings = (body) => {
  const asked = JSON.parse(body);
  const missing = Object.entries(localSettings(asked)).filter(([name, value]) => value && !asked[name]);
  return `${body.slice(0, -1)}${missing.map(([name, value]) => `,"${name}":"${value}"`).join('')}}`;
};

/**
 * Returns null, unless a body of `POST /api/jobs/run` names a time zone that this browser does not know. Then it returns
 * that name and the known ones, each on a line.
 * @param {any} request a text or an object
 */
export const unknownTimeZone = (request) => {
  const { timeZone } = typeof request === 'string' ? JSON.parse(request) : request;
  try {
    new Intl.DateTimeFormat('en', { timeZone: timeZone ?? undefined }).format(0);
    return null;
  } catch {
    return [timeZone, ...(/** @type {any} */ (Intl).supportedValuesOf?.('timeZone') ?? [])].join('\n');
  }
};

/** This browser's defaults for a job. Only JavaScript programs have a locale. */
const localSettings = ({ language = 'javascript' }) => {
  const { timeZone, locale } = Intl.DateTimeFormat().resolvedOptions();
  return language === 'javascript' ? { timeZone, locale } : { timeZone };
};

/**
 * Returns the settings that end a job's file list (`shared/src/spec/program.rs`). A trial's result matters only if the
 * job is checked, which the server can require, so a trial always has the `Math` of checked jobs.
 * @param {any} asked
 */
const settingLines = (asked) => {
  const { timeZone, locale } = { ...localSettings(asked), ...asked };
  const settings = Object.entries({ zone: timeZone, locale, math: 'libm' });
  return settings.filter(([, value]) => value).map(([name, value]) => `${name} ${value}\n`).join('');
};

/**
 * Runs a shard of `request`, a body of `POST /api/jobs/run` as a text or an object, and resolves with the run result as
 * JSON.
 * @param {any} request
 * @param {{ shard?: number, item?: string, key?: string, longestMs?: number, allowsGpu?: boolean }} more which shard;
 * the JSON text of its item;
 *   the client key, to download stored files; the time limit; whether a GPU job may run
 * @returns {Promise<string>}
 */
export const runShard = async (request, { shard = 0, item, key, longestMs = TRIAL_TIMEOUT_MS, allowsGpu = false } = {}) => {
  const asked = typeof request === 'string' ? parseKeepingDigits(request) : request;
  const { isShard, units, offset, totalUnits, totalShards } = partOf(asked, shard);
  const isRandom = asked.random === 'system';
  const drawn = isRandom || asked.seed !== undefined ? null : String(crypto.getRandomValues(new Uint32Array(1))[0]);
  const seed = isRandom ? null : asked.seed ?? drawn;
  const isForeign = (asked.language ?? 'javascript') !== 'javascript';
  try {
    const packages = (await packagesOf(asked, key ?? '')).map(({ name }) => name);
    if (packages.length > 0) return notRun(`A trial cannot load packages (${packages.join(', ')}). Run the job: its devices load them.`);
    if (asked.requires?.gpu && !allowsGpu) return notRun('A trial cannot use the GPU. Run the job on devices that offer one.');
    const load = {
      code: asked.code ?? codeOfCompiled(asked),
      args: JSON.stringify(asked.args ?? {}),
      parentJobId: isShard || item !== undefined ? 'trial' : null,
      totalShards,
      totalUnits,
      seed: Number(BigInt.asUintN(53, BigInt(seed ?? 1))),
      isSeeded: seed !== null,
      fileList: settingLines(asked),
      hidesTime: asked.deterministic === true,
      needsGpu: asked.requires?.gpu === true,
      budget: MAX_RESULT_BYTES,
      isProgram: true,
      files: await filesOf(asked, key),
    };
    const row = [1, shard, units, offset, 1, ...(await randomState(seed, shard))];
    const startMs = isForeign ? LONGEST_START_MS : longestMs;
    const files = await filesOfItem(item, key);
    const outcome = /** @type {string} */ (await run({ load, row, item, files, longestMs, startMs }));
    // The result can be known only if the random state was derived from the seed, as on devices.
    if (typeof request === 'string' && !isRandom && crypto.subtle) remember(request, shard, outcome, drawn);
    return outcome;
  } catch (thrown) {
    return notRun(thrown instanceof Error ? thrown.message : String(thrown));
  }
};

/**
 * Compiles `code`. Resolves with a failed run result if it has a compile error, else with `null`.
 * @param {string} code
 */
export const checkCode = (code) => {
  const load = {
    code, args: '{}', parentJobId: 'trial', totalShards: 1, totalUnits: 1, seed: 1, isSeeded: true,
    budget: MAX_RESULT_BYTES, isProgram: true, files: [],
  };
  return run({ load, row: null, longestMs: LONGEST_CHECK_MS });
};
