// The statistics of a job's shards: the shard map, the aggregate over time, and errors.

import { call, explain, follow } from '{{sibling:calls.js}}';
import { keyed, make, put } from '{{sibling:dom.js}}';
import { count, counted } from '{{sibling:words.js}}';
import { chart } from '{{sibling:chart.js}}';
import { shardMap } from '{{sibling:shard-map.js}}';

/**
 * A card with a title.
 * @param {string} id
 * @param {string} title
 * @param {...import('{{sibling:dom.js}}').Child} children
 */
const card = (id, title, ...children) =>
  make('section', { id, 'aria-labelledby': `${id}-title` }, make('div.heading', {}, make('h2', { id: `${id}-title` }, title)), ...children);

/**
 * Finds the shard whose error ended a job. The statistics lack it, because it was never completed.
 * @param {string | null} error of the job
 */
const fatalError = (error) => {
  const [, shard, message] = /Shard (\d+) (?:had failed with exit code \d+|failed after \S+ attempts): (.*)/s.exec(error ?? '') ?? [];
  return message === undefined ? undefined : { message, count: 1, firstShard: Number(shard) };
};

/**
 * Runs a shard in this page's sandbox, and returns its output and its result or error as text.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {number} shard
 */
const runHere = async (host, shard) => {
  try {
    const request = await call(host, `jobs/${host.about}/request`);
    const item = request.items && JSON.stringify((await call(host, `datasets/${request.items}/items?from=${shard}&limit=1`)).items[0]);
    const run = JSON.parse(await /** @type {any} */ (globalThis).late('runShard', request, { shard, item, key: host.key }));
    const end = run.ok ? `Here it returned\n${JSON.stringify(run.returnValue, null, 2)}` : `It fails here, too:\n${run.error.stack ?? run.error.message}`;
    return [run.output.text, end].filter(Boolean).join('\n\n');
  } catch (thrown) {
    return explain(thrown);
  }
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  /** @type {Map<string, string>} */
  let deviceNames = new Map();
  const nameOf = (/** @type {string} */ worker) => deviceNames.get(worker) ?? worker;
  const map = shardMap(host.signal, nameOf);
  const history = chart(host.signal);
  const choice = make('select', { 'aria-label': 'Chart', id: 'drawn' });
  const errors = make('ul.plain', { id: 'job-errors' });
  const otherErrors = make('p.hint');
  const cards = {
    map: card('map', 'Shards', map.element),
    errors: card('errors', 'Errors', errors, otherErrors),
    history: card('history', 'Result over time', history.element),
  };
  cards.history.querySelector('.heading').append(choice);
  for (const it of Object.values(cards)) it.hidden = true;
  // Errors come before the timeline, which is not part of this view.
  document.getElementById('job-panel')?.after(cards.errors);
  host.signal.addEventListener('abort', () => cards.errors.remove());
  root.append(make('div.drawings', {}, cards.map, cards.history));

  const fillErrors = keyed(errors, (/** @type {any} */ it) => `${it.firstShard} ${it.function} ${it.line} ${it.message}`, () => {
    const [message, said] = [make('p.error.mono'), make('span.hint')];
    const ran = make('pre', { hidden: true, tabIndex: 0, role: 'group', 'aria-label': 'Result on this device' });
    let shard = 0;
    const button = make('button', { type: 'button', onclick: async () => {
      button.ariaDisabled = 'true';
      ran.hidden = false;
      put(ran, await runHere(host, shard));
      button.ariaDisabled = 'false';
    } });
    return {
      element: make('li', {}, message, make('div.row-end', {}, said, button), ran),
      update: ({ message: text, count: number, firstShard, workerId, line }) => {
        shard = firstShard;
        // A script's exceptions belong to no particular shard.
        button.hidden = said.hidden = shard === undefined;
        put(button, `Run shard ${count(shard)} here`);
        put(message, line ? `${text} (line ${line})` : text);
        const by = workerId ? ` on ${nameOf(workerId)}` : '';
        put(said, number === 1 ? `Shard ${count(firstShard)}${by}` : `${counted(number, 'shard')}, the first is ${count(firstShard)}${by}`);
      },
    };
  });

  const draw = (/** @type {{ names: string[], points: any[] }} */ { names, points }) => {
    cards.history.hidden = names.length === 0 || points.filter((it) => it.completed > 0).length < 2;
    if (choice.options.length !== names.length) {
      const before = choice.value;
      choice.replaceChildren(...names.map((name, at) => make('option', { value: String(at) }, name === 'piEstimate' ? 'estimate of pi' : name)));
      choice.value = before || '0';
    }
    const at = Number(choice.value);
    history.show(points.map((point) => [point.atMs, point.values[at] ?? null]), names[at] === 'piEstimate' ? Math.PI : null);
  };

  /** @type {any} */
  let last;
  /** @type {ReturnType<typeof fatalError>} */
  let fatal;
  const show = () => {
    const { tally } = last;
    const raised = (last.exceptions ?? []).map((/** @type {any} */ it) => ({ ...it, message: `${it.type}: ${it.message}` }));
    const all = [...(fatal ? [fatal] : []), ...raised, ...(tally?.errors ?? [])];
    fillErrors(all);
    cards.errors.hidden = all.length === 0;
    put(otherErrors, tally?.otherErrors > 0 ? `and ${counted(tally.otherErrors, 'shard')} for other reasons` : '');
    cards.map.hidden = cards.history.hidden = tally === null;
    if (tally === null) return;
    if (fatal) tally.map.failed[Math.floor(fatal.firstShard / tally.map.shardsPerCell)] ||= 1;
    map.show(last);
    draw(tally.history);
  };
  choice.addEventListener('change', show);

  const loadNames = async () => {
    const { devices } = await call(host, `jobs/${host.about}/timeline?spans=0`);
    deviceNames = new Map(devices.map((/** @type {any} */ it) => [it.workerId, it.name]));
    show();
  };

  follow(host, root, `jobs/${host.about}/shards`, async (seen) => {
    const hasEndedEarly = seen.endedAt !== null && seen.endedAt !== last?.endedAt && seen.shards.completed < seen.shards.total;
    // Without names, the workers' ids are shown.
    if (seen.tally?.workers.length !== last?.tally?.workers.length) loadNames().catch(() => {});
    last = seen;
    if (seen.endedAt === null) fatal = undefined;
    if (hasEndedEarly) fatal = await call(host, `jobs/${host.about}?result=none`).then((job) => fatalError(job.error), () => undefined);
    show();
  });
};
