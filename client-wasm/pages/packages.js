// @ts-check
// Detection of the server's packages that a Python program imports.

import { ask } from '{{sibling:requests.js}}';

/** @typedef {{ name: string, version: string, imports?: string[] }} Package */

const STRING_OR_COMMENT = /"""[^]*?"""|'''[^]*?'''|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|#.*/g;
const IMPORT = /(?:^|[;:])[ \t]*(?:from[ \t]+(\w+)[\w.]*[ \t]+import\b|import[ \t]+([^\n;]+))/gm;

/**
 * The top-level modules of a program's absolute imports.
 * @param {string} code
 */
const importsOf = (code) => {
  const statements = code.replace(STRING_OR_COMMENT, '').replace(/\\\r?\n/g, ' ').matchAll(IMPORT);
  return new Set([...statements].flatMap(([, from, list]) => from ?? list.split(',').map((it) => it.trim().split(/[.\s]/)[0])));
};

/** @type {Package[] | undefined} */
let offered;

/**
 * The packages that a request's program imports. A module among the job's own files needs none.
 * @param {{ language?: string, code?: string, files?: object }} request
 * @param {string} key
 */
export const packagesOf = async ({ language, code = '', files = {} }, key) => {
  const modules = language === 'python' ? importsOf(code) : new Set();
  for (const file of Object.keys(files)) if (file.endsWith('.py')) modules.delete(file.split(/[/.]/)[0]);
  if (modules.size === 0) return [];
  offered ??= /** @type {Package[]} */ ((await (await ask({ key }, 'packages')).json()).packages);
  return offered.filter(({ name, imports = [name] }) => imports.some((it) => modules.has(it)));
};

/**
 * Adds the imported packages to a body of `POST /api/jobs/run`. It is edited as text, which keeps long numbers exact.
 * @param {string} body
 * @param {string} key
 */
export const withPackages = async (body, key) => {
  const request = JSON.parse(body);
  const names = (await packagesOf(request, key)).map(({ name }) => name);
  if (names.length === 0) return body;
  const field = `"packages":${JSON.stringify([...new Set([...(request.packages ?? []), ...names])])}`;
  if (!request.packages) return `${body.slice(0, -1)},${field}}`;
  // The last match is the real field: a copied job's packages follow its args, which may have a field of that name.
  const start = body.lastIndexOf('"packages":');
  return body.slice(0, start) + field + body.slice(body.indexOf(']', start) + 1);
};
