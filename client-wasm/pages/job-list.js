// @ts-check
// The rows of a job list: jobs, and scripts, which stand for all of their jobs.

import { call, now } from '{{sibling:calls.js}}';
import { count, counted, left, statusOf } from '{{sibling:words.js}}';

/**
 * The fields that both kinds of row have, beside those from the API.
 * @typedef {object} Row
 * @property {string} id
 * @property {string} cursor the `after` that continues its list
 * @property {string} path below `api/`
 * @property {string} view
 * @property {string} state
 * @property {boolean} isOver
 * @property {number} [finished] from 0 to 1
 * @property {string} counts
 */

/** @type {(job: any) => Row} */
const jobRow = (job) => {
  const { total, completed, failed } = job.task.shards ?? {};
  const failures = failed > 0 ? `, ${count(failed)} failed` : '';
  return {
    ...job,
    id: job.jobId,
    cursor: job.jobId,
    path: `jobs/${job.jobId}`,
    view: `jobs/${job.jobId}`,
    state: statusOf(job),
    isOver: job.status === 'done' || job.status === 'failed',
    finished: job.progress ?? (total && completed / total),
    counts: total ? `${count(completed - failed)} of ${counted(total, job.task.items ? 'item' : 'shard')}${failures}` : '',
  };
};

/** @type {(script: any) => Row} */
const scriptRow = (script) => {
  const { id, status, name, calls: { submitted, running, done, raised } } = script;
  const failure = raised > 0 && (status === 'done' || status === 'idle') && (done > 0 ? 'partly failed' : 'failed');
  const counts = [`${count(done)} of ${counted(submitted, 'call')}`, running && `${count(running)} running`, raised && `${count(raised)} raised`];
  return {
    ...script,
    task: { name },
    cursor: `${Date.parse(script.createdAt)}-${id}`,
    path: `sessions/${id}`,
    view: `scripts/${id}`,
    state: failure || status,
    isOver: status === 'done' || status === 'cancelled',
    finished: status === 'running' ? (done + raised) / Math.max(1, submitted) : undefined,
    counts: counts.filter(Boolean).join(', '),
  };
};

/**
 * Fetches a page of rows, newest first. A cursor consists of those of both lists.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {number} limit
 * @param {Record<string, string>} [query] `q`, `status` and `after`
 * @returns {Promise<{ rows: (Row & Record<string, any>)[], next: string | null }>}
 */
export const listRows = async (host, limit, { after = '', q, status } = {}) => {
  /** @type {(name: string, toRow: (it: any) => Row, fields: Record<string, string>) => Promise<{ rows: any[], next: string | null }>} */
  const fetchPage = async (name, toRow, fields) => {
    const given = Object.entries({ limit: String(limit), q, ...fields }).filter(([, value]) => value);
    const response = await call(host, `${name}?${new URLSearchParams(given)}`);
    return { rows: response[name].map((/** @type {any} */ it) => ({ ...toRow(it), timeLeft: it.timeLeftMs === undefined ? '' : left(it.timeLeftMs), seenAt: now() })), next: response.next };
  };
  const cursors = after.split('_');
  const pages = await Promise.all([
    fetchPage('jobs', jobRow, { after: cursors[0], status: status === 'failed' ? 'errors' : status, session: 'none' }),
    fetchPage('sessions', scriptRow, { after: cursors[1], status }),
  ]);
  const all = pages.flatMap((page) => page.rows).sort((a, b) => Date.parse(b.createdAt) - Date.parse(a.createdAt));
  const rows = all.slice(0, limit);
  const next = pages.map((page, at) => {
    const shown = page.rows.filter((it) => rows.includes(it));
    return (shown.length === page.rows.length && page.next) || (shown.at(-1)?.cursor ?? cursors[at]);
  });
  return { rows, next: all.length > limit || pages.some((page) => page.next) ? next.join('_') : null };
};
