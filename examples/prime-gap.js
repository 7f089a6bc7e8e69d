// Searches for the first two consecutive primes that are at least 200 apart, and stops there.
//
//   cluster run examples/prime-gap.js --units 1000000000 --units-per-shard 1000000 --reducer first --arg gap=200
//
// A unit is one number. A shard without a hit returns null. The first hit ends the job, so most shards never run.

const isPrime = (number) => {
  for (let divisor = 2; divisor * divisor <= number; divisor++) if (number % divisor === 0) return false;
  return number > 1;
};

const nextPrime = (from) => {
  let number = from;
  while (!isPrime(number)) number++;
  return number;
};

export default (_, { offset, units, args }) => {
  const gap = Math.max(1, args?.gap ?? 200);
  for (let prime = nextPrime(offset); prime < offset + units;) {
    // Looking back from the far end skips the primes in between.
    let furthest = prime + gap - 1;
    while (!isPrime(furthest)) furthest--;
    if (furthest === prime) return { prime, next: nextPrime(prime + 1) };
    prime = furthest;
  }
  return null;
};
