/** The rule that a key leaves this machine only over HTTPS, as in the `cluster` command. */

import { ClusterError } from './errors.ts';

const LOOPBACK_NAME = /(?:^|\.)localhost$/;
const LOOPBACK_ADDRESS = /^(?:(?:::ffff:)?127(?:\.\d+){3}|0\.0\.0\.0|::1?)$/;

const { process } = globalThis as { process?: Partial<NodeJS.Process> };

/** Throws if a key for `address` may cross a network unencrypted. */
export async function checkEncryption(address: string): Promise<void> {
  const { protocol, hostname } = new URL(address);
  if (protocol !== 'http:' || LOOPBACK_NAME.test(hostname)) return;
  const addresses = await addressesOf(hostname);
  if (addresses.length > 0 && addresses.every((it) => LOOPBACK_ADDRESS.test(it) || isOwn(it))) return;
  const problem = `The key was not sent, because ${address} is not encrypted`;
  const consent = 'pass { allowPlainHttp: true } or set CLUSTER_ALLOW_PLAIN_HTTP=1 if others on the way may read the key';
  throw new ClusterError(`${problem}. Use the https:// address that came with the key, or ${consent}`);
}

/** Browsers cannot look up a name, so it has no addresses there. */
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
