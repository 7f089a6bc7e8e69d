// Searches for texts whose SHA-256 begins with as many zeros as possible, as Bitcoin miners do.
//
//   cluster run examples/hashes.js --units 4000000 --units-per-shard 100000 --reducer top:zeros,5
//
// A unit is one text, made of a word and a number. Each shard returns its best text.

// FIPS 180-4. Its constants are the first bits of the fractions of roots of the first primes.
const primes = [];
for (let n = 2; primes.length < 64; n++) if (primes.every((prime) => n % prime !== 0)) primes.push(n);
const fraction = (root) => Math.floor((root % 1) * 2 ** 32);
const ROUNDS = Int32Array.from(primes, (prime) => fraction(Math.cbrt(prime)));
const START = Int32Array.from(primes.slice(0, 8), (prime) => fraction(Math.sqrt(prime)));

const rotate = (bits, by) => (bits >>> by) | (bits << (32 - by));
const words = new Int32Array(64);

// Hashes a text of at most 55 ASCII characters, which fits into one block.
const sha256 = (text) => {
  words.fill(0, 0, 16);
  for (let i = 0; i <= text.length; i++) {
    words[i >> 2] |= (i < text.length ? text.charCodeAt(i) : 0x80) << (24 - 8 * (i & 3));
  }
  words[15] = 8 * text.length;
  for (let t = 16; t < 64; t++) {
    const [near, far] = [words[t - 2], words[t - 15]];
    words[t] = words[t - 16] + words[t - 7]
      + (rotate(far, 7) ^ rotate(far, 18) ^ (far >>> 3)) + (rotate(near, 17) ^ rotate(near, 19) ^ (near >>> 10));
  }
  let [a, b, c, d, e, f, g, h] = START;
  for (let t = 0; t < 64; t++) {
    const one = (h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) + ROUNDS[t] + words[t]) | 0;
    const two = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    [h, g, f, e, d, c, b, a] = [g, f, e, (d + one) | 0, c, b, a, (one + two) | 0];
  }
  return [a, b, c, d, e, f, g, h].map((part, i) => (part + START[i]) >>> 0);
};

export default (item, { args, offset, units }) => {
  const word = args?.word ?? 'cluster';
  let best = { zeros: -1 };
  for (let number = offset; number < offset + units; number++) {
    const text = `${word} ${number}`;
    const hash = sha256(text);
    const zeros = Math.clz32(hash[0]) + (hash[0] === 0 ? Math.clz32(hash[1]) : 0);
    if (zeros > best.zeros) best = { zeros, text, hash };
  }
  return { ...best, hash: best.hash.map((part) => part.toString(16).padStart(8, '0')).join('') };
};
