/** The differences between Node, Deno and browsers. Nothing here is imported before it is needed. */

interface Deno {
  readonly args: readonly string[];
  readonly env: { get(name: string): string | undefined; toObject(): Record<string, string> };
  readonly permissions: { querySync?(permission: { name: 'env' }): { state: string } };
}

/** Reads an environment variable. Returns `undefined` if it is empty or unset, as always in browsers. */
export function variable(name: string): string | undefined {
  const { Deno, process } = globalThis as { Deno?: Deno; process?: Partial<NodeJS.Process> };
  const value = Deno === undefined ? process?.env?.[name] : Deno.env.get(name);
  return value === '' ? undefined : value;
}

/** Returns all environment variables. There are none in browsers, or where Deno would have to ask for permission. */
export function environment(): Readonly<Record<string, string | undefined>> {
  const { Deno, process } = globalThis as { Deno?: Deno; process?: Partial<NodeJS.Process> };
  if (Deno === undefined) return process?.env ?? {};
  return Deno.permissions.querySync?.({ name: 'env' }).state === 'granted' ? Deno.env.toObject() : {};
}

/** Returns the words of the program's command line; none in browsers. */
export function commandLine(): readonly string[] {
  const { Deno, process } = globalThis as { Deno?: Deno; process?: Partial<NodeJS.Process> };
  return Deno?.args ?? process?.argv ?? [];
}

/** Whether a text is the path of a file or directory on this machine. Deno would have to ask for permission. */
export function isLocalPath(text: string): boolean {
  const { Deno, process } = globalThis as { Deno?: Deno; process?: Partial<NodeJS.Process> };
  return Deno === undefined && process?.getBuiltinModule?.('fs').existsSync(text) === true;
}

/** Returns the base URL of the current page, or `undefined` outside a browser page. */
export function serverOfPage(): string | undefined {
  const { document, location } = globalThis as Partial<Pick<typeof globalThis, 'document' | 'location'>>;
  return document === undefined || location === undefined ? undefined : new URL('.', location.href).href;
}

/** Starts a timer that does not keep the process alive. */
export function backgroundTimeout(ms: number, task: () => void): ReturnType<typeof setTimeout> {
  const timer = setTimeout(task, ms);
  // In browsers a timer is a number, without `unref`.
  (timer as Partial<NodeJS.Timeout>).unref?.();
  return timer;
}

const exitTasks = new Set<() => void>();

function runExitTasks(): void {
  for (const task of exitTasks) task();
}

/** Calls `task` whenever the process has nothing else to do, until the returned function is called. */
export function untilExit(task: () => void): () => void {
  const { process } = globalThis as { process?: Partial<NodeJS.Process> };
  if (exitTasks.size === 0) process?.on?.('beforeExit', runExitTasks);
  exitTasks.add(task);
  return () => {
    exitTasks.delete(task);
    if (exitTasks.size === 0) process?.off?.('beforeExit', runExitTasks);
  };
}

/** Calls `task` after `ms`, or earlier if the process has nothing else to do. The returned function cancels both. */
export function beforeExit(ms: number, task: () => void): () => void {
  const [timer, cancel] = [backgroundTimeout(ms, task), untilExit(task)];
  return () => {
    clearTimeout(timer);
    cancel();
  };
}

/** Returns the name of the main file or the page, without its directory, because other keys see it. */
export function scriptName(): string {
  const { process, location } = globalThis as { process?: Partial<NodeJS.Process>; location?: Location };
  const path = process?.argv?.[1] ?? location?.pathname ?? '';
  // With `node -e`, that argument is the user's own, and may be a secret.
  return /[^\\/]+\.(?:[cm]?[jt]sx?|html)$/.exec(path)?.[0] ?? 'JavaScript session';
}

/** Opens a file by its path, or in browsers by its URL relative to the page. A local file is read lazily. */
export async function openFile(path: string | URL): Promise<Blob> {
  if (serverOfPage() !== undefined || (path instanceof URL && path.protocol !== 'file:')) {
    const response = await fetch(path);
    if (!response.ok) throw new Error(`Cannot read ${String(path)}: status ${String(response.status)}`);
    // `Response.blob()` can fail in Chromium if the disk has less than 4 GB free.
    return new Blob([await response.arrayBuffer()], { type: response.headers.get('content-type') ?? '' });
  }
  // Bundlers would fail on an import when they build for browsers.
  const fs = process.getBuiltinModule('fs');
  try {
    // `openAsBlob` accepts a directory, and only reading it fails.
    if ((await fs.promises.stat(path)).isDirectory()) throw new Error('it is a directory');
    return await fs.openAsBlob(path);
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`Cannot read the file ${String(path)}: ${why}`, { cause });
  }
}
