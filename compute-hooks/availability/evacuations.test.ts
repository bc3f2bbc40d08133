/** Automatic evacuation and restart, through the API over fake hypervisors. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Failure, systemClock } from '#common';
import { FakeHypervisor } from '../drivers/fake.ts';
import { type ComputeCloud, imageId, startComputeCloud } from '../testing/cloud.ts';

let cloud: ComputeCloud;
const shutDown = new Set<string>();
beforeEach(async () => {
  cloud = await startComputeCloud({ hosts: [] });
});
afterEach(() => cloud.close());

async function join(name: string, { zone = 'nova', memoryMib = 8_192 } = {}) {
  const hypervisor = new FakeHypervisor({ clock: systemClock });
  const facts = { ...(await hypervisor.facts()), memoryMib };
  hypervisor.facts = async () => facts;
  const leave = await cloud.compute.join({
    name,
    zone,
    hypervisor,
    nbdSocketPath: '/run/nbd.sock',
    space: async () => ({ totalBytes: 2 ** 50, freeBytes: 2 ** 49 }),
    hasShutDown: async (id) => shutDown.has(id),
  });
  return { hypervisor, leave };
}

async function create(metadata = {}): Promise<string> {
  const server = { name: 'x', imageRef: imageId, flavorRef: '1', networks: 'none', metadata };
  const created = await cloud.call('member', 'POST', '/servers', { server }, '2.93');
  await cloud.settled();
  return created.body.server.id;
}

const act = (id: string, action: object) =>
  cloud.call('admin', 'POST', `/servers/${id}/action`, action, '2.93');

async function stateOf(id: string): Promise<string> {
  const { server } = (await cloud.call('admin', 'GET', `/servers/${id}`, undefined, '2.93')).body;
  return `${server.status} on ${server['OS-EXT-SRV-ATTR:host']}`;
}

async function evacuate(host: string): Promise<void> {
  await cloud.compute.evacuations.evacuate(host);
  await cloud.settled();
}

test('servers move within their zone, except those that opt out or have a local volume', async () => {
  const one = await join('one', { zone: 'east' });
  const [running, stopped, local] = [await create(), await create(), await create()];
  const optedOut = await create({ HA_Enabled: 'False' });
  await act(stopped, { 'os-stop': null });
  await cloud.settled();
  const volume = one.hypervisor.guests.get(local)?.spec.disks[0]?.serial ?? '';
  Object.assign(cloud.disks.kept.get(volume) ?? {}, { durability: 'local' });
  await join('far', { zone: 'west', memoryMib: 65_536 });
  await join('two', { zone: 'east' });
  expect((await cloud.compute.forecast())[0]).toMatchObject({
    restarted: 1,
    waiting: 2,
    unplaced: 0,
  });
  one.leave();
  await evacuate('one');
  expect([await stateOf(running), await stateOf(stopped)]).toEqual([
    'ACTIVE on two',
    'SHUTOFF on two',
  ]);
  expect(await cloud.compute.evacuations.keptOn('one')).toEqual([local, optedOut]);
  expect(cloud.compute.evacuations.waiting().map(({ reason }) => reason)).toEqual([
    expect.stringContaining('durability local'),
    expect.stringContaining('HA_Enabled'),
  ]);
  await act(local, { evacuate: { host: 'two' } });
  await cloud.settled();
  expect(await stateOf(local)).toBe('ACTIVE on two');
});

test('missing memory is forecast, and the server moves once any zone has capacity', async () => {
  const one = await join('one');
  const id = await create();
  await join('small', { memoryMib: 1_025 });
  expect((await cloud.compute.forecast())[0]).toMatchObject({ restarted: 0, unplaced: 1 });
  one.leave();
  await evacuate('one');
  expect(cloud.compute.evacuations.waiting()[0]?.reason).toContain('No valid host');
  await join('far', { zone: 'west' });
  await evacuate('one');
  expect(await stateOf(id)).toBe('ACTIVE on far');
});

test('an evacuation outlasts transient failures, and fences the disk once', async () => {
  const one = await join('one');
  const id = await create();
  const start = vi.spyOn((await join('two')).hypervisor, 'start');
  for (let at = 0; at < 4; at++)
    start.mockRejectedValueOnce(new Failure('unreachable', 'guest-silent', 'QEMU is slow'));
  const detach = vi.spyOn(cloud.disks, 'detach');
  one.leave();
  await cloud.compute.evacuations.evacuate('one');
  expect(await cloud.compute.evacuations.keptOn('one')).toEqual([]);
  await cloud.settled();
  expect(await stateOf(id)).toBe('ACTIVE on two');
  expect(detach).toHaveBeenCalledTimes(1);
});

test.each([
  ['one', 'two'],
  ['two', 'one'],
] as const)('host %s dies during a live migration', async (victim, survivor) => {
  const one = await join('one');
  const id = await create();
  const hosts = { one, two: await join('two') };
  const died = Promise.withResolvers<void>();
  vi.spyOn(one.hypervisor, 'send').mockImplementation(async () => {
    hosts[victim].leave();
    died.resolve();
    throw new Failure('conflict', 'memory-refused', 'The stream broke');
  });
  await act(id, { 'os-migrateLive': { host: 'two', block_migration: 'auto' } });
  await died.promise;
  await evacuate(victim);
  await evacuate(victim);
  expect(await stateOf(id)).toBe(`ACTIVE on ${survivor}`);
  expect(await hosts[survivor].hypervisor.power(id)).toBe('running');
});

test('a power loss during a live migration does not leave the server shut off', async () => {
  const { hypervisor } = await join('one');
  const id = await create();
  await join('two');
  vi.spyOn(hypervisor, 'send').mockImplementation(async () => {
    hypervisor.guests.clear();
    throw new Failure('conflict', 'guest-off', 'The guest is gone');
  });
  await act(id, { 'os-migrateLive': { host: 'two', block_migration: 'auto' } });
  await cloud.settled();
  await cloud.reconcile();
  await cloud.settled();
  expect([await stateOf(id), await hypervisor.power(id)]).toEqual(['ACTIVE on one', 'running']);
});

test('after a power loss guests restart, unless they had shut down or opt out', async () => {
  const { hypervisor } = await join('one');
  const ids = [await create(), await create(), await create({ HA_Enabled: 'false' })];
  shutDown.add(ids[1] ?? '');
  hypervisor.guests.clear();
  await cloud.reconcile();
  await cloud.settled();
  expect(await Promise.all(ids.map(stateOf))).toEqual([
    'ACTIVE on one',
    'SHUTOFF on one',
    'SHUTOFF on one',
  ]);
  expect([...hypervisor.guests.keys()]).toEqual([ids[0]]);
});
