// @slow
import { describe, expect, test } from 'vitest';
import { Failure, seededRandom } from '#common';
import { AgedVolume, agingSettings, page } from '../../testing/aged-volume.ts';

const pages = 2048;
const { segmentBytes } = agingSettings;
const snapshot = (id: string) => ({ id, name: id, state: 'live' }) as const;

describe('a volume that is overwritten at random', () => {
  test('stays small, and is in order again once the guest is quiet', async () => {
    const aged = await AgedVolume.filled(pages);
    const fresh = await aged.scan();
    const before = aged.io.putBytes;
    expect(await aged.overwrite(3 * pages)).toBeLessThan(2.1);
    expect(aged.volume.stats().extents).toBeLessThan(pages * 0.85);
    await aged.idle(60);
    expect((aged.io.putBytes - before) / (3 * aged.sizeBytes)).toBeLessThan(2.5);
    expect(aged.space).toBeLessThan(1.25);
    expect(aged.volume.space().storedBytes).toBeCloseTo(aged.space * aged.sizeBytes, -5);
    expect(await aged.volume.isCleaning()).toBe(false);
    await aged.reopen();
    const { wrong, reads } = await aged.scan();
    expect(wrong).toEqual([]);
    expect(reads).toBeLessThan(fresh.reads * 1.5);
  });

  test('has its hot ranges rewritten no more often than the others', async () => {
    const aged = await AgedVolume.filled(pages);
    const { random } = aged;
    const hot = 384;
    await aged.overwrite(3 * pages, () =>
      random.below(5) > 0 ? random.below(hot) : hot + random.below(pages - hot),
    );
    expect(aged.volume.stats().rewrittenBytes).toBeLessThan(3 * aged.sizeBytes);
  });

  test('is cleaned after the next open if it was closed first', async () => {
    const aged = await AgedVolume.filled(pages);
    await aged.overwrite(pages / 2);
    await aged.reopen();
    expect(await aged.volume.isCleaning()).toBe(true);
    await aged.idle(60);
    expect(aged.space).toBeLessThan(1.25);
  });

  test('slows its guest, without a stall, when the cleaner is slow', async () => {
    const aged = await AgedVolume.filled(pages);
    const { clock } = aged.world;
    aged.readMs = 20;
    let [longestMs, spaceMax] = [0, 0];
    for (let done = 0; done < 2 * pages; done++) {
      const sinceMs = clock.monotonicMs();
      await aged.write(aged.random.below(pages));
      longestMs = Math.max(longestMs, clock.monotonicMs() - sinceMs);
      if (done % 16 === 0) await Promise.all([aged.volume.flush(), clock.advance(1)]);
      spaceMax = Math.max(spaceMax, aged.space);
    }
    expect(spaceMax).toBeLessThan(2.3);
    expect(longestMs).toBeLessThan(1000);
  });

  test('keeps its map within the limit', async () => {
    const aged = await AgedVolume.filled(pages);
    await aged.reopen({ extentsPerTib: 700 });
    for (let round = 0; round < 24; round++) {
      await aged.overwrite(64);
      await aged.world.clock.advance(1);
      expect(aged.volume.stats().extents).toBeLessThan(700);
    }
    expect((await aged.scan()).wrong).toEqual([]);
  });

  test('is cleaned around a segment that is lost', async () => {
    const aged = await AgedVolume.filled(pages);
    await aged.overwrite(pages / 2);
    const { blobs, contents } = aged.world.store;
    const lost = [...contents.keys()].at(-6);
    const { read } = blobs;
    await aged.reopen();
    blobs.read = (id, ...range) =>
      id === lost ? Promise.reject(new Failure('corrupt', 'blob-corrupt', '')) : read(id, ...range);
    await aged.idle(60);
    expect(aged.space).toBeLessThan(1.25);
    expect(contents.has(lost ?? '')).toBe(true);
    blobs.read = read;
    expect((await aged.scan()).wrong).toEqual([]);
  });
});

test.each([
  { pauseS: 5, isClosed: false, count: pages / 16 },
  { pauseS: 60, isClosed: true, count: pages / 16 },
  { pauseS: 10, isClosed: false, count: pages / 2 },
])('cleaning at most doubles the writes of a guest that pauses: %o', async (how) => {
  const aged = await AgedVolume.filled(pages);
  let written = 0;
  const before = aged.io.putBytes;
  while (written < 3 * aged.sizeBytes) {
    await aged.overwrite(how.count);
    written += how.count * page;
    await aged.idle(how.pauseS);
    if (how.isClosed) await aged.reopen();
    // With headers and checkpoints, which are large beside the segments of this test.
    expect((aged.io.putBytes - before) / written).toBeLessThan(2.15);
    expect(aged.space).toBeLessThan(1.9);
  }
  expect((await aged.scan()).wrong).toEqual([]);
});

test.each(['no snapshot', 'a snapshot', 'a snapshot and a move'])(
  'long writes that leave segments half dead get their space back, after %s',
  async (after) => {
    const aged = await AgedVolume.filled(pages);
    const pin =
      after === 'no snapshot' ? undefined : await aged.settled(aged.volume.pin(snapshot('s')));
    let done = 0;
    await aged.overwrite(pages / 2, () => 64 * Math.floor(done / 32) + (done++ % 32));
    await aged.idle(60);
    if (after === 'a snapshot and a move') {
      await aged.settled(aged.volume.handOver());
      await aged.reopen();
    }
    if (pin !== undefined) await aged.settled(aged.volume.releasePin(pin));
    await aged.idle(60);
    expect(aged.space).toBeLessThan(1.3);
    expect((await aged.scan()).wrong).toEqual([]);
  },
);

test('a few overwrites are left alone, until their range has been read in order often', async () => {
  const aged = await AgedVolume.filled(pages);
  for (const at of [260, 280, 300]) await aged.write(at);
  await aged.idle(60);
  await aged.scan();
  await aged.idle(60);
  expect(aged.volume.stats().rewrittenBytes).toBe(0);
  for (let scans = 0; scans < 2; scans++) await aged.scan();
  expect(aged.volume.stats().rewrittenBytes).toBe(0);
  await aged.idle(60);
  expect(aged.volume.stats().rewrittenBytes).toBe(segmentBytes);
});

test('a snapshot has a quarter of its data copied at most, however often it is opened', async () => {
  const aged = await AgedVolume.filled(pages);
  await aged.overwrite(pages / 4);
  const pin = await aged.settled(aged.volume.pin(snapshot('s')));
  const before = aged.space;
  await aged.idle(60);
  expect(aged.volume.stats().rewrittenBytes).toBe(0);
  for (let round = 0; round < 3; round++) {
    await aged.scan();
    await aged.idle(60);
    await aged.reopen();
  }
  expect(aged.space - before).toBeGreaterThan(0.2);
  expect(aged.space - before).toBeLessThan(0.27);
  await aged.settled(aged.volume.releasePin(pin));
  await aged.idle(60);
  expect(aged.space).toBeLessThan(1.25);
  expect((await aged.scan()).wrong).toEqual([]);
});

test('a guest that overwrites data in memory is not made to upload it', async () => {
  // The delays decide whether a checkpoint falls into the first laps, so the mean counts.
  const seeds = [1, 2, 3, 4];
  let putBytes = 0;
  for (const seed of seeds) {
    const aged = await AgedVolume.filled(pages, { segmentBuffersMax: 24, volumeSegmentsMax: 24 });
    aged.world.delays = seededRandom(seed);
    const before = aged.io.putBytes;
    for (let done = 0; done < 12 * 512; done++) {
      await aged.write(done % 512);
      if (done % 64 === 0) await aged.world.clock.advance(50);
    }
    putBytes += aged.io.putBytes - before;
  }
  expect(putBytes / seeds.length).toBeLessThan(3 * 512 * page);
});
