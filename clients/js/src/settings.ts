/** Discovery of the server's address and API key: from arguments, the environment, `cluster login`, or `cluster up`. */

import { splitFingerprint } from './pinning.ts';
import { serverOfPage, variable } from './platform.ts';

const DEFAULT_ADDRESS = 'http://127.0.0.1:8080';

/** A server's address, and a key to it. */
export interface Account {
  readonly host: string;
  readonly key: string;
}

/** A variable that names a directory, and its default below the home directory. */
type Directory = readonly [variable: string, usual: string];

interface UserFile {
  readonly name: string;
  readonly windows: Directory;
  readonly linux: Directory;
}

const LOGIN: UserFile = { name: 'login.json', windows: ['APPDATA', 'AppData/Roaming'], linux: ['XDG_CONFIG_HOME', '.config'] };
const LOCAL: UserFile = {
  name: 'local.json',
  windows: ['LOCALAPPDATA', 'AppData/Local'],
  linux: ['XDG_DATA_HOME', '.local/share'],
};

/** Fills in a missing address or key from the same sources as the `cluster` command, in the same order. */
export function account(address = variable('CLUSTER_HOST') ?? serverOfPage(), key = variable('CLIENT_API_KEY')): Account {
  if (address !== undefined) address = withSavedFingerprint(address);
  if (address !== undefined && key !== undefined) return { host: address, key };
  const [login, local] = [savedLogin(), runningCluster()];
  if (address === undefined && login !== undefined && local !== undefined && login.host !== local.host) {
    const servers = `You are logged in to ${login.host.replace(/\/\/[^/]*@/, '//')}, and a local cluster runs at ${local.host}`;
    const forGood = `set CLUSTER_HOST to it, or remove ${read(LOGIN)?.path ?? LOGIN.name}`;
    throw new TypeError(`${servers}. Pass one of them to new Cluster(), or choose for good: ${forGood}`);
  }
  // Another server's key is not meant for the local one.
  const host = address ?? login?.host ?? (key === undefined || key === local?.key ? local?.host : undefined) ?? DEFAULT_ADDRESS;
  key ??= [login, local].find((it) => it?.host === host.replace(/\/+$/, ''))?.key;
  if (key === undefined) {
    const advice = 'set CLIENT_API_KEY to the API key of the server, pass it as { key }, or run `cluster login` once';
    throw new TypeError(`There is no key: ${advice}. For a cluster on this machine, run \`cluster up\``);
  }
  return { host, key };
}

/** Gives an address without a fingerprint that of the login for the same address. */
function withSavedFingerprint(address: string): string {
  const [[base, own], saved] = [splitFingerprint(address), parsed(read(LOGIN)?.text)?.host];
  if (saved === undefined) return address;
  const [savedBase, fingerprint] = splitFingerprint(saved);
  return fingerprint !== undefined && savedBase === base && (own ?? fingerprint) === fingerprint ? saved : address;
}

/** Whether the environment or the login for `host` allows plain HTTP to another machine. */
export function allowsPlainHttp(host: string): boolean {
  if (variable('CLUSTER_ALLOW_PLAIN_HTTP') === '1') return true;
  const text = read(LOGIN)?.text ?? '';
  return parsed(text)?.host === host.replace(/\/+$/, '') && (JSON.parse(text) as { allowPlainHttp?: unknown }).allowPlainHttp === true;
}

/** Returns the account of a running `cluster up`. A killed one leaves its file, and its port may have been reused. */
function runningCluster(): Account | undefined {
  const file = read(LOCAL);
  const local = parsed(file?.text);
  if (file === undefined || local === undefined) return undefined;
  const { pid } = JSON.parse(file.text) as { pid?: unknown };
  return (isLocked(file.path.replace(/json$/, 'lock')) ?? isRunning(pid)) ? local : undefined;
}

/** Whether a file is locked, according to Linux's `/proc/locks`, since Node cannot test that. `undefined` elsewhere. */
function isLocked(path: string): boolean | undefined {
  const fs = process.getBuiltinModule('fs');
  try {
    const locks = fs.readFileSync('/proc/locks', 'utf8');
    const inode = fs.statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;
    return new RegExp(`FLOCK +ADVISORY +WRITE .*:${String(inode)} `).test(locks);
  } catch {
    return undefined;
  }
}

/** Whether a process of this user has the id. */
function isRunning(pid: unknown): boolean {
  try {
    // Signal 0 only tests whether the process exists.
    return typeof pid === 'number' && process.kill(pid, 0);
  } catch {
    return false;
  }
}

function savedLogin(): Account | undefined {
  const file = read(LOGIN);
  const login = parsed(file?.text);
  if (file !== undefined && login === undefined) {
    throw new TypeError(`Cannot read ${file.path}. Run \`cluster login\` again, or remove the file`);
  }
  return login;
}

function parsed(text = ''): Account | undefined {
  try {
    const { host, key } = JSON.parse(text) as Record<string, unknown>;
    if (typeof host !== 'string' || typeof key !== 'string' || !/^https?:\/\/./i.test(host)) return undefined;
    return { host: host.replace(/\/+$/, ''), key };
  } catch {
    return undefined;
  }
}

/** Reads a file of the CLI. Returns nothing in browsers, and in Deno without permissions. */
function read({ name, windows, linux }: UserFile): { path: string; text: string } | undefined {
  // Unlike an import, this is synchronous, and bundlers leave it alone.
  const { process } = globalThis as { process?: Partial<NodeJS.Process> };
  if (process?.getBuiltinModule === undefined) return undefined;
  const [fs, os, paths] = [process.getBuiltinModule('fs'), process.getBuiltinModule('os'), process.getBuiltinModule('path')];
  try {
    const isMac = process.platform === 'darwin';
    const [named, usual] = process.platform === 'win32' ? windows : linux;
    const given = isMac ? '' : (variable(named) ?? '');
    const directory = paths.isAbsolute(given) ? given : paths.join(os.homedir(), isMac ? 'Library/Application Support' : usual);
    const path = paths.join(directory, 'cluster', name);
    return { path, text: fs.readFileSync(path, 'utf8') };
  } catch {
    return undefined;
  }
}
