// A job's shards as a grid of cells on one canvas.
//
// Up to 10,000 shards have a cell each. More share cells, which fill up as their shards finish. `shards.js` fetches the
// data.

import { colorsOf, make, put, redrawn } from '{{sibling:dom.js}}';
import { count, counted, duration } from '{{sibling:words.js}}';

/** The largest and the smallest side of a cell in CSS pixels. */
const [LARGEST, SMALLEST] = [28, 3];
const MOST_HEIGHT = 340;

/**
 * @param {AbortSignal} signal
 * @param {(workerId: string) => string} nameOf
 * @returns {{ element: HTMLElement, show: (seen: any) => void }}
 */
export const shardMap = (signal, nameOf) => {
  const canvas = make('canvas', { tabIndex: 0, role: 'img', id: 'shard-map' });
  const field = make('div.field', {}, canvas);
  const told = make('p.hint', { id: 'shard-told', role: 'status' });
  const summary = make('p.hint');
  const legend = make('p.legend', {},
    ...[['done', 'done'], ['running', 'with a device'], ['failed', 'failed'], ['waiting', 'waiting']].map(([kind, name]) =>
      make('span', {}, make('i', { 'data-is': kind }), name)));
  const element = make('div', {}, field, told, legend, summary);

  /** @type {any} */
  let seen;
  let [columns, side, cells, chosen] = [1, 1, 0, -1];

  const shardsOf = (/** @type {number} */ cell) => {
    const { shardsPerCell: per } = seen.tally.map;
    return [cell * per, Math.min(seen.shards.total, (cell + 1) * per)];
  };

  /** Lays out the grid at the full width, with the largest cells that keep it within its maximum height. */
  const layOut = () => {
    const width = field.clientWidth;
    cells = Math.ceil(seen.shards.total / seen.tally.map.shardsPerCell);
    columns = Math.ceil(width / LARGEST);
    const isTooHigh = () => (Math.ceil(cells / columns) * width) / columns > MOST_HEIGHT;
    while (isTooHigh() && width / (columns + 1) >= SMALLEST) columns += 1;
    side = width / columns;
    columns = Math.min(columns, cells);
  };

  const draw = () => {
    if (!seen || field.clientWidth === 0) return;
    layOut();
    const { done, failed } = seen.tally.map;
    const scale = devicePixelRatio || 1;
    const [width, height] = [columns * side, Math.ceil(cells / columns) * side];
    if (canvas.width !== Math.round(width * scale) || canvas.height !== Math.round(height * scale)) {
      [canvas.width, canvas.height] = [Math.round(width * scale), Math.round(height * scale)];
      [canvas.style.inlineSize, canvas.style.blockSize] = [`${width}px`, `${height}px`];
    }
    const colors = colorsOf(element, ['map-waiting', 'map-running', 'map-done', 'map-failed', 'ink']);
    const brush = canvas.getContext('2d');
    brush.setTransform(scale, 0, 0, scale, 0, 0);
    brush.clearRect(0, 0, width, height);
    const gap = side > 5 ? 1 : 0;
    // Edges are rounded to whole pixels, or adjacent cells would blur into each other.
    const edge = (/** @type {number} */ place) => Math.round(place * side);
    for (let cell = 0; cell < cells; cell += 1) {
      const [column, line] = [cell % columns, Math.floor(cell / columns)];
      const [x, y] = [edge(column), edge(line)];
      const [across, box] = [edge(column + 1) - x - gap, edge(line + 1) - y - gap];
      const [from, to] = shardsOf(cell);
      const all = to - from;
      const isGiven = from < seen.handedOut && seen.endedAt === null;
      brush.fillStyle = colors[isGiven ? 'map-running' : 'map-waiting'];
      brush.fillRect(x, y, across, box);
      const full = (done[cell] ?? 0) / all;
      if (full > 0) {
        brush.fillStyle = colors['map-done'];
        const part = full === 1 ? box : Math.max(1, full * box);
        brush.fillRect(x, y + box - part, across, part);
      }
      const lost = (failed[cell] ?? 0) / all;
      if (lost > 0) {
        brush.fillStyle = colors['map-failed'];
        const part = Math.max(Math.min(2, box), lost * box);
        brush.fillRect(x, y + box - part, across, part);
      }
    }
    if (chosen >= 0 && chosen < cells) {
      brush.strokeStyle = colors.ink;
      brush.lineWidth = 2;
      brush.strokeRect(edge(chosen % columns), edge(Math.floor(chosen / columns)), side - gap, side - gap);
    }
    tell();
  };

  const tell = () => {
    const { map, workers } = seen.tally;
    const { total, completed, failed } = seen.shards;
    canvas.ariaLabel = `${count(completed)} of ${counted(total, 'shard')} done, ${count(failed)} failed. Use the arrow keys to inspect each cell.`;
    const idle = seen.endedAt === null ? 'waiting' : 'not finished';
    put(legend.lastChild.lastChild, idle);
    put(summary, map.shardsPerCell > 1 ? `Each cell stands for ${counted(map.shardsPerCell, 'shard')}.` : '');
    if (chosen < 0 || chosen >= cells) {
      put(told, 'Select a cell to see its shards.');
      return;
    }
    const [from, to] = shardsOf(chosen);
    const [done, lost, ms] = [map.done, map.failed, map.runMs].map((list) => list[chosen] ?? 0);
    if (map.shardsPerCell === 1) {
      const runs = seen.running.find((/** @type {any} */ it) => it.shard === from);
      const by = workers[(map.worker[chosen] ?? 0) - 1]?.workerId;
      const state = done + lost === 0
        ? runs ? `runs on ${nameOf(runs.workerId)} for ${duration(runs.runMs)}, attempt ${runs.attempt}${runs.progress ? `, ${Math.floor(100 * runs.progress)} % done` : ''}`
          : from < seen.handedOut && seen.endedAt === null ? 'is with a device' : `is ${idle}`
        : `${lost > 0 ? 'failed' : 'done'}${by ? ` by ${nameOf(by)} in ${duration(ms)}` : ''}`;
      put(told, `Shard ${count(from)} ${state}.`);
      return;
    }
    const failures = lost > 0 ? `, ${count(lost)} failed` : '';
    const mean = done > 0 ? `, ${duration(ms)} each` : '';
    put(told, `Shards ${count(from)} to ${count(to - 1)}: ${count(done)} done${failures}${mean}.`);
  };

  const choose = (/** @type {number} */ cell) => {
    const next = cell < 0 || cell >= cells ? chosen : cell;
    if (next === chosen) return;
    chosen = next;
    draw();
  };
  canvas.addEventListener('pointermove', (/** @type {PointerEvent} */ event) => {
    const { left, top } = canvas.getBoundingClientRect();
    choose(Math.floor((event.clientY - top) / side) * columns + Math.min(columns - 1, Math.floor((event.clientX - left) / side)));
  });
  canvas.addEventListener('pointerleave', () => { chosen = -1; draw(); });
  canvas.addEventListener('keydown', (/** @type {KeyboardEvent} */ event) => {
    /** @type {Record<string, number>} */
    const steps = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns };
    const step = steps[event.key];
    if (step === undefined) return;
    event.preventDefault();
    choose(chosen < 0 ? 0 : chosen + step);
  });
  redrawn(field, signal, draw);
  return {
    element,
    show: (next) => {
      seen = next;
      draw();
    },
  };
};
