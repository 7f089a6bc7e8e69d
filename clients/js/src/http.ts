/**
 * HTTP requests to the server, with authentication and retries.
 *
 * Every request can be repeated safely, because each POST carries an `Idempotency-Key`.
 */

import type { Fetch } from './agent-fetch.ts';
import { ClusterError } from './errors.ts';
import { quoteLongIntegers } from './integers.ts';
import { WaitNotices } from './notices.ts';
import { OTHER_CERTIFICATE, splitFingerprint } from './pinning.ts';
import { checkEncryption } from './plain-http.ts';
import { SecretSearch } from './secrets.ts';
import { fetchFor } from './transport.ts';
import { Backoff, Semaphore, LinkedAbort, sleep, throwIfAborted } from './waiting.ts';

/** The client submits work only to a server with the same `apiRevision`. */
export const API_REVISION = 3;
/** How long to retry a server that has never responded, whose address is probably wrong. */
const FIRST_CONTACT_MS = 5_000;
const RESPONSE_LIMIT_MS = 60_000;
/** The server sends an empty line every 15 s, so a stream that is silent for this long is broken. */
const MAX_SILENCE_MS = 45_000;
/** Those from 520 are Cloudflare's, for an unavailable origin or tunnel. */
const TRANSIENT_STATUSES = new Set([408, 425, 429, 502, 503, 504, 520, 521, 522, 523, 524, 530]);
/** A proxy that rejects a request of this size would reject single calls too. */
const MIN_PROXY_LIMIT_BYTES = 16 << 10;
/** Node's codes for certificates that it rejects. */
const BAD_CERTIFICATE = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/;

export interface Request {
  readonly method?: 'GET' | 'HEAD' | 'POST' | 'PUT';
  /** The path below the server's address. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array<ArrayBuffer> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The timeout of one attempt. */
  readonly limitMs?: number;
  /** Whether an attempt in progress runs to its end although `signal` is aborted. */
  readonly finishes?: boolean;
  /** Whether a transient error resolves to `undefined` instead of being retried. */
  readonly isSingleAttempt?: boolean;
  /** Suppresses the warning about retries, for background requests. */
  readonly isQuiet?: boolean;
  /** Gets the status of a streamed response, before its body. */
  readonly onStatus?: (status: number) => void;
}

/** The fields of `/api/public-config` that the client reads. */
export interface ServerConfig {
  readonly maxFileBytes: number;
  readonly maxStorageBytes: number;
}

/** The JSON body of an error response. */
export interface Refusal {
  readonly error: string;
  /** The server's advice. */
  readonly hint?: string;
  /** The hashes of files that the server lacks. */
  readonly missing?: readonly string[];
}

/** An error response, with its body. */
export class RefusedError extends ClusterError {
  readonly refusal: Refusal;
  readonly retryAfterMs: number | undefined;

  constructor(refusal: Refusal, status: number, retryAfterMs: number | undefined) {
    const advice = status === 401 ? 'Set CLIENT_API_KEY to a key of this server, or pass it as { key }.' : refusal.hint;
    super(advice === undefined ? refusal.error : `${refusal.error} ${advice}`, { status });
    this.refusal = refusal;
    this.retryAfterMs = retryAfterMs;
  }
}

export class Http {
  readonly retryMs: number;
  /** Permits for uploads and downloads of files. */
  readonly transfers = new Semaphore(4);
  /** Hashes of files that were uploaded. The server may have deleted them since. */
  readonly uploaded = new Set<string>();
  readonly notices = new WaitNotices();
  /** Refuses code and data with a secret. `storage.ts` applies it to request bodies. */
  readonly secrets: SecretSearch;
  /** The most bytes in one request of an upload, or of a batch of calls. A proxy's 413 lowers it. */
  maxRequestBytes = Infinity;
  readonly #base: string;
  readonly #fetch: Fetch;
  /** The authentication headers. */
  readonly #authHeaders: Readonly<Record<string, string>>;
  #hasResponded = false;
  #config: ServerConfig | undefined;
  #maySendKey: boolean;
  /** Returns the environment variables that point the `cluster` command to the same server. */
  readonly variables: () => Record<string, string>;

  /**
   * `retryMs` is how long to retry failed requests to a server that has responded before, in case it is restarting or
   * the network is down.
   */
  constructor(address: string, key: string, retryMs = Infinity, allowPlainHttp = false, allowedSecrets: readonly string[] = []) {
    if (typeof retryMs !== 'number' || !(retryMs >= 0)) {
      throw new TypeError('retryMs must be a number of 0 or more. Leave it out to retry without a limit');
    }
    this.retryMs = retryMs;
    this.variables = () => ({ CLUSTER_HOST: address, CLIENT_API_KEY: key, ...(allowPlainHttp && { CLUSTER_ALLOW_PLAIN_HTTP: '1' }) });
    this.#maySendKey = allowPlainHttp;
    this.secrets = new SecretSearch(key, allowedSecrets);
    this.#base = baseOf(address);
    this.#fetch = fetchFor(splitFingerprint(address)[1], this.#base.startsWith('http:') && !allowPlainHttp);
    this.#authHeaders = authHeadersOf(address, key);
    if (!/^[\x20-\x7e]+$/.test(key)) {
      throw new TypeError('The key contains invalid characters: copy it from CLIENT_API_KEY again');
    }
  }

  /** Returns the server's configuration, which it asks for until it has one. Throws for another API revision. */
  async config(signal?: AbortSignal): Promise<ServerConfig> {
    if (this.#config !== undefined) return this.#config;
    const config = (await this.request({ path: '/api/public-config', signal })) as ServerConfig & { apiRevision?: number };
    const revision = config.apiRevision ?? 1;
    if (revision !== API_REVISION) {
      const problem = `The server has API revision ${String(revision)}, and this client has revision ${String(API_REVISION)}`;
      const older = revision < API_REVISION ? 'server' : 'client';
      throw new ClusterError(`${problem}. Upgrade the ${older}, so that both are of the same release.`, { status: 400 });
    }
    return (this.#config = config);
  }

  /** Sends a request, with retries, and returns the parsed JSON of the response. */
  async request(request: Request): Promise<unknown> {
    const keyed = withIdempotencyKey(request);
    return this.#retry(keyed, async () => {
      const signal = keyed.finishes === true ? undefined : keyed.signal;
      const link = new LinkedAbort(signal);
      const timer = setTimeout(() => {
        link.abort(new DOMException('The server did not respond in time', 'TimeoutError'));
      }, keyed.limitMs ?? RESPONSE_LIMIT_MS);
      try {
        const response = await this.#send(keyed, link.signal);
        const text = await response.text();
        return text === '' ? null : this.#parsed(text, response.status);
      } catch (error) {
        if (keyed.isSingleAttempt === true && isTransient(error)) return undefined;
        throw error;
      } finally {
        clearTimeout(timer);
        link.release();
      }
    });
  }

  /**
   * Yields the non-empty lines of a streamed response, until it ends or breaks. Returns whether the body was complete.
   */
  async *lines(request: Request): AsyncGenerator<string, boolean, undefined> {
    const decoder = new TextDecoder();
    let rest = '';
    let isComplete = false;
    const all = this.chunks(request);
    const chunks = async function* (): AsyncGenerator<Uint8Array> {
      isComplete = yield* all;
    };
    for await (const chunk of chunks()) {
      const lines = decoder.decode(chunk, { stream: true }).split('\n');
      lines[0] = rest + (lines[0] ?? '');
      rest = lines.pop() ?? '';
      for (const line of lines) if (line.trim() !== '') yield line;
    }
    throwIfAborted(request.signal);
    return isComplete;
  }

  /**
   * The body of a streamed response. It ends without an error if the connection breaks or falls silent, or a signal is
   * aborted. Unlike the request's signal, `close` also ends a request that `finishes`. Returns whether the
   * body was complete.
   */
  async *chunks(request: Request, close?: AbortSignal): AsyncGenerator<Uint8Array, boolean, undefined> {
    const signals = [close, request.finishes === true ? undefined : request.signal];
    let link = new LinkedAbort();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const watch = (ms = MAX_SILENCE_MS): void => {
      clearTimeout(timer);
      timer = setTimeout(() => {
        link.abort(new DOMException('The connection is silent', 'TimeoutError'));
      }, ms);
    };
    let isComplete = false;
    try {
      const response = await this.#retry(request, async () => {
        link.release();
        link = new LinkedAbort(...signals);
        watch(request.limitMs);
        return this.#send(request, link.signal);
      });
      request.onStatus?.(response.status);
      const reader = response.body?.getReader();
      for (;;) {
        watch();
        const chunk = (await reader?.read())?.value;
        if (chunk === undefined) break;
        yield chunk;
      }
      isComplete = true;
    } catch (error) {
      if (error instanceof ClusterError) throw error;
      // The stream broke. The reader knows whether anything is missing.
    } finally {
      clearTimeout(timer);
      if (!isComplete) link.abort(new DOMException('Nobody listens any more', 'AbortError'));
      link.release();
    }
    return isComplete;
  }

  /**
   * Calls `store`, which uploads data or submits a job, and retries it for as long as the server's storage quota is
   * full.
   */
  async waitForQuota<T>(signal: AbortSignal | undefined, store: () => Promise<T>): Promise<T> {
    const backoff = new Backoff(this.retryMs);
    try {
      for (;;) {
        try {
          return await store();
        } catch (error) {
          if (!(error instanceof RefusedError) || error.status !== 507 || error.retryAfterMs === undefined) throw error;
          const pause = backoff.next(error.retryAfterMs);
          if (pause === null) throw error;
          this.notices.setOwn(backoff, `space on the server. ${error.message}`);
          await sleep(pause, signal);
        }
      }
    } finally {
      this.notices.clear(backoff);
    }
  }

  /**
   * Whether a proxy has rejected a request of `bytes` as too large, and later ones will be smaller. The server's own 413
   * has a message, and concerns the whole file.
   */
  learnsLimit(error: unknown, bytes: number): boolean {
    const isLimit = error instanceof ClusterError && error.status === 413 && !(error instanceof RefusedError);
    if (!isLimit || bytes <= MIN_PROXY_LIMIT_BYTES) return false;
    this.maxRequestBytes = Math.min(this.maxRequestBytes, Math.max(MIN_PROXY_LIMIT_BYTES, bytes >>> 2));
    return true;
  }

  /** Runs `attempt`, and retries transient errors with backoff. */
  async #retry<T>(request: Request, attempt: () => Promise<T>): Promise<T> {
    // A server of another revision might ignore a field, even a job's group.
    if (this.#config === undefined && (request.method === 'POST' || request.method === 'PUT')) await this.config(request.signal);
    const backoff = new Backoff(this.#hasResponded ? this.retryMs : FIRST_CONTACT_MS);
    try {
      for (;;) {
        throwIfAborted(request.signal);
        try {
          return await attempt();
        } catch (error) {
          throwIfAborted(request.signal);
          const pause = isTransient(error) ? backoff.next(error instanceof RefusedError ? error.retryAfterMs : undefined) : null;
          if (pause === null) throw error instanceof ClusterError ? error : this.#unreachable(error);
          const problem = error instanceof ClusterError ? `is unavailable: ${error.message}` : 'cannot be reached';
          if (request.isQuiet !== true) this.notices.setOwn(backoff, `${this.#base}, which ${problem}`);
          await sleep(pause, request.signal);
        }
      }
    } finally {
      this.notices.clear(backoff);
    }
  }

  /** Sends a request once. Throws unless the status is 2xx. */
  async #send(request: Request, signal: AbortSignal): Promise<Response> {
    const { method = 'GET', path, headers, body = null } = request;
    if (!this.#maySendKey) await checkEncryption(this.#base);
    this.#maySendKey = true;
    const response = await this.#fetch(this.#base + path, {
      method,
      headers: { ...headers, ...this.#authHeaders, 'api-revision': String(API_REVISION) },
      body,
      signal,
    });
    if (response.ok) {
      this.#hasResponded = true;
      return response;
    }
    const refusal = this.#parsed(await response.text(), response.status, response) as Partial<Refusal> | null;
    if (typeof refusal?.error !== 'string') throw this.#notUnderstood(response.status, response);
    this.#hasResponded = true;
    throw new RefusedError({ ...refusal, error: refusal.error }, response.status, retryAfterMs(response));
  }

  #parsed(text: string, status: number, response?: Response): unknown {
    try {
      return JSON.parse(quoteLongIntegers(text));
    } catch {
      throw this.#notUnderstood(status, response);
    }
  }

  #notUnderstood(status: number, response?: Response): ClusterError {
    if (status === 413) {
      const problem = `The request is larger than the proxy in front of ${this.#base} allows (status 413)`;
      return new ClusterError(`${problem}. Raise the proxy's limit, or send smaller arguments`, { status });
    }
    const text = `${this.#base} answered with status ${String(status)}, but not as a cluster server does`;
    const target = response?.redirected === true ? response.url : response?.headers.get('location');
    const advice = target ? `It redirects to ${target}: use the redirect's target as the address` : 'Does its address include the base path?';
    return new ClusterError(`${text}. ${advice}`, { status });
  }

  #unreachable(cause: unknown): ClusterError {
    const { message, code } = networkError(cause);
    const why = message || code;
    return new ClusterError(`Cannot reach ${this.#base}: ${why}. ${adviceFor(code)}`, { cause });
  }
}

function adviceFor(code: string): string {
  if (code === OTHER_CERTIFICATE) return "Another machine may have that address now: ask the server's operator for the current one";
  if (!BAD_CERTIFICATE.test(code)) return 'Is the server running? Set CLUSTER_HOST to its address';
  const pinned = 'For `cluster up`, use the whole address that it prints for keys, which ends in #sha256=…';
  return `${pinned}. For a private CA, set NODE_EXTRA_CA_CERTS to a copy of its certificate`;
}

function networkError(error: unknown): { message: string; code: string } {
  // Node's `fetch` puts the reason into `cause`.
  const inner = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const code = String((inner as { code?: unknown } | undefined)?.code);
  return { message: inner instanceof Error ? inner.message : String(inner), code };
}

function isTransient(error: unknown): boolean {
  if (!(error instanceof ClusterError)) return !BAD_CERTIFICATE.test(networkError(error).code);
  if (error.status === undefined) return false;
  // An earlier request with this `Idempotency-Key` is still running.
  const isInProgress = error.status === 409 && error instanceof RefusedError && error.retryAfterMs !== undefined;
  return isInProgress || TRANSIENT_STATUSES.has(error.status);
}

function retryAfterMs(response: Response): number | undefined {
  const text = response.headers.get('retry-after');
  if (text === null) return undefined;
  const seconds = Number(text);
  const ms = Number.isNaN(seconds) ? Date.parse(text) - Date.now() : seconds * 1000;
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}

/** Returns 32 random hexadecimal digits. `crypto.randomUUID` is missing on pages served over plain HTTP. */
export function randomId(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}

function withIdempotencyKey(request: Request): Request {
  if (request.method !== 'POST') return request;
  return { ...request, headers: { ...request.headers, 'idempotency-key': randomId() } };
}

/** Builds the authentication headers. With a proxy's login in the URL, the key moves to `X-Client-Token`. */
function authHeadersOf(address: string, key: string): Record<string, string> {
  const { username, password } = new URL(address);
  if (username === '') return { authorization: `Bearer ${key}` };
  const login = new TextEncoder().encode(`${decodeURIComponent(username)}:${decodeURIComponent(password)}`);
  return { authorization: `Basic ${login.toBase64()}`, 'x-client-token': key };
}

function baseOf(address: string): string {
  const advice = 'write it like http://127.0.0.1:8080';
  if (!/^https?:\/\//i.test(address)) {
    throw new TypeError(`The server's address ${address} does not begin with http:// or https://: ${advice}`);
  }
  if (!URL.canParse(address)) throw new TypeError(`${address} is not a valid server address: ${advice}`);
  const { origin, pathname } = new URL(address);
  return origin + pathname.replace(/\/+$/, '');
}
