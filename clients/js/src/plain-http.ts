/** The rule that a key crosses the public internet only over HTTPS, as in the `cluster` command. */

import { ClusterError } from './errors.ts';

const PRIVATE_IPV4 = /^(?:0\.0\.0\.0$|(?:10|127|169\.254|192\.168|172\.(?:1[6-9]|2\d|3[01])|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\.)/;
const PRIVATE_IPV6 = /^(?:::1?$|f[cd]\w\w:|fe[89ab]\w:)/;
/** Names without a dot, and domains that public DNS does not have. */
const PRIVATE_NAME = /^[^.]+\.?$|\.(?:localhost|local|internal|lan|home\.arpa|test)\.?$/;

const { process } = globalThis as { process?: Partial<NodeJS.Process> };

/** Throws if a key for `address` may cross the public internet unencrypted. */
export async function checkEncryption(address: string): Promise<void> {
  const { protocol, hostname } = new URL(address);
  if (protocol !== 'http:') return;
  const addresses = await addressesOf(hostname);
  if (!mayBePublic(hostname, addresses) || (addresses.length > 0 && addresses.every(isOwn))) return;
  const problem = `The key was not sent, because ${address} is not encrypted, and not known to be on a private network`;
  const consent = 'pass { allowPlainHttp: true } or set CLUSTER_ALLOW_PLAIN_HTTP=1 if others on the way may read the key';
  throw new ClusterError(`${problem}. Use https://, or ${consent}`);
}

/** Judges a host by its `addresses`. Without any, as in browsers or behind a proxy, its name decides. */
export function mayBePublic(name: string, addresses: readonly string[]): boolean {
  if (addresses.length === 0) return !PRIVATE_NAME.test(name);
  return addresses.some((it) => !PRIVATE_IPV4.test(it.replace(/^::ffff:/, '')) && !PRIVATE_IPV6.test(it));
}

async function addressesOf(hostname: string): Promise<string[]> {
  if (/^\[|^[\d.]+$/.test(hostname)) return [hostname.replace(/[[\]]/g, '')];
  const found = await process?.getBuiltinModule?.('dns').promises.lookup(hostname, { all: true }).catch(() => []);
  return (found ?? []).map((it) => it.address);
}

/** Whether an address is this machine's. Browsers cannot tell, nor can Deno without permission. */
function isOwn(address: string): boolean {
  try {
    const interfaces = process?.getBuiltinModule?.('os').networkInterfaces() ?? {};
    return Object.values(interfaces).some((all) => all?.some((it) => it.address === address));
  } catch {
    return false;
  }
}
