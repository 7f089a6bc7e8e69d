/** What the server shows of a script: its calls by function, their exceptions, and the verdict. */

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Cluster } from '../src/index.ts';
import { api, real } from './real.ts';

void test('a script is one row that names its exceptions, and can be cancelled', real, async () => {
  const cluster = new Cluster();
  function odd(n: number): number {
    if (n % 2 === 0) throw new RangeError('even');
    return n;
  }
  await Promise.allSettled([0, 1, 2].map((n) => cluster.submit(odd, n)));
  for await (const value of cluster.map(odd, [3, 3])) assert.equal(value, 3);
  assert.match(await cluster.report(), /^Used \d+ % of/);

  const { sessions } = await api<{ sessions: { id: string }[] }>('GET', 'sessions?q=dashboard.test');
  const path = `sessions/${String(sessions[0]?.id)}`;
  const { calls, exceptions } = await api<{ calls: object; exceptions: Record<string, unknown>[] }>('GET', path);
  assert.deepEqual(calls, { submitted: 5, running: 0, done: 3, raised: 2, cancelled: 0 });
  assert.deepEqual(exceptions.map((it) => [it['type'], it['message'], it['count'], typeof it['line']]), [['RangeError', 'even', 2, 'number']]);

  await api('POST', `${path}/cancel`);
  await assert.rejects(async () => {
    for (;;) await cluster.submit(odd, 1);
  }, /cancelled/);
});
