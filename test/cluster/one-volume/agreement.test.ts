/** `pileus volume`, Cinder and the dashboard agree after every change through any of them. */
// @slow
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Random, seededRandom } from '#common';
import { casesOf } from '#common/testing/cases';
import { until } from '#common/testing/until';
import { withNbd } from '../../../cli/storm/nbd-client.ts';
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
  expect(lines[0]).toEqual(['name', 'project', 'size', 'used', 'state', 'id']);
  expect(lines).toContainEqual(['readme', 'admin', '512 MiB', '8 KiB', 'in-use', id]);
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
