import { expect, test } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import type { DeviceService } from '#wire';
import { openDevice } from '../store/open-device.ts';
import { settings } from '../testing/history.ts';
import { MemoryIndex } from './memory-index.ts';

const clock = new VirtualClock();
const shared = {
  folder: '/device',
  clock,
  settings,
  log: silentLogger,
  observers: noObservers,
  random: seededRandom(1),
};
const open = (disk: MemoryDisk, index: MemoryIndex) =>
  openDevice({ ...shared, disk, index, metrics: createMetrics() });

const write = (device: DeviceService, timeUs: number) =>
  device.acceptRow({
    key: { table: 'object', partition: 'c/0', sort: `name ${timeUs % 7}`, hash: 1 },
    version: { timeUs, coordinator: 1 },
    deleted: false,
    meta: Buffer.from('m'),
    bytes: 0,
    body: Buffer.alloc(3000),
  });

let feeds = 0;
async function read(device: DeviceService, after: string) {
  const request = { after, trim: after, newId: `${++feeds}`, limit: 1000 };
  const { feed } = await device.survey({ what: 'feed', ...request });
  const times = feed?.changes.map(({ version }) => version.timeUs);
  return { times, hasGap: feed?.hasGap, cursor: feed?.cursor ?? '' };
}

test('after compaction and a power loss, the feed resumes exactly or reports a gap', async () => {
  const outcomes = new Set<unknown>();
  for (let seed = 1; seed <= 12; seed++) {
    const [disk, index, random] = [new MemoryDisk(), new MemoryIndex(), seededRandom(seed)];
    const device = await open(disk, index);
    const first = await read(device, '');
    for (let timeUs = 1; timeUs <= 60; timeUs++) await write(device, timeUs);
    const { cursor } = await read(device, first.cursor);
    await write(device, 61);
    await device.compactNow();
    await write(device, 62);
    const left = seed === 1 ? new MemoryIndex() : index.crash(random);
    const next = await open(disk.crash(random), left);
    const { times, hasGap } = await read(next, cursor);
    expect(times).toEqual(hasGap ? [] : [61, 62]);
    outcomes.add(hasGap);
    await Promise.all([device.close(), next.close()]);
  }
  expect(outcomes).toEqual(new Set([true, false]));
});

test('the index holds entries only from the first read until they are trimmed', async () => {
  const index = new MemoryIndex();
  const device = await open(new MemoryDisk(), index);
  const stored = async () => {
    await clock.advance(10 * settings.upkeepIdleMs);
    return (await index.scan({ from: 'u', until: 'v', limit: 10 })).entries;
  };
  await write(device, 1);
  const { cursor } = await read(device, '');
  await write(device, 2);
  expect(await stored()).toEqual([
    [expect.stringMatching(/^u[0-9a-f]{16}$/), '0 2 1 r00000001object\u00000003c/0name 2'],
  ]);
  await read(device, (await read(device, cursor)).cursor);
  expect(await stored()).toEqual([]);
  await device.close();
});
