// Finds the number that takes the most steps to reach 1: halve it if it is even, else triple it and add 1.
//
//   cluster run examples/collatz.js --units 5000000 --units-per-shard 100000 --reducer top:steps
//
// Nobody knows whether every number reaches 1 (the Collatz conjecture).
const { offset, units } = globalThis.__BRAIN__;

let [steps, number] = [0, 1];
for (let start = Math.max(1, offset); start < offset + units; start++) {
  let [n, count] = [start, 0];
  while (n !== 1) {
    n = n % 2 === 0 ? n / 2 : 3 * n + 1;
    count++;
  }
  if (count > steps) [steps, number] = [count, start];
}
return { steps, number };
