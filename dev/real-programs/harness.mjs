// @ts-check
// A cluster and a scratch directory for running third-party programs through the `cluster` command.
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';

import { Browser } from './browser.mjs';

export const ROOT = path.join(import.meta.dirname, '../..');
export const BIN = process.env.CLUSTER_BIN_DIR ?? path.join(ROOT, 'target/debug');
const COMMAND_TIMEOUT_MS = 600_000;
const JOIN = `(async () => {
  for (let tries = 0; document.body?.dataset.state !== 'idle'; tries += 1) {
    if (tries === 1200) throw new Error('The worker did not join: ' + document.body.innerText);
    const start = document.getElementById('start');
    if (start?.checkVisibility()) start.click();
    await new Promise((next) => setTimeout(next, 100));
  }
})()`;
/** @param {number} slots */
const setSlots = (slots) =>
  `Object.assign(document.getElementById('threads'), { value: ${slots} }).dispatchEvent(new Event('change', { bubbles: true }))`;

/** @typedef {{ stdout: string, stderr: string }} Output */

export class Harness {
  /** The working directory of all commands, deleted by `close`. */
  directory = fs.mkdtempSync(path.join(os.tmpdir(), 'cluster-programs-'));
  env = { ...process.env };
  /** @type {import('node:child_process').ChildProcess | undefined} */
  #server;
  /** @type {Browser | undefined} */
  #browser;

  get browser() {
    return (this.#browser ??= new Browser(this.path('.browser')));
  }

  /**
   * Starts a server and one worker, unless CLUSTER_HOST names a cluster.
   * @param {number} [slots] By default, the page chooses.
   */
  async connect(slots) {
    if (this.env.CLUSTER_HOST) return;
    const key = randomBytes(16).toString('hex');
    const env = { ...this.env, HOST: '127.0.0.1', PORT: '0', DATA_DIR: this.path('.server'), CLIENT_API_KEY: key };
    const server = spawn(path.join(BIN, 'cluster-server'), { cwd: this.directory, env, stdio: ['ignore', 'pipe', 'ignore'] });
    this.#server = server;
    const host = await new Promise((resolve, reject) => {
      server.stdout.on('data', (text) => {
        const found = /Listening on (\S+)/.exec(text);
        if (found) resolve(found[1]);
      });
      server.on('error', reject).on('exit', (code) => reject(new Error(`cluster-server exited with ${code}`)));
    });
    Object.assign(this.env, { CLUSTER_HOST: host, CLIENT_API_KEY: key });
    const [, invite] = /Invite URL: +(\S+)/.exec((await this.cluster('invite')).stdout) ?? [];
    await this.browser.open(invite, slots === undefined ? JOIN : `${JOIN}.then(() => ${setSlots(slots)})`);
  }

  /** @param {string} name */
  path(name) {
    return path.join(this.directory, name);
  }

  /** @type {(name: string, content: string | Uint8Array) => string} */
  write = (name, content) => {
    fs.mkdirSync(path.dirname(this.path(name)), { recursive: true });
    fs.writeFileSync(this.path(name), content);
    return this.path(name);
  };

  /** @param {string} name */
  read(name) {
    return fs.readFileSync(this.path(name));
  }

  /**
   * Rejects unless the program exits with 0.
   * @type {(program: string, ...args: string[]) => Promise<Output>}
   */
  exec = (program, ...args) =>
    promisify(execFile)(program, args, { cwd: this.directory, env: this.env, timeout: COMMAND_TIMEOUT_MS, maxBuffer: 1 << 28 });

  /** @type {(...args: string[]) => Promise<Output>} */
  cluster = (...args) => this.exec(path.join(BIN, 'cluster'), ...args);

  /** @type {(...packages: string[]) => Promise<Output>} */
  npmInstall = (...packages) =>
    this.exec('npm', 'install', '--prefix', '.', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', ...packages);

  async close() {
    await this.#browser?.close();
    if (this.#server?.exitCode === null && this.#server.kill('SIGKILL')) await once(this.#server, 'exit');
    fs.rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }
}
