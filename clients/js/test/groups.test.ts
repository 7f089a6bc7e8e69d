import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Cluster, type ClusterOptions } from '../src/index.ts';
import { json, mock } from './mock.ts';

const key = 'key';

void test('nothing is sent for an unknown group', async (context) => {
  for (const [body, message] of [
    [{ groups: [{ name: 'office' }] }, /no group 'lab'.*office/],
    [{ groups: Array.from({ length: 301 }, () => ({ name: 'room' })) }, /has: (room, ){9}room\./],
  ] as const) {
    const server = await mock(context, (_, response) => {
      json(response, body);
    });
    const cluster = new Cluster(server.address, { key });
    await assert.rejects(cluster.run('return 1', { items: [1], group: 'lab' }), message);
    await assert.rejects(cluster.map((it) => it, [1], { verifyOn: 'lab' }).next(), message);
    await assert.rejects(new Cluster(server.address, { key, group: 'lab' }).submit(() => 1), message);
    assert.deepEqual(new Set(server.asked.map((it) => it.path)), new Set(['/api/groups']));
  }
});

void test('other requirements of a call do not lift the group of its client', async (context) => {
  const server = await mock(context, ({ path }, response) => {
    json(response, path === '/api/groups' ? { groups: [{ name: 'lab' }] } : { jobId: 'job' });
  });
  const cluster = new Cluster(server.address, { key }).with({ requires: { group: 'lab' } });
  await cluster.run('return 1', { requires: { memoryMb: 5 } });
  const sent = JSON.parse(server.asked.at(-1)?.body ?? '') as Record<string, unknown>;
  assert.deepEqual([sent['requires'], sent['group']], [{ memoryMb: 5, group: 'lab' }, undefined]);
  assert.throws(() => new Cluster(server.address, { key, gruop: 'lab' } as ClusterOptions), /no option gruop/);
  const contradicting = { key, group: 'lab', requires: { group: 'local' } };
  assert.throws(() => new Cluster(server.address, contradicting), /contradicts/);
});
