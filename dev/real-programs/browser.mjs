// @ts-check
// Headless Chromium, driven over its DevTools pipe.
import { spawn } from 'node:child_process';
import { once } from 'node:events';

const FLAGS = [
  '--headless', '--remote-debugging-pipe', '--disable-gpu', '--no-first-run', '--disable-background-networking',
  '--disable-component-update', '--disable-sync', '--disable-dev-shm-usage',
  // The process sandbox does not start as root.
  ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
];

export class Browser {
  #process;
  /** @type {Map<number, (response: any) => void>} */
  #pending = new Map();
  #lastId = 0;

  /** @param {string} profile */
  constructor(profile) {
    this.#process = spawn(process.env.CHROMIUM ?? 'chromium', [...FLAGS, `--user-data-dir=${profile}`], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
    });
    let rest = '';
    /** @type {import('node:stream').Readable} */ (this.#process.stdio[4]).setEncoding('utf8').on('data', (text) => {
      const messages = (rest + text).split('\0');
      rest = messages.pop() ?? '';
      for (const message of messages.map((json) => JSON.parse(json))) this.#pending.get(message.id)?.(message);
    });
    this.#process.on('exit', () => this.#pending.forEach((settle) => settle({ error: { message: 'Chromium exited' } })));
  }

  /** @type {(method: string, params: object, sessionId?: string) => Promise<any>} */
  #call = (method, params, sessionId) => new Promise((resolve, reject) => {
    const id = (this.#lastId += 1);
    this.#pending.set(id, ({ result, error }) => (error ? reject(new Error(error.message)) : resolve(result)));
    const pipe = /** @type {import('node:stream').Writable} */ (this.#process.stdio[3]);
    pipe.write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
  });

  /**
   * Opens a window, and returns the value of `expression` in it.
   * @param {string} url
   * @param {string} expression
   */
  async open(url, expression) {
    const { targetId } = await this.#call('Target.createTarget', { url: 'about:blank', newWindow: true });
    const { sessionId } = await this.#call('Target.attachToTarget', { targetId, flatten: true });
    await this.#call('Page.navigate', { url }, sessionId);
    const params = { expression, awaitPromise: true, returnByValue: true };
    const { result, exceptionDetails } = await this.#call('Runtime.evaluate', params, sessionId);
    if (exceptionDetails) throw new Error(result.description ?? result.value);
    return result.value;
  }

  async close() {
    if (this.#process.exitCode !== null) return;
    await Promise.allSettled([once(this.#process, 'exit'), this.#call('Browser.close', {})]);
  }
}
