// The Lucas-Lehmer test of Mersenne numbers, with big integers.
function residue(exponent) {
  const bits = BigInt(exponent);
  const modulus = (1n << bits) - 1n;
  let term = 4n;
  for (let i = 2; i < exponent; i++) term = (term * term - 2n) % modulus;
  return term;
}

function run(shard, scale) {
  let total = 0;
  for (let i = 0; i < 150 * scale; i++) total += Number(residue(1201 + 2 * (i + shard)) % 1000n);
  return total;
}
