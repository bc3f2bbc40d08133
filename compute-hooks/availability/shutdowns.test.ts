/** `pileus down --all` and the next start, over a fake hypervisor. */
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '#common';
import { until } from '#common/testing/until';
import { FakeHypervisor } from '../drivers/fake.ts';
import { imageId, startComputeCloud } from '../testing/cloud.ts';
import { GuestShutdowns } from './shutdowns.ts';

async function startCloud() {
  const cloud = await startComputeCloud({ hosts: [] });
  onTestFinished(() => cloud.close());
  const startHost = async () => {
    const hypervisor = new FakeHypervisor({ clock: systemClock });
    const shutdowns = new GuestShutdowns(hypervisor, systemClock);
    hypervisor.watch = shutdowns.watch;
    const leave = await cloud.compute.join({
      name: 'one',
      hypervisor,
      hasShutDown: shutdowns.hasShutDown,
      nbdSocketPath: '/run/nbd.sock',
      space: async () => ({ totalBytes: 2 ** 50, freeBytes: 2 ** 49 }),
    });
    return { hypervisor, shutdowns, leave };
  };
  const create = async (): Promise<string> => {
    const server = { name: 'x', imageRef: imageId, flavorRef: '1', networks: 'none' };
    return (await cloud.call('member', 'POST', '/servers', { server }, '2.93')).body.server.id;
  };
  const statusOf = async (id: string) =>
    (await cloud.call('member', 'GET', `/servers/${id}`)).body.server.status;
  return { cloud, startHost, create, statusOf };
}

test('guests that stop with their host boot at its next start, and no others', async () => {
  const { cloud, startHost, create, statusOf } = await startCloud();
  const before = await startHost();
  const [running, halted] = [await create(), await create()];
  await cloud.settled();
  before.hypervisor.endByItself(halted);
  // A real guest ends by itself when its power button is pressed.
  before.hypervisor.stop = async (id) => before.hypervisor.endByItself(id);
  await before.shutdowns.stopGuests(1_000);
  await cloud.reconcile();
  await cloud.settled();
  expect(await before.hypervisor.power(running)).toBe('off');
  before.leave();

  const after = await startHost();
  await until(async () => expect(await after.hypervisor.power(running)).toBe('running'));
  await cloud.settled();
  expect([await statusOf(running), await statusOf(halted)]).toEqual(['ACTIVE', 'SHUTOFF']);
  expect(await after.hypervisor.power(halted)).toBe('off');
});

test('a paused server does not run after a reboot', async () => {
  const { cloud, startHost, create, statusOf } = await startCloud();
  const before = await startHost();
  const id = await create();
  await cloud.settled();
  await cloud.call('member', 'POST', `/servers/${id}/action`, { pause: null });
  await cloud.settled();
  before.leave();

  await startHost();
  await cloud.reconcile();
  await cloud.settled();
  expect(await statusOf(id)).toBe('SHUTOFF');
});

test.each([
  ['current', 'running'],
  ['restored', 'off'],
])('after a late check of a %s database, a guest is %s', async (database, power) => {
  const { cloud, startHost, create } = await startCloud();
  const before = await startHost();
  const id = await create();
  await cloud.settled();
  before.leave();

  const { restore } = cloud.operations;
  Object.assign(restore, { checked: false });
  const after = await startHost();
  await cloud.reconcile();
  if (database === 'restored') await restore.begin('command', 1);
  restore.markChecked();
  await cloud.reconcile();
  await cloud.settled();
  expect(await after.hypervisor.power(id)).toBe(power);
});
