/** Upgrades storage nodes of the previous release one by one, under load. */
// @covers wire membership/nodes
// @needs root git images

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { ObjectLoad } from '../../cluster/object-load.ts';
import { launcher, runOk } from '../../support/cloud.ts';
import { previousRelease } from './released.ts';
import { patience, ReleasedCluster } from './released-cluster.ts';

let cluster: ReleasedCluster;

beforeAll(async () => {
  cluster = await ReleasedCluster.start(previousRelease);
});
afterAll(() => cluster.remove());

test('clients keep writing during the upgrade, and nothing is lost', async () => {
  expect(cluster.runsRelease()).toEqual([true, true, true, true]);
  const before = await cluster.openContainer('load');
  const load = new ObjectLoad('load', 7, true);
  const ended = new AbortController();
  // It ends with the API node, whose turn is last.
  const running = load.run(before, 3, ended.signal);
  try {
    await until(() => load.acknowledged > 50);
    await runOk(launcher, ['testbed', 'restart', cluster.folder], patience);
  } finally {
    ended.abort();
  }
  await running;
  process.stdout.write(`${load.acknowledged} writes, ${load.refused} refused\n`);
  expect(cluster.runsRelease()).toEqual([false, false, false, false]);
  expect(await load.check(await cluster.openContainer('load'))).toEqual([]);
});
