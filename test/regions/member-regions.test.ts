/** A region that grows into a cluster keeps its link when the member that served it dies. */
// @covers replicator/regions/link
// @needs root namespaces procps images python3-openstackclient

import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { runOk } from '../support/cloud.ts';
import { TestMachines } from '../support/machines/test-machines.ts';
import { asAdmin, joinCloud, regionsAt, startCloud } from './joined-clouds.ts';
import { createMirrored, failOver, nbdUri, untilState } from './mirrored-volumes.ts';

let machines: TestMachines;

beforeAll(async () => {
  machines = await TestMachines.start('member-regions', { count: 4, disks: 0 });
});
afterAll(() => machines?.remove());

test("identity and mirrors continue on the next controller of identity's home", async () => {
  const [first, second, third, oslo] = [
    machines.get('m1'),
    machines.get('m2'),
    machines.get('m3'),
    machines.get('m4'),
  ];
  const invitation = await startCloud(first, 'storage');
  await startCloud(oslo, 'storage');
  await machines.join(second, invitation);
  await joinCloud(second, oslo, ['paris', 'oslo']);
  await machines.join(third, invitation);
  const id = await createMirrored(third, 'data');
  await until(
    () => regionsAt(oslo),
    ({ paris }) => paris?.addresses.length === 3,
  );
  await until(
    () => first.status(),
    ({ healthy, ring }) => healthy && ['none', 'done'].includes(ring.state),
  );

  await first.powerOff();
  await runOk('qemu-io', ['-f', 'raw', '-c', 'write -P 7 0 4M', nbdUri(second, id)]);
  await second.pileus(['region', 'wait', '--timeout', '120']);
  await asAdmin(oslo, 'openstack project create after-the-failover');
  expect(await asAdmin(oslo, 'openstack --os-region-name paris project list')).toContain(
    'after-the-failover',
  );

  for (const member of [second, third]) await member.powerOff();
  await failOver(oslo, 'oslo');
  await untilState(oslo, id, 'available failed-over');
  await runOk('qemu-io', ['-f', 'raw', '-c', 'read -P 7 0 4M', nbdUri(oslo, id)]);
}, 900_000);
