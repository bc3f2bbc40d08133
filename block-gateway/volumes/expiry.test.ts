/** Snapshots and history end by time, without any request. */
import { describe, expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { dayUs } from '#common/testing/jumping-clock';
import { forgetExpiry } from '../engine/points/expiry-rows.ts';
import { runToIdle } from '../testing/gateways.ts';
import { PinnedCloud, segmentBytes, segments } from '../testing/pinned-cloud.ts';

const all = (stamp: number) => String(stamp).repeat(segments);

describe('a snapshot with an expiry', () => {
  async function start() {
    const cloud = await PinnedCloud.start();
    const id = await cloud.create();
    await cloud.write(id, 1);
    const snapshot = await cloud.volumes.snapshot(id, { id: 'short', keepS: 100 });
    await cloud.write(id, 2);
    const left = async () => (await cloud.volumes.listSnapshots(id)).map((one) => one.id).sort();
    return { cloud, id, snapshot, left };
  }

  test('is deleted when its time has come, and no other with it', async () => {
    const { cloud, id, snapshot, left } = await start();
    expect(await cloud.volumes.snapshot(id, { id: 'short', keepS: 900 })).toEqual(snapshot);
    await cloud.clock.advance(20_000);
    await cloud.volumes.snapshot(id, { id: 'long', keepS: 300 });
    await cloud.volumes.snapshot(id, { id: 'lasting' });
    const repeated = await cloud.volumes.snapshot(id, { id: 'lasting', keepS: 1 });
    expect(repeated.expiresUs).toBeUndefined();
    await cloud.expireAfter(70);
    expect([await left(), cloud.stored]).toEqual([['lasting', 'long', 'short'], 2 * segments]);
    await cloud.expireAfter(0);
    expect([await left(), cloud.stored]).toEqual([['lasting', 'long'], segments]);
    await cloud.expireAfter(300);
    expect([await left(), cloud.expiryRows]).toEqual([['lasting'], []]);
  });

  test.each([8, -8])('outlasts a clock that is off by %i days', async (days) => {
    const { cloud, id, left } = await start();
    cloud.clock.jumpUs = days * dayUs;
    await cloud.volumes.snapshot(id, { id: 'later', keepS: 100 });
    await cloud.expireAfter(0);
    cloud.clock.jumpUs = 0;
    await cloud.expireAfter(0);
    expect(await left()).toEqual(['later', 'short']);
  });

  test('stays for its clone, and does not block the deletion of its volume', async () => {
    const { cloud, id, left } = await start();
    const clone = await cloud.create({ from: { volume: id, snapshot: 'short' } });
    await cloud.expireAfter(100);
    expect([await left(), await cloud.read(clone)]).toEqual([[], all(1)]);
    await cloud.volumes.snapshot(id, { keepS: 100 });
    await cloud.volumes.delete(id);
  });

  test('is deleted although another volume fails, which is tried again', async () => {
    const { cloud, id, left } = await start();
    const other = await cloud.create();
    await cloud.volumes.snapshot(other, { keepS: 100 });
    const [failing] = [id, other].sort();
    const { local } = cloud.volumes.routerParts;
    const { releasePin } = local;
    local.releasePin = (head, pin) =>
      head.id === failing
        ? Promise.reject(new Failure('unreachable', 'no-quorum', ''))
        : releasePin(head, pin);
    await expect(cloud.expireAfter(100)).rejects.toThrow(withCode('no-quorum'));
    expect(cloud.expiryRows).toEqual([failing]);
    local.releasePin = releasePin;
    await cloud.expireAfter(0);
    expect([await left(), cloud.expiryRows, cloud.stored]).toEqual([[], [], segments]);
  });

  test('is not forgotten if it is taken while the job looks at its volume', async () => {
    const { cloud, id, left } = await start();
    const { tables } = cloud.volumes.routerParts.context;
    const { update } = tables;
    tables.update = async (ref, ...rest) => {
      if (ref.partition === 'expiry') {
        tables.update = update;
        await cloud.volumes.snapshot(id, { id: 'late', keepS: 100 });
      }
      return await update(ref, ...rest);
    };
    await cloud.expireAfter(100);
    expect(await left()).toEqual(['late']);
    await cloud.expireAfter(100);
    expect(await left()).toEqual([]);
  });

  test.each([0, 0.5, 1e10])('cannot be kept for %d seconds', async (keepS) => {
    const cloud = await PinnedCloud.start();
    const taking = cloud.volumes.snapshot(await cloud.create(), { keepS });
    await expect(taking).rejects.toThrow(withCode('bad-snapshot'));
  });
});

test('the job leaves room for guests, however many closed volumes are due', async () => {
  const cloud = await PinnedCloud.start({ openVolumesMax: 3 });
  const parent = await cloud.create();
  for (let count = 0; count < 4; count++) await cloud.create({ from: { volume: parent } });
  await cloud.volumes.delete(parent);
  await cloud.cluster.ended(runToIdle(cloud.volumes.expiry.work()));
  await cloud.write(await cloud.create(), 1, 1);
});

describe('history', () => {
  async function start(isOpen: boolean, checkpointSegments = 5) {
    const cloud = await PinnedCloud.start({ checkpointSegments });
    const id = await cloud.create({ retentionS: 200 });
    if (isOpen) await cloud.volumes.open(id);
    await cloud.write(id, 1);
    const atMs = cloud.clock.nowUs() / 1000;
    await cloud.clock.advance(100_000);
    for (const stamp of [2, 3]) await cloud.write(id, stamp);
    return { cloud, id, atMs };
  }

  test.each([true, false])('is freed after its period, and not before (open: %s)', async (is) => {
    const { cloud, id, atMs } = await start(is, 1000);
    await cloud.expireAfter(120);
    expect(await cloud.read(id, { atMs: atMs + 99_000 })).toBe(all(1));
    await cloud.expireAfter(100);
    expect([cloud.stored, await cloud.read(id)]).toEqual([segments, all(3)]);
    expect(await cloud.read(id, { atMs: cloud.clock.nowUs() / 1000 - 199_000 })).toBe(all(3));
    await cloud.expireAfter(0);
    expect(cloud.expiryRows).toEqual([]);
  });

  test.each([true, false])('is freed when retention is turned off (open: %s)', async (isOpen) => {
    const { cloud, id } = await start(isOpen);
    await cloud.expireAfter(0);
    await cloud.volumes.change(id, { retentionS: 0 });
    await cloud.expireAfter(0);
    expect([cloud.stored, await cloud.read(id)]).toEqual([segments, all(3)]);
  });

  test.each([true, false])('outlasts a clock that is ahead (open: %s)', async (isOpen) => {
    const { cloud, id, atMs } = await start(isOpen);
    await cloud.expireAfter(0);
    cloud.clock.jumpUs = 8 * dayUs;
    await cloud.expireAfter(60);
    cloud.clock.jumpUs = 0;
    expect(await cloud.read(id, { atMs: atMs + 99_000 })).toBe(all(1));
  });

  test.each([
    { isReverted: false, isRedated: false },
    { isReverted: false, isRedated: true },
    { isReverted: true, isRedated: true },
  ])('has the writes after a clock that was ahead: %o', async ({ isReverted, isRedated }) => {
    const cloud = await PinnedCloud.start();
    const { clock, volumes } = cloud;
    const id = await cloud.create({ retentionS: 200 });
    await cloud.write(id, 1);
    await clock.advance(300_000);
    await cloud.write(id, 2, 1);
    await volumes.snapshot(id, { id: 's' });
    await cloud.write(id, 3, 1);
    const beforeMs = clock.nowUs() / 1000;
    clock.jumpUs = 8 * dayUs;
    if (isReverted) await cloud.cluster.ended(volumes.revert(id, { snapshot: 's' }));
    for (const stamp of [4, 5]) {
      await cloud.write(id, stamp);
      await clock.advance(30_000);
    }
    clock.jumpUs = 0;
    await cloud.write(id, 6, 1);
    const atMs = clock.nowUs() / 1000;
    await clock.advance(1000);
    await cloud.write(id, 7, isRedated ? segments : 1);
    expect(await cloud.read(id, { atMs })).toBe(`6${all(5).slice(1)}`);
    expect(await cloud.read(id, { atMs: beforeMs })).toBe(`3${all(1).slice(1)}`);
  });

  test('that a revert has abandoned is freed too', async () => {
    const { cloud, id, atMs } = await start(false);
    await cloud.cluster.ended(cloud.volumes.revert(id, { atMs }));
    for (let round = 0; round < 3; round++) await cloud.expireAfter(200);
    expect([cloud.stored, await cloud.read(id)]).toEqual([segments, all(1)]);
  });

  test('of an earlier release is found by the review', async () => {
    const { cloud, id } = await start(false);
    await cloud.expireAfter(0);
    await forgetExpiry(cloud.cluster.store.tables, id);
    await cloud.create();
    await runToIdle(cloud.volumes.expiry.reviewWork(async () => ['p', 'empty']));
    expect(cloud.expiryRows).toEqual([id]);
  });

  test.each([
    { instantMs: 1, stamps: [1, 1, 2, 2, 3] },
    { instantMs: 1000, stamps: [0, 0, 0, 2, 3] },
  ])('has no write from after the requested time: %o', async ({ instantMs, stamps }) => {
    const cloud = await PinnedCloud.start({ instantMs, idleSealMs: 2000 });
    const id = await cloud.create({ retentionS: 200 });
    const { volume } = await cloud.volumes.open(id);
    const sinceMs = cloud.clock.nowUs() / 1000;
    for (const stamp of [1, 2, 3]) {
      await volume.write(0, Buffer.alloc(segmentBytes, stamp), 0, 512);
      await cloud.clock.advance(500);
    }
    await cloud.clock.advance(500);
    const found: number[] = [];
    for (const ms of [0, 499, 500, 999, 1999])
      found.push(Number((await cloud.read(id, { atMs: sinceMs + ms }))[0]));
    expect(found).toEqual(stamps);
  });
});
