// @ts-check
// The part of Node's `readline` that reads the lines of a stream, which `@jspm/core` lacks.

import { builtin } from './node_builtin.js';

/** @typedef {Record<string, any>} Module */

/** @param {Module} events */
export function lineReader({ EventEmitter }) {
  /** @param {Module} options */
  function createInterface(options) {
    const input = options.input ?? options;
    const [lines, decoder] = [new EventEmitter(), new TextDecoder('utf-8', { ignoreBOM: true })];
    let [rest, isClosed] = ['', false];
    const emitLines = (/** @type {string[]} */ all) => all.forEach((line) => isClosed || lines.emit('line', line));
    lines.close = () => {
      if (isClosed) return;
      isClosed = true;
      lines.emit('close');
    };
    lines.pause = () => (input.pause(), lines);
    lines.resume = () => (input.resume(), lines);
    lines[Symbol.asyncIterator] = async function* () {
      /** @type {string[]} */
      const waiting = [];
      lines.on('line', (/** @type {string} */ line) => waiting.push(line));
      while (!isClosed || waiting.length > 0) {
        if (waiting.length === 0) await new Promise((resolve, reject) => lines.once('batch', resolve).once('close', resolve).once('error', reject));
        for (const name of ['batch', 'error']) lines.removeAllListeners(name);
        yield* waiting.splice(0);
      }
    };
    input.on('data', (/** @type {string | Uint8Array} */ chunk) => {
      // A carriage return at the end may be the first half of a line break.
      const all = (rest + (typeof chunk === 'string' ? chunk : decoder.decode(chunk, { stream: true }))).split(/\r\n|\n|\r(?!$)/);
      rest = all.pop() ?? '';
      emitLines(all);
      lines.emit('batch');
    });
    input.on('end', () => {
      if (rest !== '') emitLines([rest.replace(/\r$/, '')]);
      lines.close();
    });
    input.on('error', (/** @type {unknown} */ error) => lines.emit('error', error));
    return lines.setMaxListeners(0);
  }
  return Object.assign(builtin('readline'), { createInterface });
}
