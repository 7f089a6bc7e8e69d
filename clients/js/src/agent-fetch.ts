/** A `fetch` whose connections come from an agent of our own, which Node's `fetch` has no option for. */

import type { Agent } from 'node:http';

/** As in Node's `fetch`, a connection that neither sends nor receives for this long has failed. */
const SILENCE_LIMIT_MS = 300_000;
/** Some servers and proxies close idle connections after 5 s, and a request sent just then is lost. */
export const MAX_IDLE_MS = 4_000;
const STATUSES_WITHOUT_BODY = new Set([204, 205, 304]);

export interface Sending {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array<ArrayBuffer> | null;
  readonly signal: AbortSignal;
}

/** The part of `fetch` that the client uses. */
export type Fetch = (url: string, sending: Sending) => Promise<Response>;

export function fetchWith(protocol: 'http' | 'https', agent: Agent): Fetch {
  const [client, { Readable }] = [process.getBuiltinModule(protocol), process.getBuiltinModule('stream')];
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const request = client.request(url, { agent, method, headers, signal, timeout: SILENCE_LIMIT_MS }, (response) => {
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
