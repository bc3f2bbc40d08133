// @slow
import { expect, test } from 'vitest';
import { SimulationRun } from '../failover/scene.ts';
import { SimCluster } from './cluster.ts';
import { FailoverRoles } from './failover-roles.ts';
import { LastingFaults } from './lasting-faults.ts';
import { Operator } from './operator.ts';
import { converge } from './simulation.ts';

test('three members cope with a controller that loses a link, dies or is unfit', async () => {
  const cluster = new SimCluster(new SimulationRun({ seed: 1, days: 1 }));
  const [operator, roles] = [new Operator(cluster), new FailoverRoles(cluster)];
  const run = async () => {
    for (const kind of ['broken-link', 'crash', 'unfit'] as const) {
      await converge(cluster, operator);
      await new LastingFaults(cluster, roles).run([kind]);
    }
  };
  await cluster.drive(run());
  expect([...cluster.scene.violations]).toEqual([]);
  expect(cluster.scene.faults).toBe(3);
  expect(cluster.checks.term).toBe(3);
});
