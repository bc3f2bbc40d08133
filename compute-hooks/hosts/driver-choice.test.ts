import { afterAll, beforeAll, expect, test } from 'vitest';
import { defaultsOf, noObservers, silentLogger, systemClock, systemRandom } from '#common';
import { ServiceCore } from '#core/api';
import { computeSettings } from '#core/schemas/compute/settings';
import { containerDriver, type DriverDetails } from '../drivers/capabilities.ts';
import { openDriverSet } from '../drivers/driver-set.ts';
import { FakeHypervisor } from '../drivers/fake.ts';
import type { ComputeTables } from '../tables.ts';
import { type ComputeCloud, imageId, startComputeCloud } from '../testing/cloud.ts';
import { ensureContainerDefault } from './container-access.ts';

const idOf = (digit: number): string => `00000000-0000-4000-8000-00000000000${digit}`;
const ids = { container: idOf(1), xen: idOf(2), vmware: idOf(3), hyperv: idOf(4), lxc: idOf(5) };
const containers = new FakeHypervisor({ clock: systemClock });
const xen = new FakeHypervisor({ clock: systemClock });
let cloud: ComputeCloud;

beforeAll(async () => {
  const images = Object.entries(ids).map(([type, id]) => [
    id,
    type === 'container' ? { isContainer: true } : { properties: { hypervisor_type: type } },
  ]);
  cloud = await startComputeCloud({
    images: Object.fromEntries(images),
    settings: { instancesPerProject: -1 },
  });
  const offer = (facts: DriverDetails, driver: FakeHypervisor) => ({
    facts,
    folder: '/nonexistent',
    open: async () => driver,
  });
  await cloud.compute.join({
    name: 'mixed',
    address: '192.0.2.7',
    hypervisor: await openDriverSet(offer(containerDriver, containers), [
      offer({ name: 'libvirt', types: ['xen'], can: [] }, xen),
    ]),
    nbdSocketPath: '/run/nbd.sock',
    space: async () => ({ totalBytes: 2 ** 50, freeBytes: 2 ** 49 }),
  });
});
afterAll(() => cloud.close());

const request = (imageRef: string, more = {}) =>
  cloud.call('admin', 'POST', '/servers', {
    server: { name: 'one', flavorRef: '1', imageRef, ...more },
  });

async function create(imageRef: string, more = {}): Promise<string> {
  const { body } = await request(imageRef, more);
  await cloud.settled();
  return body.server.id;
}

const faultOf = async (id: string): Promise<string> =>
  (await cloud.call('admin', 'GET', `/servers/${id}`)).body.server.fault.message;

test('a hypervisor shows the address with which its host joined', async () => {
  const { body } = await cloud.call('admin', 'GET', '/os-hypervisors/detail');
  expect(body.hypervisors).toContainEqual(
    expect.objectContaining({ hypervisor_hostname: 'mixed', host_ip: '192.0.2.7' }),
  );
});

test('the image selects the driver among those of a host', async () => {
  expect(await containers.power(await create(ids.container))).toBe('running');
  expect(await xen.power(await create(ids.xen))).toBe('running');
  const forced = await create(imageId, { availability_zone: 'nova:mixed' });
  expect([await containers.power(forced), await xen.power(forced)]).toEqual(['off', 'running']);
});

test('the fault names the type or capability that no host has', async () => {
  expect(await faultOf(await create(ids.vmware))).toMatch(/^No valid host.*type vmware/);
  expect(await faultOf(await create(ids.xen, { config_drive: true }))).toContain('configDrive');
});

test('Hyper-V is not implemented, and no property makes a disk image a container', async () => {
  expect((await request(ids.hyperv)).status).toBe(501);
  expect((await request(ids.lxc)).status).toBe(400);
});

test('unsupported actions are refused and leave the server active', async () => {
  const id = await create(ids.container);
  for (const [action, status] of [
    [{ suspend: null }, 501],
    [{ rescue: null }, 501],
    [{ changePassword: { adminPass: 'secret' } }, 501],
    [{ 'os-migrateLive': { host: null } }, 400],
    [{ 'os-getVNCConsole': { type: 'novnc' } }, 400],
    [{ migrate: null }, 400],
    [{ rebuild: { imageRef: imageId } }, 400],
  ] as const)
    expect(
      (await cloud.call('admin', 'POST', `/servers/${id}/action`, action)).status,
      JSON.stringify(action),
    ).toBe(status);
  expect((await cloud.call('admin', 'GET', `/servers/${id}`)).body.server.status).toBe('ACTIVE');
});

const asMember = (path: string, body?: object) =>
  cloud.call('member', body === undefined ? 'GET' : 'POST', path, body);
const memberServer = (more: object) =>
  asMember('/servers', { server: { name: 'one', flavorRef: '1', ...more } });

test('a member can neither create nor rebuild a container', async () => {
  const refused = await memberServer({ imageRef: ids.container });
  expect(refused.status).toBe(403);
  expect(refused.body.forbidden.message).toContain('compute.memberContainers');
  const root = { source_type: 'image', destination_type: 'local', boot_index: 0 };
  const block_device_mapping_v2 = [{ ...root, uuid: ids.container }];
  const mapped = await memberServer({ imageRef: ids.container, block_device_mapping_v2 });
  expect(mapped.status).toBe(403);
  const rebuild = { rebuild: { imageRef: ids.container } };
  const rebuilt = async (id: string) => (await asMember(`/servers/${id}/action`, rebuild)).status;
  expect(await rebuilt(await create(ids.container))).toBe(403);
  expect(await rebuilt(await create(imageId))).toBe(400);
  expect(JSON.stringify((await asMember('/os-hypervisor-types')).body)).not.toContain('container');
});

test('an upgraded cloud allows containers for members only if a member had one', async () => {
  const parts = {
    state: cloud.state,
    clock: systemClock,
    random: systemRandom,
    log: silentLogger,
    observers: noObservers,
  };
  const core = Object.assign(new ServiceCore<ComputeTables>(parts), {
    settings: defaultsOf(computeSettings),
    projects: { exists: async () => true, isAdmin: async (id: string) => id === 'user-admin' },
  });
  const statusAfterStart = async () => {
    await ensureContainerDefault(core);
    return (await memberServer({ imageRef: ids.container })).status;
  };
  const upgrade = () => core.change((tx) => tx.deleteFrom('compute_default').execute());
  const id = await create(ids.container);
  await upgrade();
  expect(await statusAfterStart()).toBe(403);
  await core.change((tx) =>
    tx.updateTable('compute_server').set({ user_id: 'user-member' }).where('id', '=', id).execute(),
  );
  expect(await statusAfterStart()).toBe(403);
  await upgrade();
  expect(await statusAfterStart()).toBe(202);
  await cloud.settled();
});
