/** The memory of three storage members without load. */
// @covers common/system/idle-memory.ts failover/election failover/ring-log
// @needs root namespaces procps address images e2fsprogs nftables

import { expect, onTestFinished, test } from 'vitest';
import { TestMachines } from '../support/machines/test-machines.ts';
import { idleMegabytes, untilHealthy } from './failover/cluster-state.ts';

/** The defaults. Other tests keep several workers running, each with a heap of its own. */
const proxy = { httpWorkers: -1, httpWorkersMin: 0 };

test('an idle member takes at most 200 MB and runs no database daemon', async () => {
  const machines = await TestMachines.start('idle-members', { diskMib: 8192 });
  onTestFinished(() => machines.remove());
  await machines.formCluster({ proxy }, ['--only', 'storage']);
  await machines.get('m2').pileus(['address', 'set', machines.sharedAddress]);
  await untilHealthy(machines.all);
  expect(Math.max(...(await idleMegabytes(machines.all)))).toBeLessThanOrEqual(200);
  const programs = machines.all.flatMap((machine) => machine.usage()).map(({ name }) => name);
  expect(programs.filter((name) => /postgres|patroni|etcd/.test(name))).toEqual([]);
});
