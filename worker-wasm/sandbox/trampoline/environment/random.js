// `Math.random`, which follows from the seed of the job and the number of the shard.

import { defineProperty, imul, MathObject, nativeRandom } from '../boundary/api.js';
import { job } from '../values/job.js';
import { setReads } from './clock.js';

export const rng = new Int32Array(4);

// xoshiro128** 1.1 (Blackman and Vigna), two draws a number. A method, so that it is no
// constructor, like the one it stands for.
export const { random: seededRandom } = {
  random() {
    let s0 = rng[0];
    let s1 = rng[1];
    let s2 = rng[2];
    let s3 = rng[3];
    let x = imul(s1, 5);
    const high = imul((x << 7) | (x >>> 25), 9) >>> 5;
    x = s1 << 9;
    s2 ^= s0;
    s3 ^= s1;
    s1 ^= s2;
    s0 ^= s3;
    s2 ^= x;
    s3 = (s3 << 11) | (s3 >>> 21);
    x = imul(s1, 5);
    const low = imul((x << 7) | (x >>> 25), 9) >>> 6;
    x = s1 << 9;
    s2 ^= s0;
    s3 ^= s1;
    rng[1] = s1 ^ s2;
    rng[0] = s0 ^ s3;
    rng[2] = s2 ^ x;
    rng[3] = (s3 << 11) | (s3 >>> 21);
    return (high * 0x4000000 + low) / 0x20000000000000;
  },
};

// As the native one is described: other attributes would turn `Math` into a dictionary, and every
// call of one of its functions into a search.
export const setRandom = (value) =>
  defineProperty(MathObject, 'random', { __proto__: null, value, writable: true, configurable: true, enumerable: false });

export const seedRandom = (table, at) => {
  setReads(0);
  for (let i = 0; i < 4; i += 1) rng[i] = table[at + i];
};

/** Makes `Math.random` follow from the job alone, as it must while a module loads. */
export function seedForLoading() {
  seedRandom([job.seed | 0, 1, 2, 3], 0);
  setRandom(job.isSeeded ? seededRandom : nativeRandom);
}
