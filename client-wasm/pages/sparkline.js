// A sparkline: a small chart of recent values, without axes.

const SVG = 'http://www.w3.org/2000/svg';

/** @returns {{ element: SVGSVGElement, show: (values: number[]) => void }} */
export const sparkline = () => {
  const element = document.createElementNS(SVG, 'svg');
  const area = document.createElementNS(SVG, 'path');
  const line = document.createElementNS(SVG, 'path');
  element.classList.add('sparkline');
  element.setAttribute('viewBox', '0 0 100 30');
  element.setAttribute('preserveAspectRatio', 'none');
  element.setAttribute('aria-hidden', 'true');
  area.classList.add('area');
  line.classList.add('line');
  element.append(area, line);
  return {
    element,
    show: (values) => {
      const top = Math.max(...values, 1e-9);
      const points = values.map((value, at) => {
        const x = (100 * at) / Math.max(1, values.length - 1);
        return `${x.toFixed(1)},${(29 - (27 * value) / top).toFixed(1)}`;
      });
      line.setAttribute('d', points.length > 1 ? `M${points.join('L')}` : '');
      area.setAttribute('d', points.length > 1 ? `M0,30L${points.join('L')}L100,30Z` : '');
    },
  };
};
