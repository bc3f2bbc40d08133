/** A deleted volume keeps only what its clones read. */
import { expect, test } from 'vitest';
import { changeHead, findHead } from '../engine/head/head-row.ts';
import { runToIdle } from '../testing/gateways.ts';
import { PinnedCloud, segmentBytes, segments } from '../testing/pinned-cloud.ts';
import { reclaim } from '../testing/reclaim.ts';

/** `count` stamps, and then the parent's. */
const over = (stamp: number, count: number) => String(stamp).repeat(count).padEnd(segments, '1');

async function start(retentionS = 0) {
  const cloud = await PinnedCloud.start();
  const parent = await cloud.create({ retentionS });
  await cloud.write(parent, 1);
  const clone = await cloud.create({ from: { volume: parent } });
  const isKept = async () => (await findHead(cloud.cluster.store.tables, parent)) !== undefined;
  /** The first round opens the clones, and the second purges the parent. */
  const settle = async () => {
    for (const seconds of [600, 0]) await cloud.expireAfter(seconds);
  };
  return { cloud, parent, clone, isKept, settle };
}

test('it stays for a snapshot that has only its segments, and no checkpoint', async () => {
  const cloud = await PinnedCloud.start();
  const parent = await cloud.create();
  await cloud.write(parent, 1, 1);
  const clone = await cloud.create({ from: { volume: parent } });
  await cloud.volumes.snapshot(clone, { id: 's' });
  await cloud.write(clone, 2, 6);
  await cloud.volumes.delete(parent);
  for (const seconds of [30, 0]) await cloud.expireAfter(seconds);
  expect(await cloud.read(clone, { snapshot: 's' })).toBe('1'.padEnd(segments, '0'));
});

test('it keeps what is dead in the state that it was last reverted to', async () => {
  const cloud = await PinnedCloud.start();
  const { volumes, cluster, clock } = cloud;
  const parent = await cloud.create();
  for (const stamp of [1, 2]) {
    await cloud.write(parent, stamp, 6);
    await clock.advance(30_000);
    await volumes.snapshot(parent, { id: `s${stamp}` });
  }
  await cluster.ended(volumes.revert(parent, { snapshot: 's1' }));
  await cloud.write(parent, 3, 2);
  await clock.advance(30_000);
  const clone = await cloud.create({ from: { volume: parent } });
  await cluster.ended(volumes.revert(parent, { snapshot: 's2' }));
  await volumes.delete(parent, { cascade: true });
  expect(await cloud.read(clone)).toBe('331111'.padEnd(segments, '0'));
});

test.each([0, 1000])('its own later data is freed at once (retention: %i)', async (retentionS) => {
  const { cloud, parent, clone } = await start(retentionS);
  for (const stamp of [2, 3]) await cloud.write(parent, stamp);
  await cloud.volumes.delete(parent);
  expect([cloud.stored, await reclaim(cloud.cluster.store)]).toEqual([segments, 0]);
  const blobs = [...cloud.cluster.store.contents.values()];
  const keptBytes = blobs.reduce((sum, { length }) => sum + length, 0);
  const deletedParents = [{ id: parent, project: 'p', keptBytes: expect.closeTo(keptBytes, -3) }];
  expect(await cloud.volumes.usage(clone)).toMatchObject({ deletedParents });
  expect((await cloud.volumes.report([clone])).volumes).toMatchObject([{ deletedParents }]);
  expect(await cloud.read(clone)).toBe(over(1, 0));
});

test('of the checkpoints in its history, only that of the clone stays', async () => {
  // One checkpoint for each round, and far enough apart that the history keeps them all.
  const cloud = await PinnedCloud.start({ checkpointSegments: segments });
  const parent = await cloud.create({ retentionS: 1000 });
  const writeAndClose = (stamp: number) =>
    cloud.write(parent, stamp).then(() => cloud.clock.advance(70_000));
  for (const stamp of [2, 3, 4, 5, 1]) await writeAndClose(stamp);
  const clone = await cloud.create({ from: { volume: parent } });
  await writeAndClose(6);
  const { store } = cloud.cluster;
  const [before, stored] = [store.contents.size, cloud.stored];
  await cloud.volumes.delete(parent);
  const { retired = [] } = (await findHead(store.tables, parent)) ?? {};
  expect(retired.length).toBeGreaterThan(2);
  expect(before - store.contents.size).toBe(stored - segments + retired.length - 1);
  expect(await cloud.read(clone)).toBe(over(1, 0));
});

test('its size counts the segments that no checkpoint lists, if the clone reads them', async () => {
  const cloud = await PinnedCloud.start();
  const parent = await cloud.create();
  await cloud.write(parent, 1, 2);
  const clone = await cloud.create({ from: { volume: parent } });
  await cloud.write(parent, 2, 1);
  await cloud.volumes.delete(parent, { force: true });
  const [shown] = (await cloud.volumes.usage(clone)).deletedParents;
  expect(Math.round((shown?.keptBytes ?? 0) / segmentBytes)).toBe(2);
});

test('the data of each clone goes with it', async () => {
  const { cloud, parent, clone } = await start();
  await cloud.write(parent, 2);
  await cloud.clock.advance(30_000);
  const second = await cloud.create({ from: { volume: parent } });
  await cloud.volumes.delete(parent);
  expect(cloud.stored).toBe(2 * segments);
  await cloud.volumes.delete(clone);
  expect([cloud.stored, await cloud.read(second)]).toEqual([segments, over(2, segments)]);
});

test.each([
  { written: 4, isOpen: false, stored: segments + 4 },
  { written: 12, isOpen: false, stored: segments },
  { written: 12, isOpen: true, stored: segments },
  { written: segments, isOpen: false, stored: segments },
])('it goes when its clone reads little of it: %o', async ({ written, isOpen, stored }) => {
  const { cloud, parent, clone, isKept, settle } = await start();
  if (isOpen) await cloud.volumes.open(clone);
  await cloud.write(clone, 2, written);
  await settle();
  expect(cloud.stored).toBe(segments + written);
  await cloud.volumes.delete(parent);
  await settle();
  expect([cloud.stored, await isKept()]).toEqual([stored, stored > segments]);
  expect(await cloud.read(clone)).toBe(over(2, written));
  await cloud.volumes.delete(clone, { force: true });
  expect([cloud.cluster.store.contents.size, cloud.cluster.store.rows.size]).toEqual([0, 0]);
});

test('it goes when a clone that was open at its deletion is closed soon after', async () => {
  const { cloud, parent, clone, isKept, settle } = await start();
  const { release } = await cloud.volumes.open(clone);
  await cloud.write(clone, 2);
  await cloud.volumes.delete(parent);
  await cloud.expireAfter(0);
  release();
  await settle();
  expect([cloud.stored, await isKept(), cloud.expiryRows]).toEqual([segments, false, []]);
  expect(await cloud.read(clone)).toBe(over(2, segments));
});

test.each(['discards', 'overwrites'])(
  'it goes when a clone later %s it in a short use',
  async (how) => {
    const { cloud, parent, clone, isKept, settle } = await start();
    await cloud.volumes.delete(parent);
    for (let round = 0; round < 2; round++) await settle();
    expect([await isKept(), cloud.expiryRows]).toEqual([true, []]);
    let wakes = 0;
    cloud.volumes.expiry.onRelease(() => wakes++);
    const { volume, release } = await cloud.volumes.open(clone);
    await cloud.clock.advance(1000);
    if (how === 'overwrites') await cloud.write(clone, 2);
    else await cloud.cluster.ended(volume.zero(0, volume.sizeBytes));
    release();
    await cloud.expireAfter(60);
    expect([await isKept(), wakes > 0]).toEqual([false, true]);
    expect(await cloud.read(clone)).toBe(over(how === 'overwrites' ? 2 : 0, segments));
  },
);

test('clones do not copy what takes less space when they share it', async () => {
  const { cloud, parent, clone, settle } = await start();
  const second = await cloud.create({ from: { volume: parent } });
  for (const id of [clone, second]) await cloud.write(id, 2, 8);
  await cloud.volumes.delete(parent);
  await settle();
  expect(cloud.stored).toBe(2 * segments);
  await cloud.write(clone, 3);
  await cloud.clock.advance(30_000);
  await cloud.volumes.usage(clone);
  await cloud.expireAfter(30);
  expect((await cloud.volumes.usage(clone)).deletedParents).toEqual([]);
  expect(await cloud.read(second)).toBe(over(2, 8));
});

test.each([0, 12])("it stays for the clone's snapshot after %i writes", async (written) => {
  const { cloud, parent, clone, isKept, settle } = await start();
  await cloud.write(clone, 2, written);
  await cloud.clock.advance(30_000);
  await cloud.volumes.snapshot(clone, { id: 's' });
  await cloud.volumes.delete(parent);
  await settle();
  expect(cloud.stored).toBe(segments + written);
  await cloud.write(clone, 3);
  await cloud.volumes.open(clone);
  await settle();
  expect(await cloud.read(clone, { snapshot: 's' })).toBe(over(2, written));
  await cloud.volumes.deleteSnapshot(clone, 's');
  await cloud.expireAfter(30);
  expect([cloud.stored, await isKept()]).toEqual([segments, false]);
});

test("it stays for the clone's history", async () => {
  const { cloud, parent, clone, isKept, settle } = await start();
  await cloud.volumes.change(clone, { retentionS: 1000 });
  const atMs = cloud.clock.nowUs() / 1000 + 1;
  await cloud.clock.advance(10);
  await cloud.write(clone, 2);
  await cloud.volumes.delete(parent);
  await settle();
  expect(await cloud.read(clone, { atMs })).toBe(over(1, 0));
  await settle();
  expect(await isKept()).toBe(false);
});

test('one that an earlier release has deleted is found by the review', async () => {
  const { cloud, parent, clone } = await start();
  await cloud.write(parent, 2);
  await cloud.clock.advance(30_000);
  await changeHead(cloud.cluster.store.tables, parent, (head) => ({ ...head, state: 'gone' }));
  const [shown] = (await cloud.volumes.usage(clone)).deletedParents;
  expect(shown?.keptBytes).toBeGreaterThan(2 * segments * segmentBytes);
  await runToIdle(cloud.volumes.expiry.reviewWork(async () => ['p']));
  await cloud.expireAfter(0);
  expect([cloud.stored, await cloud.read(clone)]).toEqual([segments, over(1, 0)]);
});
