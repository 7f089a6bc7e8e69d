// Maps items with worker threads, for the arguments COUNT STEPS. Prints the seconds of all, and of each item.
import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';

const work = (item, steps) => {
  const started = performance.now();
  let x = 1;
  for (let i = 0; i < steps; i += 1) x = (31 * x + item) % 65521;
  return x < 0 ? x : (performance.now() - started) / 1000;
};
const source = `
  const { parentPort } = require('node:worker_threads');
  const work = ${work};
  parentPort.on('message', ({ first, items, steps }) =>
    parentPort.postMessage({ first, values: items.map((item) => work(item, steps)) }));`;

const [count, steps] = process.argv.slice(-2).map(Number);
const threads = Array.from({ length: availableParallelism() }, () => new Worker(source, { eval: true, execArgv: [] }));

function map(items, stepsEach) {
  // As many pieces as Python's pool makes.
  const size = Math.ceil(items.length / (4 * threads.length));
  const results = new Array(items.length);
  let next = 0;
  const feed = (thread) =>
    new Promise((done) => {
      const give = () => {
        if (next >= items.length) return done();
        thread.postMessage({ first: next, items: items.slice(next, next + size), steps: stepsEach });
        next += size;
      };
      thread.removeAllListeners('message');
      thread.on('message', ({ first, values }) => {
        values.forEach((value, i) => (results[first + i] = value));
        give();
      });
      give();
    });
  return Promise.all(threads.map(feed)).then(() => results);
}

await map(Array.from({ length: 16 }, () => 1), steps);
const started = performance.now();
const items = await map(Array.from({ length: count }, (_, item) => item), steps);
console.log(JSON.stringify({ seconds: (performance.now() - started) / 1000, items }));
process.exit(0);
