// Runs one shard or item of a job on this device, in the sandbox that volunteers' pages have.
//
// Lives here: a frame with one executor for one run, which end together. What crosses their ports is agreed on in
// `worker-wasm/sandbox/`. Not here: what a run looks like (`components/envelope.rs`).

import { readBlob } from '{{sibling:blobs.js}}';
import { packagesOf } from '{{sibling:packages.js}}';

const LONGEST_MS = 10000;
const LONGEST_CHECK_MS = 2000;
// Python is 9 MB, on the first time.
const LONGEST_START_MS = 60000;
const MAX_RESULT_BYTES = 1048576;

// ---- What an executor is told ------------------------------------------------------------------

// Where a number of state goes that is drawn from seed and shard, as `shared/src/rng.rs` has it. Without https there is
// no digest, and the shard draws other numbers than its job will.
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

// Which part of the work a shard has.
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
  const answer = await fetch(path, { headers: key ? { 'x-client-token': key } : {} });
  if (!answer.ok) throw new Error(`Cannot download ${path}.`);
  return readBlob(answer);
};

// The page's one policy of Trusted Types, which knows no other address.
const UNPACKER = new URL('{{later:unpack.js}}', import.meta.url).href;
const policy = /** @type {any} */ (globalThis).trustedTypes?.createPolicy('worker', { createScriptURL: () => UNPACKER });

// What runs a language, unpacked as on the devices of volunteers.
/** @type {(language: string) => Promise<Blob>} */
const runtimeOf = async (language) => {
  const packed = await download(`assets/${language}.pack`);
  // By its hash it is kept for the next time, where browsers can tell that: over https, and on this device.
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

// WebKit lets no executor read a blob.
const isWebKit = /AppleWebKit/.test(navigator.userAgent) && !/Chrome\//.test(navigator.userAgent);
const forExecutors = async (/** @type {Blob} */ blob) => (isWebKit ? blob.arrayBuffer() : blob);

/** @type {(stored: Record<string, string>, key?: string) => Promise<(string | Blob | ArrayBuffer)[]>} */
const storedFiles = async (stored, key) => {
  const fetched = (/** @type {string} */ hash) => download(`api/files/${hash}`, key).then(forExecutors);
  const list = Object.entries(stored).map(async ([name, hash]) => [name, await fetched(hash)]);
  return (await Promise.all(list)).flat();
};

// Those that an item names, by their hashes.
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

// The command fields are the second line of a compiled program's code (`shared/src/job/command.rs`).
const codeOfCompiled = (/** @type {any} */ { language, argv, argv0, stdin, env, okExit, collect }) =>
  (language === 'wasm' ? `\n${JSON.stringify({ argv, argv0, stdin, env, okExit, collect: collect && [collect].flat() })}` : '');

// ---- What it answers ---------------------------------------------------------------------------

// The run as the API tells of it, as JSON: the value stays as it was printed.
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
    error: message === undefined ? null : { message: message.replace(/^compile: /, '') + place, stack },
    notes: texts('n'),
  });
  return `${run.slice(0, -1)},"returnValue":${value || 'null'}}`;
};

const failed = (/** @type {string} */ message) => told({ fields: [`m${JSON.stringify(message)}`] });

// The program is not at fault (`NOT_RUN` in `src/local_run.rs`).
const notRun = (/** @type {string} */ message) => told({ status: '69', fields: [`m${JSON.stringify(message)}`] });

const UNSAFE = 'This browser failed the sandbox self-test, so no code runs here. Use another browser.';

// ---- One run -----------------------------------------------------------------------------------

// Resolves with the text of `told`. With no rows nothing runs: only a compile error is told then, and else `null`.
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
      // Globals that could not be taken away.
      if (data.includes('\t-')) return end(failed(UNSAFE));
      const table = Float64Array.from(row ?? []);
      return executor.port1.postMessage({ load, count: isCheck ? 0 : 1, table, items: item ?? null, files });
    }
    if (typeof data !== 'string') return undefined;
    if (data.startsWith('ready')) {
      // What runs its language has started, or has not.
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

// What was computed here last, as members of the request that it was computed for.
/** @type {{ asked: string, members: string } | null} */
let computed = null;

/** @type {(asked: string, shard: number, outcome: string, drawn: string | null) => void} */
const remember = (asked, shard, outcome, drawn) => {
  const { ok, returnValue } = JSON.parse(outcome);
  const row = JSON.stringify({ index: shard, value: returnValue });
  const seed = drawn === null ? '' : `"seed":"${drawn}",`;
  computed = ok ? { asked, members: `${seed}"knownResults":[${row}]` } : null;
};

/**
 * A body of `POST /api/jobs/run` with what was computed here for the same one, which devices are held to then. Once, as
 * it comes with a seed: jobs that run again draw other numbers.
 * @param {string} body
 */
export const withKnown = (body) => {
  const known = computed?.asked === body ? computed : null;
  if (known === null) return body;
  computed = null;
  return `${body.slice(0, -1)},${known.members}}`;
};

/**
 * Runs a shard of `request`, a body of `POST /api/jobs/run` as a text or an object, and resolves with its run as the API
 * tells of it, as JSON.
 * @param {any} request
 * @param {{ shard?: number, item?: string, key?: string, longestMs?: number, allowsGpu?: boolean }} more which shard; the JSON text of its item;
 *   the client key, for what is named by its hash; when to stop it; whether a GPU job runs all the same
 * @returns {Promise<string>}
 */
export const runShard = async (request, { shard = 0, item, key, longestMs = LONGEST_MS, allowsGpu = false } = {}) => {
  const asked = typeof request === 'string' ? JSON.parse(request) : request;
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
    // Devices draw the same numbers only where the seed became some here.
    if (typeof request === 'string' && !isRandom && crypto.subtle) remember(request, shard, outcome, drawn);
    return outcome;
  } catch (thrown) {
    return notRun(thrown instanceof Error ? thrown.message : String(thrown));
  }
};

/**
 * Why no device could even compile `code`, as the run that it would be; `null` where nothing is known against it.
 * @param {string} code
 */
export const checkCode = (code) => {
  const load = {
    code, args: '{}', parentJobId: 'trial', totalShards: 1, totalUnits: 1, seed: 1, isSeeded: true,
    budget: MAX_RESULT_BYTES, isProgram: true, files: [],
  };
  return run({ load, row: null, longestMs: LONGEST_CHECK_MS });
};
