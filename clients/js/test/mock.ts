/** A loopback server with scripted responses, for failures that a real server does not produce on demand. */

import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { gunzipSync } from 'node:zlib';

import { API_REVISION } from '../src/http.ts';

export interface MockRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage['headers'];
  readonly body: string;
}

export const CONFIG = { apiRevision: API_REVISION, maxFileBytes: 2 ** 40, maxStorageBytes: 2 ** 40 };

export type Responder = (asked: MockRequest, response: ServerResponse) => void;

export interface Mock {
  readonly address: string;
  readonly port: number;
  readonly asked: MockRequest[];
  /** Cuts all connections, and takes no new ones. */
  stop(): Promise<void>;
}

/**
 * Serves on `port`, or on a free one, until the end of the test. It responds by itself to requests for the `config`
 * and to the reports of scripts, and records neither.
 */
export async function mock(test: TestContext, answer: Responder, port = 0, config: object = CONFIG): Promise<Mock> {
  const asked: MockRequest[] = [];
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const bytes = Buffer.concat(chunks);
      const isPacked = request.headers['content-encoding'] === 'gzip';
      const { pathname, searchParams } = new URL(request.url ?? '/', 'http://mock');
      if (pathname.endsWith('/api/public-config')) {
        json(response, config);
        return;
      }
      if (pathname === '/api/sessions') {
        json(response, { id: '0', cancelled: false });
        return;
      }
      const one = {
        method: request.method ?? '',
        path: pathname,
        query: searchParams,
        headers: request.headers,
        body: (isPacked ? gunzipSync(bytes) : bytes).toString(),
      };
      asked.push(one);
      answer(one, response);
    });
  });
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  const stop = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => {
        resolve();
      });
      server.closeAllConnections();
    });
  test.after(stop);
  const address = server.address() as AddressInfo;
  return { address: `http://127.0.0.1:${String(address.port)}`, port: address.port, asked, stop };
}

export function json(response: ServerResponse, body: unknown, status = 200, headers: Record<string, string> = {}): void {
  response.writeHead(status, { 'content-type': 'application/json', ...headers });
  response.end(JSON.stringify(body));
}
