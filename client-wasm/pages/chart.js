// A line chart of a value over time, on a canvas.

import { colorsOf, make, redrawn } from '{{sibling:dom.js}}';
import { brief, duration } from '{{sibling:words.js}}';

const HEIGHT = 180;
const [RIGHT, TOP, BOTTOM] = [4, 10, 22];
/** The gap between an axis label and the plot, in CSS pixels. */
const GAP = 8;

/** @typedef {[number, number | null]} Point milliseconds, value */

/**
 * @param {AbortSignal} signal
 * @returns {{ element: HTMLElement, show: (points: Point[], aim: number | null) => void }}
 */
export const chart = (signal) => {
  const canvas = make('canvas', { role: 'img' });
  const element = make('div.chart', {}, canvas);
  /** @type {Point[]} */
  let points = [];
  /** @type {number | null} */
  let aim = null;

  const draw = () => {
    // The chart scales with the root font size, which is larger on wall displays.
    const zoom = parseFloat(getComputedStyle(document.documentElement).fontSize) / 16;
    const width = element.clientWidth / zoom;
    const known = /** @type {[number, number][]} */ (points.filter(([, value]) => value !== null));
    if (width === 0 || known.length === 0) return;
    const scale = (devicePixelRatio || 1) * zoom;
    canvas.width = width * scale;
    canvas.height = HEIGHT * scale;
    const colors = colorsOf(element, ['line', 'soft', 'good', 'accent']);
    const ink = canvas.getContext('2d');
    ink.scale(scale, scale);
    const values = known.map(([, value]) => value);
    // The scale ignores the first tenth of the values, whose swings would hide how the value converges.
    const settled = values.slice(Math.floor(values.length / 10));
    let [low, high] = [Math.min(...settled), Math.max(...settled)];
    if (aim !== null) [low, high] = [Math.min(low, aim), Math.max(high, aim)];
    const margin = (high - low) * 0.08 || Math.abs(high) * 0.01 || 1;
    low = low >= 0 ? Math.max(0, low - margin) : low - margin;
    high += margin;
    // Counts get whole labels, also the one in the middle.
    const isCount = values.every(Number.isInteger);
    if (isCount) [low, high] = [Math.floor(low), Math.floor(low) + 2 * Math.ceil((high - Math.floor(low)) / 2)];
    // The time axis starts at the first value, because the job may have waited long before it.
    const [begin, end] = [known[0][0], Math.max(known[known.length - 1][0], known[0][0] + 1)];
    ink.font = '12px system-ui, sans-serif';
    const scaleAt = [0, 0.5, 1].map((part) => low + (high - low) * part);
    const labels = scaleAt.map((value) => labelOf(value, isCount ? Infinity : high - low));
    const left = Math.max(...labels.map((label) => ink.measureText(label).width)) + GAP;
    const x = (/** @type {number} */ ms) => left + ((width - left - RIGHT) * (ms - begin)) / (end - begin);
    const y = (/** @type {number} */ value) => TOP + ((HEIGHT - TOP - BOTTOM) * (high - value)) / (high - low);

    ink.lineWidth = 1;
    ink.strokeStyle = colors.line;
    ink.fillStyle = colors.soft;
    ink.fillText(duration(begin), left, HEIGHT - 6);
    ink.textAlign = 'right';
    scaleAt.forEach((value, at) => {
      ink.beginPath();
      ink.moveTo(left, y(value));
      ink.lineTo(width - RIGHT, y(value));
      ink.stroke();
      ink.fillText(labels[at], left - GAP, y(value) + 4);
    });
    ink.fillText(duration(end), width - RIGHT, HEIGHT - 6);
    ink.save();
    ink.beginPath();
    ink.rect(left, TOP - 2, width, HEIGHT - TOP - BOTTOM + 4);
    ink.clip();
    if (aim !== null) {
      ink.setLineDash([5, 4]);
      ink.strokeStyle = colors.good;
      ink.beginPath();
      ink.moveTo(left, y(aim));
      ink.lineTo(width - RIGHT, y(aim));
      ink.stroke();
      ink.setLineDash([]);
    }
    ink.strokeStyle = colors.accent;
    ink.lineWidth = 2;
    ink.lineJoin = 'round';
    ink.beginPath();
    known.forEach(([ms, value], at) => (at === 0 ? ink.moveTo(x(ms), y(value)) : ink.lineTo(x(ms), y(value))));
    ink.stroke();
    ink.restore();
    const [, latest] = /** @type {[number, number]} */ (known.at(-1));
    canvas.ariaLabel = `From ${brief(values[0])} to ${brief(latest)} in ${duration(end - begin)}`;
  };

  redrawn(element, signal, draw);
  return {
    element,
    show: (next, nextAim) => {
      [points, aim] = [next, nextAim];
      draw();
    },
  };
};

/**
 * Formats an axis label with as many decimals as the axis' range needs.
 * @param {number} value
 * @param {number} range
 */
const labelOf = (value, range) => {
  if (Math.abs(value) >= 10000) return brief(value);
  const digits = Math.min(8, Math.max(0, Math.ceil(-Math.log10(range / 10))));
  return value.toFixed(digits);
};
