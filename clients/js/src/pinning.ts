/** Trust in a server by the fingerprint at the end of its address, as in the `cluster` command. */

import type { Agent } from 'node:https';

const MARK = '#sha256=';
/** The server name (SNI) that selects the pinned certificate, which is the same at every address and is never renewed. */
const PINNED_NAME = 'pinned.cluster.invalid';
const CONNECT_LIMIT_MS = 10_000;
/** As in Node's `fetch`, a connection that neither sends nor receives for this long has failed. */
const SILENCE_LIMIT_MS = 300_000;
/** Some servers and proxies close idle connections after 5 s, and a request sent just then is lost. */
const MAX_IDLE_MS = 4_000;
const STATUSES_WITHOUT_BODY = new Set([204, 205, 304]);
/** The code of the error for a certificate with another fingerprint. */
export const OTHER_CERTIFICATE = 'CERT_FINGERPRINT_MISMATCH';

export interface Sending {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array<ArrayBuffer> | null;
  readonly signal: AbortSignal;
}

/** The part of `fetch` that the client uses. */
export type Fetch = (url: string, sending: Sending) => Promise<Response>;

/** Returns the address without a trailing slash, and its fingerprint if it has one. Throws for a damaged one. */
export function splitFingerprint(address: string): [base: string, fingerprint: string | undefined] {
  const [base = '', digits] = address.split(MARK);
  if (digits !== undefined && !(/^https:/i.test(base) && /^[\da-f]{64}$/i.test(digits))) {
    const form = `An address with a fingerprint begins with https://, and ends in ${MARK} and 64 hexadecimal digits`;
    throw new TypeError(`${form}. Copy the whole address again`);
  }
  return [base.replace(/\/+$/, ''), digits?.toLowerCase()];
}

/** Returns a `fetch` that accepts only the certificate with this SHA-256, which Node's own has no option for. */
export function pinnedFetch(fingerprint: string): Fetch {
  const [https, { Readable }] = [process.getBuiltinModule('https'), process.getBuiltinModule('stream')];
  const agent = pinnedAgent(fingerprint);
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const request = https.request(url, { agent, method, headers, signal, timeout: SILENCE_LIMIT_MS }, (response) => {
        const { statusCode: status = 0, headersDistinct } = response;
        const fields = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [name, values.join(', ')]);
        const isEmpty = STATUSES_WITHOUT_BODY.has(status);
        if (isEmpty) response.resume();
        const stream = isEmpty ? null : (Readable.toWeb(response) as ReadableStream<Uint8Array>);
        resolve(new Response(stream, { status, headers: fields }));
      });
      request.on('timeout', () => request.destroy(new Error('the connection is silent')));
      request.on('error', reject).end(body ?? undefined);
    });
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
