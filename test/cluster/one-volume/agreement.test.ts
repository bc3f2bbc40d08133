/** `pileus volume`, Cinder and the dashboard agree after every change through any of them. */
// @slow
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Random, seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { withNbd } from '../../../bench/nbd-client.ts';
import { OpenStackSession } from '../../end-to-end/openstack-session.ts';
import { TestCloud } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import { gib, openInterfaces, type VolumeInterface, type VolumeView } from './interfaces.ts';

const seed = Number(process.env.PILEUS_TEST_SEED ?? 1);
const volumesMax = 4;

let cloud: TestCloud;
beforeAll(async () => {
  const unlimited = 'volumesPerProject: -1, snapshotsPerProject: -1, gigabytesPerProject: -1';
  const settings = `{ cloud: { partPower: 6 }, volume: { ${unlimited} } }`;
  cloud = await TestCloud.start('one-volume', settings, ['--only', 'storage']);
});
afterAll(() => cloud?.remove());

type Model = Record<string, VolumeView>;

/** Makes one change, in the cloud and in the model. */
async function change(through: VolumeInterface, model: Model, random: Random, name: string) {
  const pick = <T>(all: readonly T[]): T | undefined => all[random.below(all.length || 1)];
  // Only the command line keeps a size that is not whole GiB.
  const bytesOf = (sizeGib: number) => sizeGib * gib - random.below(2) * 2 ** 29;
  const [id, volume] = pick(Object.entries(model)) ?? [];
  const blank = { name, state: 'available', snapshots: {}, exports: [] };
  const hasRoom = Object.keys(model).length < volumesMax;
  if (id === undefined || volume === undefined || (hasRoom && random.below(4) === 0)) {
    const isClone = id !== undefined && volume !== undefined && random.below(2) === 0;
    const created = await (isClone ? through.clone(id, name) : through.create(name, bytesOf(1)));
    model[created] = { ...blank, sizeGib: isClone ? volume.sizeGib : 1 };
    return;
  }
  const set = (after: Partial<VolumeView>) => {
    const { exports } = { ...volume, ...after };
    model[id] = { ...volume, ...after, state: exports.length > 0 ? 'in-use' : 'available' };
  };
  const [snapshot, exported] = [pick(Object.keys(volume.snapshots)), pick(volume.exports)];
  const changes = [
    () => through.rename(id, name).then(() => set({ name })),
    async () => {
      const sizeGib = volume.sizeGib + 1;
      await through.extend(id, bytesOf(sizeGib));
      set({ sizeGib });
    },
    async () =>
      set({ snapshots: { ...volume.snapshots, [await through.snapshot(id, name)]: name } }),
    async () => {
      await through.export(id, name, random.below(2) === 0);
      set({ exports: [...volume.exports, name].sort() });
    },
    async () => {
      if (exported !== undefined)
        return await expect(through.delete(id)).rejects.toThrow(/in use|still attached/);
      await through.delete(id);
      delete model[id];
    },
  ];
  if (snapshot !== undefined)
    changes.push(async () => {
      await through.deleteSnapshot(id, snapshot);
      const { [snapshot]: _deleted, ...snapshots } = volume.snapshots;
      set({ snapshots });
    });
  if (exported !== undefined) {
    const detach = async () => {
      await through.detach(id, exported);
      set({ exports: volume.exports.filter((one) => one !== exported) });
    };
    changes.push(detach, detach);
  }
  await pick(changes)?.();
}

test(`the three interfaces agree after each random change (seed ${seed})`, async () => {
  const random = seededRandom(seed);
  const all = await openInterfaces(cloud);
  const model: Model = {};
  for (let step = 0; step < casesOf({ usual: 20, all: 200 }); step++)
    for (const [at, through] of all.entries()) {
      await change(through, model, random, `name-${step}-${at}`);
      if (!through.isSynchronous)
        await until(async () => expect(await through.view()).toEqual(model));
      for (const one of all)
        expect(await one.view(), `${one.name} after ${through.name}, step ${step}`).toEqual(model);
    }
});

test('the list has a header, and shows the project, the state and the usage', async () => {
  const machine = new LoopbackMember(cloud);
  const request = { name: 'readme', size: 2 ** 29, export: true };
  const { id, nbd = '' } = await machine.call('volume-create', request);
  await withNbd(nbd, (disk) => disk.write(0, Buffer.alloc(8192, 1)));
  const lines = (await cloud.pileus(['volume', 'list']))
    .split('\n')
    .map((one) => one.split(/ {2,}/));
  expect(lines[0]).toEqual(['name', 'project', 'size', 'used', 'state', 'held by', 'id']);
  expect(lines).toContainEqual(['readme', 'admin', '512 MiB', '8 KiB', 'in-use', '-', id]);
});

test('the command deletes no exported volume, although no client is connected', async () => {
  const machine = new LoopbackMember(cloud);
  const { id: volume } = await machine.call('volume-create', { name: 'off', size: gib });
  for (const how of [{ id: 'operator' }, { id: 'kvm1' }, { id: 'reader', readOnly: true }]) {
    await machine.call('volume-export', { volume, ...how });
    await expect(machine.call('volume-delete', { volume, cascade: true })).rejects.toThrow(
      `pileus volume detach ${volume} ${how.id}`,
    );
    await machine.call('volume-detach', { volume, attachment: how.id });
  }
  await machine.call('volume-delete', { volume });
});

test('a deleted volume comes back with its data and snapshots, unless it was freed', async () => {
  const machine = new LoopbackMember(cloud);
  const { id, nbd = '' } = await machine.call('volume-create', { name: 'oops', size: 2 ** 20 });
  await withNbd(nbd, (disk) => disk.write(0, Buffer.alloc(4096, 7)));
  await machine.call('volume-snapshot', { volume: id, name: 'good' });
  await expect(machine.call('volume-delete', { volume: id })).rejects.toThrow('add --cascade');
  const printed = await cloud.pileus(['volume', 'delete', 'oops', '--cascade']);
  expect(printed).toContain(`volume undelete ${id}`);
  expect(await cloud.pileus(['volume', 'list', '--deleted'])).toMatch(/^oops +admin +1 MiB .*Z /m);
  await expect(machine.call('volume-show', { volume: 'oops' })).rejects.toThrow('It was deleted');
  await cloud.pileus(['volume', 'undelete', 'oops']);
  expect(await withNbd(nbd, (disk) => disk.read(0, 4096))).toEqual(Buffer.alloc(4096, 7));
  expect(await machine.call('volume-snapshots', { volume: id })).toMatchObject([{ name: 'good' }]);

  await machine.call('volume-delete', { volume: id, cascade: true });
  await machine.call('volume-create', { name: 'oops', size: 2 ** 20 });
  await machine.call('volume-delete', { volume: 'oops', now: true });
  const kept = await machine.call('volume-deleted-list', {});
  expect(kept.filter(({ name }) => name === 'oops')).toMatchObject([{ id }]);
  await machine.call('volume-delete', { volume: id, now: true });
  await expect(machine.call('volume-undelete', { volume: id })).rejects.toThrow(
    withCode('no-such-volume'),
  );
});

test('the list is in the order of names, and of the numbers in them', async () => {
  const machine = new LoopbackMember(cloud);
  const names = ['Web1', 'web2', 'WEB3', 'web10', 'web11'];
  for (const name of names.toReversed()) await machine.call('volume-create', { name, size: 4096 });
  const listed = (await machine.call('volume-list')).map(({ name }) => name);
  expect(listed.filter((name) => names.includes(name))).toEqual(names);
});

test('a frozen backend refuses the same changes through every interface', async () => {
  const machine = new LoopbackMember(cloud);
  const { id } = await machine.call('volume-create', { name: 'frozen', size: gib });
  const session = await OpenStackSession.open(cloud.info.endpoints.identity, cloud.info.admin);
  const { services } = await session.call('GET', 'volumev3/os-services?binary=cinder-volume');
  await session.call('PUT', 'volumev3/os-services/freeze', { host: services[0].host });
  for (const through of await openInterfaces(cloud))
    for (const refused of [
      () => through.create('new', gib),
      () => through.clone(id, 'new'),
      () => through.snapshot(id, 'new'),
      () => through.delete(id),
    ])
      await expect(refused(), through.name).rejects.toThrow('frozen storage');
});
