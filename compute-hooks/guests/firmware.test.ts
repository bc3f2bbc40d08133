/** Which servers boot by UEFI, on which hosts, and where their variables go. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '#common';
import { qemuDriver } from '../drivers/capabilities.ts';
import { openDriverSet } from '../drivers/driver-set.ts';
import { FakeHypervisor } from '../drivers/fake.ts';
import { encodeSpec, specOf } from '../remote/shapes.ts';
import type { ComputeTables } from '../tables.ts';
import { type ComputeCloud, imageId, startComputeCloud } from '../testing/cloud.ts';
import { memoryVolumes } from '../testing/memory-volumes.ts';
import { idOf } from '../testing/nbd-disks.ts';

const [uefi, misspelt, volume] = [idOf(1), idOf(2), idOf(3)];
const properties = { hw_firmware_type: 'uefi' };
let cloud: ComputeCloud;

beforeAll(async () => {
  const volumes = memoryVolumes();
  volumes.add(volume, 1, uefi);
  cloud = await startComputeCloud({
    hosts: ['one', 'two'],
    images: { [uefi]: { properties }, [misspelt]: { properties: { hw_firmware_type: 'efi' } } },
    volumes: {
      ...volumes,
      find: async (...call) => ({ ...(await volumes.find(...call)), imageProperties: properties }),
    },
  });
  const facts = { ...qemuDriver, can: qemuDriver.can.filter((name) => name !== 'uefi') };
  const open = async () => new FakeHypervisor({ clock: systemClock });
  await cloud.compute.join({
    name: 'bios',
    hypervisor: await openDriverSet({ facts, folder: '/nonexistent', open }, []),
    nbdSocketPath: '/run/nbd.sock',
    space: async () => ({ totalBytes: 2 ** 50, freeBytes: 2 ** 49 }),
  });
});
afterAll(() => cloud.close());

async function post(path: string, body: object) {
  const response = await cloud.call('admin', 'POST', path, body);
  await cloud.settled();
  return response;
}

const request = (more: object) =>
  post('/servers', { server: { name: 'a', flavorRef: '1', ...more } });
const create = async (more: object): Promise<string> => (await request(more)).body.server.id;
const act = (id: string, action: object) => post(`/servers/${id}/action`, action);

function guestOf(id: string) {
  const [guest] = [...cloud.hypervisors.values()].flatMap(({ guests }) => guests.get(id) ?? []);
  if (guest === undefined) throw new Error(`Server ${id} has no guest`);
  return guest;
}

test('the variables follow a server to other hosts, and end with it', async () => {
  const id = await create({ imageRef: uefi });
  expect(guestOf(id).spec.uefi).toEqual({ isRescue: false });
  for (const actions of [
    [{ migrate: null }, { confirmResize: null }],
    [{ shelve: null }, { unshelve: null }],
    [{ 'os-migrateLive': { host: null } }],
  ]) {
    const before = guestOf(id);
    const own = { isRescue: false, variables: Buffer.from(JSON.stringify(actions)) };
    before.spec = { ...before.spec, uefi: own };
    for (const action of actions) await act(id, action);
    expect(guestOf(id)).not.toBe(before);
    expect(specOf(JSON.parse(JSON.stringify(encodeSpec(guestOf(id).spec)))).uefi).toEqual(own);
  }
  await cloud.call('admin', 'DELETE', `/servers/${id}`);
  await cloud.settled();
  const db = cloud.state.db.$extendTables<ComputeTables>();
  expect(await db.selectFrom('compute_uefi').selectAll().execute()).toEqual([]);
});

test('a rescue and a rebuild boot as their image asks', async () => {
  const id = await create({ imageRef: imageId, availability_zone: 'nova:one' });
  for (const [action, expected] of [
    [{ rescue: { rescue_image_ref: uefi } }, { isRescue: true }],
    [{ reboot: { type: 'HARD' } }, { isRescue: true }],
    [{ unrescue: null }, undefined],
    [{ rebuild: { imageRef: uefi } }, { isRescue: false }],
    [{ rescue: { rescue_image_ref: imageId } }, undefined],
    [{ unrescue: null }, { isRescue: false }],
    [{ rebuild: { imageRef: imageId } }, undefined],
  ] as const) {
    await act(id, action);
    expect(guestOf(id).spec.uefi, JSON.stringify(action)).toEqual(expected);
  }
});

test('a boot volume asks as its image did', async () => {
  const boot = { source_type: 'volume', uuid: volume, boot_index: 0 };
  const id = await create({ block_device_mapping_v2: [boot] });
  expect(guestOf(id).spec.uefi).toEqual({ isRescue: false });
});

test('a host without UEFI and an unknown firmware are refused with the cause', async () => {
  const availability_zone = 'nova:bios';
  const failed = await create({ imageRef: uefi, availability_zone });
  const { server } = (await cloud.call('admin', 'GET', `/servers/${failed}`)).body;
  expect([server.status, server.fault.message]).toEqual(['ERROR', expect.stringContaining('ovmf')]);
  const id = await create({ imageRef: imageId, availability_zone });
  for (const action of [{ rebuild: { imageRef: uefi } }, { rescue: { rescue_image_ref: uefi } }])
    expect((await act(id, action)).body.badRequest.message).toContain('ovmf');
  expect((await request({ imageRef: misspelt })).body.badRequest.message).toContain('bios or uefi');
});
