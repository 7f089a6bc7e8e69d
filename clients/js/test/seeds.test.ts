/** Tests of the random numbers that remote function calls get when a seed is set. They run on real devices. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import { Cluster } from '../src/index.ts';
import { first } from './calls-mock.ts';
import { real } from './real.ts';

const draw = (): number => Math.random();
const zeros = (count: number): number[] => new Array<number>(count).fill(0);
const seeded = (seed: number | string = 7): Cluster => new Cluster().with({ seed });

/**
 * Returns the random number that each shard of an ordinary job draws with this seed. The tests expect the same numbers
 * from a client's first `map`, or its first series of `submit` calls.
 */
const shardNumbers = (count: number, seed = 7): Promise<number[]> => new Cluster().run<number[]>(draw, { items: zeros(count), seed }).result();

async function* slowZeros(count: number): AsyncGenerator<number> {
  for (const zero of zeros(count)) yield await sleep(120, zero);
}

void test('a seeded map draws the same random numbers as a single job, however it is split into jobs', real, async () => {
  const expected = await shardNumbers(1_100);
  assert.equal(new Set(expected).size, 1_100);
  assert.deepEqual(await first(seeded().map(draw, zeros(1_100))), expected);
  assert.deepEqual(await first(seeded().map(draw, slowZeros(5))), expected.slice(0, 5));
});

void test('seeded calls draw the same random numbers when submitted together or one at a time', real, async () => {
  const expected = await shardNumbers(4);
  const [together, inTurn] = [seeded(), seeded()];
  const other = (): number => 1 * Math.random();
  assert.deepEqual(await Promise.all([draw, other, draw, other].map((fn) => together.submit(fn))), expected);
  for (const number of expected) assert.equal(await inTurn.submit(draw), number);
});

void test('seeded calls draw distinct random numbers, and the same ones whichever map is read first', real, async () => {
  const program = async (isReversed: boolean): Promise<number[]> => {
    const cluster = seeded();
    const maps = [cluster.map(draw, zeros(3)), cluster.with({ seed: '7' }).map(draw, zeros(3))];
    const numbers = [[await cluster.submit(draw)]];
    for (const map of isReversed ? maps.toReversed() : maps) numbers[1 + maps.indexOf(map)] = await first(map);
    return numbers.flat();
  };
  const numbers = await program(false);
  assert.equal(new Set(numbers).size, 7);
  assert.deepEqual(await program(true), numbers);
});

void test('calls with one seed do not change the random numbers of calls with another seed', real, async () => {
  const cluster = new Cluster();
  for (const seed of [1, 0]) assert.deepEqual(await first(cluster.map(draw, zeros(2), { seed })), await shardNumbers(2, seed));
});

void test('seeded calls get their items and indices unchanged', real, async () => {
  const items = [null, { $stream: '1', item: 2 }, 'a'.repeat(600_000), new Uint8Array(20_000).fill(1)];
  const results = await first(seeded().map((item, index) => [item, index], items));
  assert.deepEqual(results, items.map((item, index) => [item, index]));
  assert.equal(await seeded().with({ random: 'system' }).submit((value: number) => value, 3), 3);
});
