// The statistics of a job's shards: the shard map, the aggregate over time, each worker's share, the longest-running
// shards, and errors.

import { call, explain, follow } from '{{sibling:calls.js}}';
import { keyed, make, put } from '{{sibling:dom.js}}';
import { brief, count, counted, duration } from '{{sibling:words.js}}';
import { chart } from '{{sibling:chart.js}}';
import { shardMap } from '{{sibling:shard-map.js}}';

const MAX_ROWS = 20;
/** The most labels below the run-time histogram. */
const MAX_LABELS = 5;
/** Shorter runs are not listed as long-running. */
const LONG_MS = 1000;

/**
 * A card with a title.
 * @param {string} id
 * @param {string} title
 * @param {...import('{{sibling:dom.js}}').Child} children
 */
const card = (id, title, ...children) =>
  make('section', { id, 'aria-labelledby': `${id}-title` }, make('div.heading', {}, make('h2', { id: `${id}-title` }, title)), ...children);

/**
 * Returns an upper bound in ms for a quantile of the run times, from a histogram whose buckets double.
 * @param {number[]} runTimes
 * @param {number} share
 */
const quantile = (runTimes, share) => {
  const all = runTimes.reduce((sum, it) => sum + it, 0);
  let below = 0;
  const place = runTimes.findIndex((it) => (below += it) >= all * share && all > 0);
  return place < 0 ? Infinity : 2 ** place;
};

/**
 * Formats 2 to the power of `times` milliseconds as a short axis label.
 * @param {number} times
 */
const doublings = (times) => {
  const [seconds, unit] = times < 10 ? [2 ** times, 'ms'] : [2 ** (times - 10), 's'];
  return unit === 'ms' || seconds < 60 ? `${seconds}${unit}` : seconds < 3600 ? `${Math.round(seconds / 60)}min` : `${Math.round(seconds / 3600)}h`;
};

/**
 * Describes the share of the workers' slot time that was spent computing.
 * @param {{ runMs: number, slotMs?: number }[]} workers
 */
const efficiencyOf = (workers) => {
  const [run, there] = ['runMs', 'slotMs'].map((name) => workers.reduce((sum, it) => sum + (/** @type {any} */ (it)[name] ?? 0), 0));
  if (there < LONG_MS) return '';
  const share = Math.min(100, Math.round((100 * run) / there));
  return `${share === 0 ? 'Less than 1' : share} % of their time went into it.`;
};

/**
 * Creates a list row with a name, a bar and a text.
 * @param {Element} name
 */
const barred = (name) => {
  const bar = make('meter', { min: 0, max: 1 });
  const said = make('span.hint');
  return { element: make('li', {}, name, bar, said), bar, said };
};

/**
 * Runs a shard in this page's sandbox, and returns its output and its result or error as text.
 * @param {import('{{sibling:parts.js}}').Host} host
 * @param {number} shard
 */
const runHere = async (host, shard) => {
  try {
    const request = await call(host, `jobs/${host.about}/request`);
    const run = JSON.parse(await /** @type {any} */ (globalThis).late('runShard', request, { shard, key: host.key }));
    const end = run.ok ? `Here it returned\n${JSON.stringify(run.returnValue, null, 2)}` : `It fails here, too:\n${run.error.stack ?? run.error.message}`;
    return [run.output.text, end].filter(Boolean).join('\n\n');
  } catch (thrown) {
    return explain(thrown);
  }
};

/** @type {import('{{sibling:parts.js}}').Part} */
export default (root, host) => {
  const map = shardMap(host.signal);
  const history = chart(host.signal);
  const choice = make('select', { 'aria-label': 'Chart', id: 'drawn' });
  const workers = make('ul.bars', { id: 'job-workers' });
  const more = make('p.hint');
  const [took, efficiency] = [make('span', { id: 'took' }), make('span')];
  const times = make('div.columns', { role: 'img' });
  const running = make('ul.plain', { id: 'stragglers' });
  const errors = make('ul.plain', { id: 'job-errors' });
  const otherErrors = make('p.hint');
  // The placeholder of each card that has no data yet.
  const instead = { history: make('p.hint'), workers: make('p.hint'), times: make('p.hint') };
  const cards = {
    map: card('map', 'Shards', map.element),
    errors: card('errors', 'Why shards failed', errors, otherErrors),
    history: card('history', 'Over time', instead.history, history.element),
    workers: card('contributions', 'Who computed it', instead.workers, make('p.hint', { id: 'efficiency' }, took, efficiency), workers, more),
    running: card('running', 'Running longest', running),
    times: card('times', 'Time per shard', instead.times, times),
  };
  cards.history.querySelector('.heading').append(choice);
  const forgotten = make('p.hint', { id: 'forgotten', hidden: true }, 'The server no longer has a record of which devices computed this job.');
  const drawings = make('div.drawings', { hidden: true }, cards.map, cards.history, cards.workers, cards.times);
  // Cards that appear later come last, so that the layout above them does not shift.
  root.append(forgotten, drawings, make('div.findings', {}, cards.errors, cards.running));
  for (const it of [cards.errors, cards.running]) it.hidden = true;

  const fillWorkers = keyed(workers, (/** @type {any} */ it) => it.workerId, (first) => {
    const { element, bar, said } = barred(make('span.mono', {}, first.workerId));
    bar.ariaLabel = `Share of ${first.workerId}`;
    return {
      element,
      update: ({ completed, failed, runMs, share }) => {
        bar.value = share;
        const lost = failed > 0 ? `, ${counted(failed, 'failure')}` : '';
        put(said, `${counted(completed, 'shard')} in ${duration(runMs)}${lost}`);
      },
    };
  });
  const fillRunning = keyed(running, (/** @type {any} */ it) => `${it.shard} ${it.workerId}`, (first) => {
    const said = make('span.hint');
    const mark = make('span.state', { hidden: true });
    return {
      element: make('li', {}, make('span', {}, `Shard ${count(first.shard)}`), mark, make('span.mono', {}, first.workerId), said),
      update: ({ runMs, attempt, doubled, isLate, progress }) => {
        mark.hidden = !isLate && !doubled;
        put(mark, doubled ? 'given to a second device' : 'late');
        mark.dataset.is = 'late';
        put(said, (progress === undefined ? '' : `${Math.floor(100 * progress)} % after `) + duration(runMs) + (attempt > 1 ? `, attempt ${attempt}` : ''));
      },
    };
  });
  const fillErrors = keyed(errors, (/** @type {any} */ it) => it.message.replace(/\d+/g, '#'), () => {
    const [message, said] = [make('p.error.mono'), make('span.hint')];
    const ran = make('pre', { hidden: true, tabIndex: 0, role: 'group', 'aria-label': 'Result on this device' });
    let shard = 0;
    const button = make('button', { type: 'button', onclick: async () => {
      button.ariaDisabled = 'true';
      ran.hidden = false;
      put(ran, await runHere(host, shard));
      button.ariaDisabled = 'false';
    } });
    button.hidden = !('late' in globalThis);
    return {
      element: make('li', {}, message, make('div.row-end', {}, said, button), ran),
      update: ({ message: text, count: number, firstShard, workerId }) => {
        shard = firstShard;
        put(button, `Run shard ${count(shard)} here`);
        put(message, text);
        const by = workerId ? ` on ${workerId}` : '';
        put(said, number === 1 ? `Shard ${count(firstShard)}${by}` : `${counted(number, 'shard')}, the first is ${count(firstShard)}${by}`);
      },
    };
  });

  const draw = (/** @type {any} */ { history: { names, points }, runTimes }) => {
    const kinds = [...names, 'shards done'];
    if (choice.options.length !== kinds.length) {
      const before = choice.value;
      choice.replaceChildren(...kinds.map((name, at) => make('option', { value: String(at) }, name === 'piEstimate' ? 'estimate of pi' : name)));
      choice.value = before || '0';
    }
    const at = Number(choice.value);
    const valueOf = (/** @type {any} */ point) => (at < names.length ? point.values[at] ?? null : point.completed);
    history.show(points.map((/** @type {any} */ point) => [point.atMs, valueOf(point)]), names[at] === 'piEstimate' ? Math.PI : null);
    const most = Math.max(...runTimes, 1);
    const first = Math.max(0, runTimes.findIndex((/** @type {number} */ it) => it > 0));
    // Labels are thinned out to fit a phone's width.
    const every = Math.ceil((runTimes.length - first) / MAX_LABELS);
    const bars = runTimes.slice(first).map((/** @type {number} */ number, /** @type {number} */ place) => {
      const bar = make('span', { title: `under ${duration(2 ** (first + place))}: ${counted(number, 'shard')}` });
      bar.style.blockSize = `${Math.max(number > 0 ? 4 : 0, (100 * number) / most)}%`;
      return make('div', {}, make('i', {}, bar), make('small', {}, (runTimes.length - 1 - first - place) % every === 0 ? `<${doublings(first + place)}` : '\u00a0'));
    });
    times.replaceChildren(...bars);
    if (times.hidden) return;
    times.ariaLabel = `Half of the shards took less than ${duration(quantile(runTimes, 0.5))}, nearly all less than ${duration(quantile(runTimes, 0.95))}`;
  };

  const tellWhatLacks = (/** @type {any} */ { tally, endedAt, shards }) => {
    history.element.hidden = !tally.history.points.some((/** @type {any} */ it) => it.completed > 0);
    times.hidden = !tally.runTimes.some((/** @type {number} */ it) => it > 0);
    instead.history.hidden = !history.element.hidden;
    instead.times.hidden = !times.hidden;
    instead.workers.hidden = tally.workers.length > 0;
    // After a restart, the server has no statistics of the shards completed before it.
    const awaited = `Waiting for the ${shards.completed > 0 ? 'next' : 'first'} result.`;
    for (const it of Object.values(instead)) put(it, endedAt === null ? awaited : 'There is no result to show.');
  };

  /** @type {any} */
  let last;
  choice.addEventListener('change', () => last?.tally && draw(last.tally));

  follow(host, root, `jobs/${host.about}/shards`, (seen) => {
    last = seen;
    const { tally } = seen;
    forgotten.hidden = tally !== null;
    drawings.hidden = tally === null;
    if (tally !== null) {
      map.show(seen);
      tellWhatLacks(seen);
      draw(tally);
      const total = Math.max(1, ...tally.workers.map((/** @type {any} */ it) => it.completed));
      const rows = tally.workers.map((/** @type {any} */ it) => ({ ...it, share: it.completed / total }));
      rows.sort((/** @type {any} */ a, /** @type {any} */ b) => b.completed - a.completed);
      fillWorkers(rows.slice(0, MAX_ROWS));
      more.hidden = rows.length <= MAX_ROWS;
      put(more, `and ${counted(rows.length - MAX_ROWS, 'device')} more`);
      put(took, seen.endedAt === null ? '' : `It took ${duration(Date.parse(seen.endedAt) - Date.parse(seen.createdAt))}. `);
      put(efficiency, efficiencyOf(tally.workers));
      fillErrors(tally.errors);
      cards.errors.hidden = tally.errors.length === 0;
      otherErrors.hidden = tally.otherErrors === 0;
      put(otherErrors, `and ${counted(tally.otherErrors, 'shard')} for other reasons`);
    }
    const late = 2 * quantile(tally?.runTimes ?? [], 0.95);
    const long = seen.running.filter((/** @type {any} */ it) => it.runMs > LONG_MS).slice(0, MAX_ROWS / 2);
    fillRunning(long.map((/** @type {any} */ it) => ({ ...it, isLate: it.runMs > late && it.progress === undefined })));
    cards.running.hidden = long.length === 0;
  });
};
