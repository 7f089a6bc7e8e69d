/** Why a call gave nothing, here and on the devices. */

/** Words of a device without what steers the terminal on which an error is shown. */
const harmless = (text: string): string => text.replace(/(?![\t\n])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, '\ufffd');

/** The server refused, could not be reached, or ended the job without a result. */
export class ClusterError extends Error {
  override readonly name = 'ClusterError';
  /** HTTP status, where the server refused. */
  readonly status: number | undefined;

  constructor(message: string, options: { status?: number | undefined; cause?: unknown } = {}) {
    super(harmless(message), options.cause === undefined ? undefined : { cause: options.cause });
    this.status = options.status;
  }
}

export function warn(text: string): void {
  console.warn(`cluster-client: ${harmless(text)}`);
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

/** An error of job code whose class does not exist here. */
export class RemoteError extends Error {
  override readonly name = 'RemoteError';
  /** The class on the device, such as `ZeroDivisionError`, `Timeout` or one of your own. */
  readonly type: string;

  constructor(type: string, message: string, cause: unknown) {
    super(`${type}: ${message}`, { cause });
    this.type = type;
  }
}

/** How results tell of an error. */
export interface ItemError {
  readonly type: string;
  readonly message: string;
  /** In the program, from 1. */
  readonly line?: number;
  readonly column?: number;
  readonly stack?: string;
  /** How often it was tried. */
  readonly attempts?: number;
}

/** The `cause` of every error that job code threw: where that was. */
export class RemoteStack extends Error implements ItemError {
  override readonly name: string = 'RemoteStack';
  readonly type: string;
  readonly line?: number;
  readonly column?: number;
  readonly attempts?: number;
  /** The job. */
  readonly job: string;
  /** Which of its items or shards. */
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
    // Firefox leaves the message out.
    this.stack = frames.startsWith(error.type) ? frames : `${title}\n${frames}`.trimEnd();
  }
}

type ErrorClass = new (message: string, options: ErrorOptions) => Error;

const BUILT_IN = new Map<string, ErrorClass>(
  [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError].map((it) => [it.name, it]),
);

/** What an error of job code is here: the same class, if it is a built-in one. */
export function errorOf(told: ItemError, job: string, index: number): Error {
  const stack = typeof told.stack === 'string' ? { stack: harmless(told.stack) } : {};
  const error = { ...told, ...stack, type: harmless(told.type), message: harmless(told.message) };
  const cause = new RemoteStack(error, job, index);
  const Class = BUILT_IN.get(error.type);
  const message = error.message + adviceOn(error);
  return Class === undefined ? new RemoteError(error.type, message, cause) : new Class(message, { cause });
}

function adviceOn({ type, message }: ItemError): string {
  if (type === 'Timeout') return ': raise timeoutMs, or give each run less to do';
  if (type !== 'ReferenceError') return '';
  // The second is Safari's.
  const name = /^([\p{L}\p{N}$_]+) is not defined|variable: ([\p{L}\p{N}$_]+)/u.exec(message);
  const missing = name?.[1] ?? name?.[2];
  if (missing === undefined) return '';
  if (missing === 'require' || missing in globalThis) {
    return `. Devices have no ${missing}: use it here and pass the result to the function`;
  }
  return `. Functions are sent without their closure: name what they use, like { uses: { ${missing} } }`;
}
