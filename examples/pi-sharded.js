// Estimates pi: throws points at a square and counts those inside the quarter circle.
//
// In a sharded job every shard throws its own share of the points; in a single job, or without
// args, one run throws them all. A point depends on its index alone, so the sum is the same however
// the work is cut. Reduce with `sum` over hits and samples.
//
//   cluster run examples/pi-sharded.js --units 200000000 --units-per-shard 2000000 --reducer sum:hits,samples
const shard = globalThis.__BRAIN__;
const samples = shard?.units ?? args?.units ?? 1_000_000;
const offset = shard?.offset ?? args?.offset ?? 0;

// Engines are fastest with small integers, so the indices are taken in blocks whose upper bits are the same.
const BLOCK = 0x10000;

function hitsInBlock(first, count, salt) {
  let hits = 0;
  for (let i = 0; i < count; i++) {
    // The finaliser of MurmurHash3 turns an index into 32 well mixed bits.
    let bits = (first + i) ^ salt;
    bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
    bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
    bits ^= bits >>> 16;
    const x = bits & 0x7fff;
    const y = bits >>> 17;
    // The middle of the cell (x, y) is inside the circle if (2x+1)^2 + (2y+1)^2 < 65536^2, and this is negative then.
    const excess = Math.imul(x, x + 1) + Math.imul(y, y + 1) - 0x40000000;
    // Adding the sign bit is over twice as fast as an `if`, which the CPU cannot predict for random points.
    hits += excess >>> 31;
  }
  return hits;
}

let hits = 0;
for (let index = offset; index < offset + samples; ) {
  const count = Math.min(offset + samples - index, BLOCK - (index % BLOCK));
  hits += hitsInBlock(index | 0, count, Math.imul(Math.floor(index / 2 ** 32), 0x9e3779b9));
  index += count;
}

return { hits, samples };
