/** A real server with real devices, where the environment names one. */

import type { TestOptions } from 'node:test';

const { CLUSTER_HOST: host, CLIENT_API_KEY: key } = process.env;
const isThere = host !== undefined && key !== undefined;

/** The options of tests that need the real server. */
export const real: TestOptions = {
  skip: isThere ? false : 'NOT TESTED: set CLUSTER_HOST and CLIENT_API_KEY to a server with at least one open tab',
  timeout: 120_000,
};

/** Calls the API without the client, and returns the JSON of the response. */
export async function api<Result>(method: string, path: string, body?: object): Promise<Result> {
  const headers = { authorization: `Bearer ${String(key)}`, 'content-type': 'application/json' };
  const response = await fetch(`${String(host)}/api/${path}`, { method, headers, body: body ? JSON.stringify(body) : null });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: ${String(response.status)} ${text}`);
  return JSON.parse(text || 'null') as Result;
}
