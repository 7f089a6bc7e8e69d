/** Trust in a server by the fingerprint at the end of its address, as in the `cluster` command. */

import type { Agent } from 'node:https';

import { type Fetch, MAX_IDLE_MS, fetchWith } from './agent-fetch.ts';

const MARK = '#sha256=';
/** The server name (SNI) that selects the pinned certificate, which is the same at every address and is never renewed. */
const PINNED_NAME = 'pinned.cluster.invalid';
const CONNECT_LIMIT_MS = 10_000;
/** The code of the error for a certificate with another fingerprint. */
export const OTHER_CERTIFICATE = 'CERT_FINGERPRINT_MISMATCH';

/** Returns the address without a trailing slash, and its fingerprint if it has one. Throws for a damaged one. */
export function splitFingerprint(address: string): [base: string, fingerprint: string | undefined] {
  const [base = '', digits] = address.split(MARK);
  if (digits !== undefined && !(/^https:/i.test(base) && /^[\da-f]{64}$/i.test(digits))) {
    const form = `An address with a fingerprint begins with https://, and ends in ${MARK} and 64 hexadecimal digits`;
    throw new TypeError(`${form}. Copy the whole address again`);
  }
  return [base.replace(/\/+$/, ''), digits?.toLowerCase()];
}

/** Returns a `fetch` that accepts only the certificate with this SHA-256. */
export function pinnedFetch(fingerprint: string): Fetch {
  return fetchWith('https', pinnedAgent(fingerprint));
}

/** An agent that gives a connection to a request only after its handshake has shown the expected certificate. */
function pinnedAgent(fingerprint: string): Agent {
  const [https, tls] = [process.getBuiltinModule('https'), process.getBuiltinModule('tls')];
  const agent = new https.Agent({ keepAlive: true, timeout: MAX_IDLE_MS });
  agent.createConnection = ({ host, port }, done) => {
    const socket = tls.connect({ host: host ?? undefined, port: Number(port), servername: PINNED_NAME, rejectUnauthorized: false });
    const timer = setTimeout(() => socket.destroy(new Error('the connection has timed out')), CONNECT_LIMIT_MS);
    const finish = (error: Error | null): void => {
      clearTimeout(timer);
      done?.(error, socket);
    };
    socket.setNoDelay().once('error', finish).once('secureConnect', () => {
      if (socket.getPeerX509Certificate()?.fingerprint256.replaceAll(':', '').toLowerCase() === fingerprint) {
        socket.off('error', finish);
        finish(null);
        return;
      }
      const problem = 'its certificate does not have the fingerprint in the address, so no key was sent';
      socket.destroy(Object.assign(new Error(problem), { code: OTHER_CERTIFICATE }));
    });
    return undefined;
  };
  return agent;
}
