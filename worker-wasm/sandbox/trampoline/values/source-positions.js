// @ts-check
// Stack traces that name the job's files, and the original sources of a bundle.

import { indexOf, textOf } from '../boundary/api.js';
import { shortAddress } from './addresses.js';

/**
 * The origin of each part of a bundle, which `cluster` writes beside it as `NAME.positions`. A position is a line and
 * a column of the bundle, an index into `sources`, and for the user's own files a line and a column there; all from 0.
 * @typedef {{ sources: string[], positions: number[][] }} Origins
 */

/** The name of the job's own code in stack traces. */
export const JOB_FILE = 'job.js';
/** The lines before its first one: two of the function constructor, and one with the directive. */
export const LINES_BEFORE = 3;

export const SCRIPT_PREFIX = 'job-file-';
/** The scripts that have run here, by the number after `SCRIPT_PREFIX`. @type {{ url: string, origins?: Origins }[]} */
export const loadedScripts = [];

/** @param {{ url: string, origins?: Origins }} script */
export function registerScript(script) {
  const known = loadedScripts.findIndex(({ url }) => url === script.url);
  const index = known < 0 ? loadedScripts.length : known;
  loadedScripts[index] = script;
  return index;
}

/** @type {(origins: Origins, line: number, column: number) => number[] | undefined} */
export const positionAt = ({ positions }, line, column) =>
  positions.findLast((position) => position[0] < line || (position[0] === line && position[1] <= column));

/**
 * Maps each frame of a stack to the file, line and column of its source.
 * @param {string} stack
 */
export function sourceStack(stack) {
  if (indexOf(stack, SCRIPT_PREFIX) < 0) return stack;
  let isBundled = false;
  /** @type {(frame: string, index: string, line: string, column: string) => string} */
  const original = (frame, index, line, column) => {
    const { url, origins } = loadedScripts[+index];
    const position = origins && positionAt(origins, +line - 2, +column - 1);
    if (!origins || !position) return shortAddress(url) + ':' + (+line - 1) + ':' + column;
    isBundled = true;
    const [, , source, sourceLine, sourceColumn] = position;
    return origins.sources[source] + (sourceLine === undefined ? '' : ':' + (sourceLine + 1) + ':' + (sourceColumn + 1));
  };
  const lines = stack.split('\n');
  const mapped = lines.map((line) => line.replace(/job-file-(\d+):(\d+):(\d+)/g, original));
  // The program of a bundle is only a line that imports it.
  return textOf(mapped.filter((_, i) => !isBundled || !lines[i].includes(JOB_FILE + ':')).join('\n'));
}

/**
 * Returns the position of an error that the user's own imported code has thrown, in parentheses. An error's `line` and
 * `column` fields cannot name a file.
 * @param {{ stack?: unknown }} thrown
 */
export function sourceOfError(thrown) {
  if (loadedScripts.length === 0) return '';
  const { stack } = thrown;
  if (typeof stack !== 'string' || indexOf(stack, SCRIPT_PREFIX) < 0) return '';
  const frames = (stack.match(/job-file-\d+:\d+:\d+/g) ?? []).map(sourceStack);
  const own = frames.find((frame) => /:\d+$/.test(frame) && !/node_modules|^\.cluster|^\w+:\D/.test(frame));
  return own === undefined ? '' : ' (' + own + ')';
}
