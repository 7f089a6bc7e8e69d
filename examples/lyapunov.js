// Draws a Lyapunov fractal, which shows where a population becomes stable and where it stays chaotic.
//
//   cluster run examples/lyapunov.js --units 80 --units-per-shard 1 --reducer collect
//
// The population's yearly growth rate alternates between two values, given by a pixel's column and row. Stable points
// are golden, and chaotic ones blue. A unit is a square tile of the picture.
const [WIDTH, HEIGHT, SIDE] = [800, 640, 80];
const YEARS = 'BBBBBBAAAAAA';
const [SETTLING, MEASURED] = [60, 240];

// The Lyapunov exponent: the mean growth of a small perturbation. Below 0, the perturbation dies out.
const exponent = (a, b) => {
  let [x, sum] = [0.5, 0];
  for (let year = 0; year < SETTLING + MEASURED; year++) {
    const rate = YEARS[year % YEARS.length] === 'A' ? a : b;
    x = rate * x * (1 - x);
    if (year >= SETTLING) sum += Math.log(Math.abs(rate * (1 - 2 * x)) + 1e-12);
  }
  return sum / MEASURED;
};

const colour = (growth) => {
  if (growth > 0) {
    const chaos = Math.min(1, 1.6 * growth);
    return [0.02, 0.05 + 0.1 * chaos, 0.16 + 0.5 * chaos];
  }
  const calm = Math.exp(0.9 * growth);
  return [calm ** 0.6, 0.8 * calm, 0.25 * calm ** 2];
};

export default (item, { offset }) => {
  const columns = WIDTH / SIDE;
  const [left, top] = [SIDE * (offset % columns), SIDE * Math.floor(offset / columns)];
  const rgba = new Uint8Array(4 * SIDE * SIDE);
  for (let pixel = 0; pixel < SIDE * SIDE; pixel++) {
    const a = 3.4 + (0.6 * (left + (pixel % SIDE))) / WIDTH;
    const b = 2.5 + (0.9 * (HEIGHT - top - Math.floor(pixel / SIDE))) / HEIGHT;
    rgba.set([...colour(exponent(a, b)), 1].map((value) => 255 * value), 4 * pixel);
  }
  return { x: left, y: top, width: SIDE, height: SIDE, imageWidth: WIDTH, imageHeight: HEIGHT, rgba };
};
