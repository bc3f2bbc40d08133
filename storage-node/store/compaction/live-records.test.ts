import { afterEach, expect, test, vi } from 'vitest';
import { seededRandom } from '#common';
import { type RecordHead, recordTypes } from '../../log/record.ts';
import { Space } from '../../space/space.ts';
import { SimulatedDevice } from '../../testing/simulated-device.ts';
import { CutPlan } from './cut-plan.ts';
import { isTombstone } from './live-records.ts';

afterEach(() => void vi.restoreAllMocks());

test('deletions of blobs and purges of rows are tombstones', () => {
  const found = Object.values(recordTypes).filter((type) => isTombstone({ type } as RecordHead));
  expect(new Set(found)).toEqual(new Set([recordTypes.blobDelete, recordTypes.rowForget]));
});

test('the plan of a file counts the newest version of a row, and a promise', async () => {
  vi.spyOn(Space.prototype, 'offerBytes', 'get').mockReturnValue(1);
  const plans = vi.spyOn(CutPlan.prototype, 'whole', 'get');
  const world = new SimulatedDevice();
  let device = await world.open(seededRandom(1), { compactBelowFraction: -1 });
  const keyOf = (sort: string) => ({ table: 't', partition: 'p', sort, hash: 0 });
  const write = (sort: string, timeUs: number, bytes: number) => {
    const row = { meta: Buffer.of(), body: Buffer.alloc(bytes), bytes, deleted: false };
    return device.acceptRow({ ...row, key: keyOf(sort), version: { timeUs, coordinator: 1 } });
  };
  await device.prepareRow(keyOf('promised'), { timeUs: 1, coordinator: 1 });
  for (const timeUs of [1, 2]) await write('overwritten', timeUs, 1000);
  // These fill the first file, and their last version is in the next.
  for (let timeUs = 1; timeUs < 18; timeUs++) await write('filler', timeUs, 4000);
  // A running store remembers which records have died, and does not ask about them.
  await device.close();
  device = await world.open(seededRandom(1), { compactBelowFraction: 0.9 });
  await device.compactNow();
  expect(await world.disk.exists('/device/log/00000001.log')).toBe(false);
  expect(Math.floor(plans.mock.results[0]?.value.liveBytes / 1000)).toBe(1);
  await device.close();
});
