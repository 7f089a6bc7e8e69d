// Draws a detail of the Mandelbrot set, known as Seahorse Valley.
//
//   cluster run examples/mandelbrot.js --units 96 --units-per-shard 1 --reducer collect
//
// A unit is a square tile of the picture, and a shard returns its pixels: four bytes each (red, green, blue, opacity).
const [WIDTH, HEIGHT, SIDE] = [960, 640, 80];
const PLACE = { re: -0.7453, im: 0.1127, width: 0.0065 };
const MAX_ITERATIONS = 1000;
const SUBSAMPLES = 2;

// The number of iterations until the point escapes, with a fraction for smooth colours; 0 if it never does.
const escape = (re, im) => {
  let [x, y] = [0, 0];
  for (let n = 1; n <= MAX_ITERATIONS; n++) {
    [x, y] = [x * x - y * y + re, 2 * x * y + im];
    const distance = x * x + y * y;
    if (distance > 256) return n - Math.log2(Math.log2(distance) / 8);
  }
  return 0;
};

const colour = (time) => {
  if (time === 0) return [0, 0, 0];
  const turn = 0.55 * Math.log2(time) ** 1.6;
  return [0.1, 0.22, 0.42].map((start) => 0.5 - 0.5 * Math.cos(2 * Math.PI * (0.25 * turn + start)));
};

export default (item, { offset }) => {
  const columns = WIDTH / SIDE;
  const [left, top] = [SIDE * (offset % columns), SIDE * Math.floor(offset / columns)];
  const rgba = new Uint8ClampedArray(4 * SIDE * SIDE).fill(255);
  for (let pixel = 0; pixel < SIDE * SIDE; pixel++) {
    const sum = [0, 0, 0];
    for (let part = 0; part < SUBSAMPLES * SUBSAMPLES; part++) {
      const x = left + (pixel % SIDE) + (part % SUBSAMPLES) / SUBSAMPLES;
      const y = top + Math.floor(pixel / SIDE) + Math.floor(part / SUBSAMPLES) / SUBSAMPLES;
      const scale = PLACE.width / WIDTH;
      const light = colour(escape(PLACE.re + (x - WIDTH / 2) * scale, PLACE.im + (HEIGHT / 2 - y) * scale));
      light.forEach((value, channel) => (sum[channel] += value));
    }
    rgba.set(sum.map((value) => (255 * value) / SUBSAMPLES ** 2), 4 * pixel);
  }
  return { x: left, y: top, width: SIDE, height: SIDE, imageWidth: WIDTH, imageHeight: HEIGHT, rgba: new Uint8Array(rgba.buffer) };
};
