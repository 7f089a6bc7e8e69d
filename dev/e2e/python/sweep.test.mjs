// All groups of `sweep.py`, for the full tier. `numpy.test.mjs` has a sample of them.
import { test } from 'node:test';
import { startExecutor } from './executor.mjs';
import { assertSweep } from './sweep.mjs';

const executor = await startExecutor();

for (const [group, minCalls] of Object.entries({ ufuncs: 9000, draws: 3500, special: 300, distributions: 450, statistics: 850 })) {
  test(`the group ${group} gives the results of a 64-bit machine`, () => assertSweep(executor, group, minCalls));
}
