/** Exclusive access to a server, its guest and its disks. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type ComputeCloud, imageId, startComputeCloud } from './testing/cloud.ts';

let cloud: ComputeCloud;
beforeAll(async () => {
  cloud = await startComputeCloud({ hosts: ['one', 'two'] });
});
afterAll(() => cloud.close());

const make = async (name: string): Promise<string> => {
  const server = { name, imageRef: imageId, flavorRef: '1', networks: 'none' };
  const created = await cloud.call('member', 'POST', '/servers', { server }, '2.93');
  await cloud.settled();
  return created.body.server.id;
};
const show = async (id: string) =>
  (await cloud.call('admin', 'GET', `/servers/${id}`, undefined, '2.93')).body.server;
const driverOf = (name: string) => {
  const driver = cloud.hypervisors.get(name);
  if (driver === undefined) throw new Error('no such host');
  return driver;
};

test('only one of many concurrent actions on a server is accepted', async () => {
  const id = await make('wanted');
  for (const action of [{ 'os-stop': null }, { 'os-start': null }]) {
    const asked = Array.from({ length: 8 }, () =>
      cloud.call('member', 'POST', `/servers/${id}/action`, action),
    );
    const answers = (await Promise.all(asked)).map(({ status }) => status);
    expect(answers.sort()).toEqual([202, ...Array(7).fill(409)]);
    await cloud.settled();
  }
});

test('a lost host is fenced from a disk before its guest starts elsewhere', async () => {
  const id = await make('survivor');
  const from: string = (await show(id))['OS-EXT-SRV-ATTR:host'];
  const down = { host: from, binary: 'nova-compute', forced_down: true };
  await cloud.call('admin', 'PUT', '/os-services/force-down', down, '2.11');
  const cut = vi.spyOn(cloud.disks, 'detach');
  const begun = vi.spyOn(driverOf(from === 'one' ? 'two' : 'one'), 'start');
  const evacuate = { evacuate: {} };
  await cloud.call('admin', 'POST', `/servers/${id}/action`, evacuate, '2.93');
  await cloud.settled();
  expect((await show(id))['OS-EXT-SRV-ATTR:host']).not.toBe(from);
  const [disk] = driverOf(from).guests.get(id)?.spec.disks ?? [];
  expect(cut.mock.calls).toEqual([[disk?.serial, disk?.id, { force: true }]]);
  expect(cut.mock.invocationCallOrder[0]).toBeLessThan(begun.mock.invocationCallOrder[0] ?? 0);
  for (const spy of [cut, begun]) spy.mockRestore();
  await cloud.call(
    'admin',
    'PUT',
    '/os-services/force-down',
    { ...down, forced_down: false },
    '2.11',
  );
});

test('an orphaned guest is removed, and a server without a guest is shut off', async () => {
  const id = await make('lonely');
  const driver = driverOf((await show(id))['OS-EXT-SRV-ATTR:host']);
  const guest = driver.guests.get(id);
  if (guest === undefined) throw new Error('no guest');
  const stranger = '00000000-0000-4000-8000-000000000099';
  await driver.start({ ...guest.spec, id: stranger });
  driver.guests.delete(id);
  await cloud.reconcile();
  expect(driver.guests.has(stranger)).toBe(false);
  expect((await show(id)).status).toBe('SHUTOFF');
});
