/** The errors and warnings of this package, and the conversion of errors that devices report. */

/** Replaces the terminal control characters in a device's text. */
const sanitized = (text: string): string => text.replace(/(?![\t\n])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, '\ufffd');

/** The server rejected a request, could not be reached, or ended the job without a result. */
export class ClusterError extends Error {
  override readonly name = 'ClusterError';
  /** The HTTP status, if the server rejected a request. */
  readonly status: number | undefined;
  /** The result, if it lacks failed shards or is in doubt. */
  readonly partial: unknown;

  constructor(message: string, options: { status?: number | undefined; cause?: unknown; partial?: unknown } = {}) {
    super(sanitized(message), options.cause === undefined ? undefined : { cause: options.cause });
    this.status = options.status;
    this.partial = options.partial;
  }
}

export function warn(text: string): void {
  console.warn(`cluster-client: ${sanitized(text)}`);
}

const shownNotes = new WeakMap<object, Set<string>>();

/** Shows a note of the server, once for each client. Notes that differ only in their numbers count as one. */
export function notify(client: object, note: string | null | undefined): void {
  if (!note) return;
  const shown = shownNotes.get(client) ?? new Set();
  const kind = note.replace(/\d[\d.,]*/g, '');
  if (!shown.has(kind)) warn(note);
  shownNotes.set(client, shown.add(kind));
}

/** An error of job code that is not of a built-in JavaScript class. */
export class RemoteError extends Error {
  override readonly name = 'RemoteError';
  /** The class on the device, such as `ZeroDivisionError`, `Timeout` or one of your own. */
  readonly type: string;

  constructor(type: string, message: string, cause: unknown) {
    super(`${type}: ${message}`, { cause });
    this.type = type;
  }
}

/** The error of an item or shard, as results describe it. */
export interface ItemError {
  readonly type: string;
  readonly message: string;
  /** The line in the program, counted from 1. */
  readonly line?: number;
  readonly column?: number;
  readonly stack?: string;
  /** The number of attempts that were made. */
  readonly attempts?: number;
}

/** The stack and location of an error on the device. It is the `cause` of every error that job code threw. */
export class RemoteStack extends Error implements ItemError {
  override readonly name: string = 'RemoteStack';
  readonly type: string;
  readonly line?: number;
  readonly column?: number;
  readonly attempts?: number;
  /** The id of the job. */
  readonly job: string;
  /** The index of the item or shard that failed. */
  readonly index: number;

  constructor(error: ItemError, job: string, index: number) {
    super(error.message);
    this.type = error.type;
    this.job = job;
    this.index = index;
    if (error.line !== undefined) this.line = error.line;
    if (error.column !== undefined) this.column = error.column;
    if (error.attempts !== undefined) this.attempts = error.attempts;
    const title = `${error.type}: ${error.message}`;
    const frames = error.stack ?? '';
    // Firefox's stacks lack the type and message.
    this.stack = frames.startsWith(error.type) ? frames : `${title}\n${frames}`.trimEnd();
  }
}

type ErrorClass = new (message: string, options: ErrorOptions) => Error;

const BUILT_IN = new Map<string, ErrorClass>(
  [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError].map((it) => [it.name, it]),
);

/** Rebuilds an error of job code: with its own class if that is built in, else as a `RemoteError`. */
export function errorOf(reported: ItemError, job: string, index: number): Error {
  const stack = typeof reported.stack === 'string' ? { stack: sanitized(reported.stack) } : {};
  const error = { ...reported, ...stack, type: sanitized(reported.type), message: sanitized(reported.message) };
  const cause = new RemoteStack(error, job, index);
  const Class = BUILT_IN.get(error.type);
  const message = error.message + adviceOn(error);
  return Class === undefined ? new RemoteError(error.type, message, cause) : new Class(message, { cause });
}

function adviceOn({ type, message }: ItemError): string {
  if (type === 'Timeout') return ': raise timeoutMs, or give each run less to do';
  if (type !== 'ReferenceError') return '';
  // The second alternative matches Safari's wording.
  const name = /^([\p{L}\p{N}$_]+) is not defined|variable: ([\p{L}\p{N}$_]+)/u.exec(message);
  const missing = name?.[1] ?? name?.[2];
  if (missing === undefined) return '';
  if (missing === 'require' || missing in globalThis) {
    return `. Devices have no ${missing}: use it here and pass the result to the function`;
  }
  return `. Functions are sent without their closure: name what they use, like { uses: { ${missing} } }`;
}
