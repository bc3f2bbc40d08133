/** Compaction in pieces, as on a disk without space for the copies of a whole file. */
// @slow
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Failure, isFailure, seededRandom } from '#common';
import { seedsOf } from '#common/testing/cases';
import type { BlobKey } from '#wire';
import { blobKeyText } from '../../index/keys.ts';
import { Log } from '../../log/log.ts';
import { Space } from '../../space/space.ts';
import { actUntilCrash } from '../../testing/act-until-crash.ts';
import { act, check, Model } from '../../testing/history.ts';
import { SimulatedDevice } from '../../testing/simulated-device.ts';
import { BlobStates } from '../blob-states.ts';
import { Committer } from '../committer.ts';
import type { DeviceStore } from '../device-store.ts';

beforeEach(() => void vi.spyOn(Space.prototype, 'offerBytes', 'get').mockReturnValue(1));
afterEach(() => void vi.restoreAllMocks());

const eager = { compactBelowFraction: 0.9 };

test.each(seedsOf({ usual: 4, all: 60 }))(
  'crashes, disk faults and a lost index lose nothing, seed %i',
  async (seed) => {
    const cuts = vi.spyOn(Log.prototype, 'truncate');
    const [random, model] = [seededRandom(seed), new Model()];
    let world = new SimulatedDevice();
    for (let life = 0; life < 4; life++) {
      const device = await world.open(random, eager);
      await check(device, model);
      for (let round = 0; round < 30; round++) {
        if (round === 20) await world.trouble(random);
        const acts = Array.from({ length: 6 }, () => act(device, model, random));
        for (const result of await Promise.allSettled(acts))
          if (result.status === 'rejected') expect(isFailure(result.reason, 'bug')).toBe(false);
      }
      world.calm();
      await world.clock.advance(2000);
      await check(device, model);
      world.crashAfter(1 + random.below(200), random);
      await actUntilCrash(device, { world, model, random, refusesDirect: false });
      world = world.next();
      if (life % 2 === 1) await world.loseIndex();
    }
    const device = await world.open(random, eager);
    await check(device, model);
    await world.expectCountedRight(device, random);
    expect(cuts).toHaveBeenCalled();
  },
);

const blobOf = (i: number): BlobKey => ({ id: String(i).padStart(32, '0'), hash: i });
const contentOf = (i: number) => Buffer.alloc(5000, `blob ${i} `);
const firstFile = '/device/log/00000001.log';

/** The first file holds blobs 0 to 11, of which 0 to 3 are deleted. */
async function openWithDeadStart(world: SimulatedDevice): Promise<DeviceStore> {
  const device = await world.open(seededRandom(1), eager);
  for (let i = 0; i < 14; i++) await device.putBlob(blobOf(i), [contentOf(i)], {});
  for (let i = 0; i < 4; i++) await device.deleteBlob(blobOf(i));
  return device;
}

async function expectKept(device: DeviceStore): Promise<void> {
  for (let i = 4; i < 14; i++)
    expect((await device.readBlob(blobOf(i), 0, 5000)).equals(contentOf(i)), `${i}`).toBe(true);
}

test('a read that has begun gets its record from a piece that is being cut off', async () => {
  const world = new SimulatedDevice();
  const open = world.disk.open.bind(world.disk);
  const resumed = Promise.withResolvers<void>();
  world.disk.open = async (path, mode) => {
    const file = await open(path, mode);
    const read: typeof file.read = async (target, position, how) => {
      if (how?.isDirect !== true && target.length <= 5000 && position > 50_000)
        await resumed.promise;
      return file.read(target, position, how);
    };
    return { ...file, read, readCached: () => 0 };
  };
  const device = await openWithDeadStart(world);
  const reading = device.readBlob(blobOf(11), 0, 5000);
  const compacted = device.compactNow();
  await world.clock.advance(10);
  resumed.resolve();
  expect((await reading).equals(contentOf(11))).toBe(true);
  await compacted;
  expect(await world.disk.exists(firstFile)).toBe(false);
  await device.close();
});

test('a record is not cut off for a deletion that then fails', async () => {
  const world = new SimulatedDevice();
  const device = await openWithDeadStart(world);
  const { claim } = Space.prototype;
  let deleted: Promise<unknown> | undefined;
  const failing = Promise.withResolvers<void>();
  // The deletion is queued when the first piece is copied, and its write fails before the cut.
  vi.spyOn(Space.prototype, 'claim').mockImplementationOnce(async function (this: Space, bytes) {
    world.disk.faults.syncing = async () => {
      delete world.disk.faults.syncing;
      await failing.promise;
      throw new Failure('busy', 'disk-full', 'The disk is full');
    };
    deleted = device.deleteBlob(blobOf(11)).catch((error: unknown) => error);
    await world.clock.advance(0);
    const granted = await claim.call(this, bytes);
    const spend = () => failing.resolve();
    return granted && { ...granted, spend };
  });
  const { note } = Committer.prototype;
  vi.spyOn(Committer.prototype, 'note').mockImplementation(async function (
    this: Committer,
    effect,
  ) {
    await deleted;
    return note.call(this, effect);
  });
  await device.compactNow();
  expect(await deleted).toMatchObject({ code: 'device-full' });
  await expectKept(device);
  await device.close();
});

test('a file is not cut while the index hides one of its live records', async () => {
  const world = new SimulatedDevice();
  const device = await openWithDeadStart(world);
  const { current } = BlobStates.prototype;
  const hiding = vi.spyOn(BlobStates.prototype, 'current');
  hiding.mockImplementation(function (this: BlobStates, key) {
    return blobKeyText(key) === blobKeyText(blobOf(11)) ? undefined : current.call(this, key);
  });
  await device.compactNow();
  hiding.mockRestore();
  await expectKept(device);
  await device.close();
});
