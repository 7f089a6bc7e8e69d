// @ts-check
// The newest lines that a job's shards have printed.
//
// It polls, because browsers allow six connections per host and the job's page already holds two streams.

import { ask, watch } from '{{sibling:calls.js}}';
import { make, put } from '{{sibling:dom.js}}';

const MAX_LINES = 500;
const EVERY_MS = 1500;
/** The last lines may be stored after the job has ended. */
const REQUESTS_AFTER_END = 2;

/**
 * A line from an untrusted device, without control characters. Each of its parts names the shard.
 * @param {{ shard: number, line: string }} entry
 */
const linesOf = ({ shard, line }) =>
  line.split(/\r?\n/).map((part) => `shard ${shard}: ${part.replace(/(?!\t)[\p{Cc}\p{Bidi_Control}]/gu, '\ufffd')}`);

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  let isAtEnd = true;
  const onscroll = () => { isAtEnd = text.scrollHeight - text.scrollTop - text.clientHeight < 8; };
  const text = make('pre', { id: 'live-output', onscroll, tabIndex: 0, role: 'group', 'aria-label': 'Console output' });
  const more = make('p.hint', { hidden: true }, 'These are the newest lines. ', make('code', {}, 'cluster logs'), ' prints all that the server has kept.');
  const section = make('div', { hidden: true }, make('h3', {}, 'Console'), text, more);
  root.append(section);
  /** @type {string[]} */
  let lines = [];
  let after = 0;
  let requestsLeft = REQUESTS_AFTER_END;
  // The rest of the page says when the server is unreachable.
  watch(host, make('div'), async () => {
    const status = document.getElementById('job-panel')?.dataset.status;
    if (status !== 'done' && status !== 'failed') requestsLeft = REQUESTS_AFTER_END;
    if (requestsLeft === 0) return EVERY_MS;
    const response = await (await ask(host, `jobs/${host.about}/logs?after=${after}`)).text();
    if (status === 'done' || status === 'failed') requestsLeft -= 1;
    const entries = response.split('\n').filter(Boolean).map((entry) => JSON.parse(entry));
    if (entries.length === 0) return EVERY_MS;
    after = entries.at(-1).seq;
    lines = [...lines, ...entries.slice(-MAX_LINES).flatMap(linesOf)].slice(-MAX_LINES);
    section.hidden = false;
    more.hidden = lines.length < MAX_LINES;
    put(text, lines.join('\n'));
    if (isAtEnd) text.scrollTop = text.scrollHeight;
    return EVERY_MS;
  });
};
