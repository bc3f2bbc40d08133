/** Incremental backups of a point in time inside a segment that garbage collection rewrites. */
// @slow
import { expect, it, onTestFinished } from 'vitest';
import {
  createMetrics,
  Failure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { changePin } from '../engine/points/pin-rows.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryBackups } from '../testing/memory-backups.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import type { BackupRecord } from './backups/backup-types.ts';
import { mirrorCalls } from './backups/mirror-calls.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const blockBytes = 4096;

/** A volume whose first segment holds two writes of block 0, with `atMs` between them. */
async function writtenTwice() {
  const clock = new VirtualClock();
  const cluster = new MemoryStore();
  const volumes = await createVolumes({
    tables: cluster.tables,
    blobs: cluster.blobs,
    disk: new MemoryDisk(),
    folder: '/log',
    clock,
    random: seededRandom(1),
    settings: { ...smallSettings, instantMs: 1, reclaimDeadShare: 0 },
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    gateway: 'gateway-1',
    compress: compressSync,
  });
  onTestFinished(() => volumes.close());
  const request = { name: 'v', project: 'p', sizeBytes: 2 ** 20, retentionS: 3600 };
  const { id } = await volumes.create(request);
  const write = async (block: number, byte: number) => {
    const { volume, release } = await volumes.open(id);
    await volume.write(block * blockBytes, Buffer.alloc(blockBytes, byte), 0, blockBytes);
    release();
  };
  await write(0, 0x11);
  await clock.advance(10);
  const atMs = clock.nowUs() / 1000;
  await clock.advance(10);
  await write(0, 0x22);
  for (let block = 1; block <= 4; block++) await write(block, 0x33);

  const store = new MemoryBackups();
  const reasons: string[] = [];
  const onFull = (reason: string) => void reasons.push(reason);
  return {
    cluster,
    volumes,
    id,
    atMs,
    store,
    reasons,
    backUp: (snapshot: string, parent?: BackupRecord, signal?: AbortSignal) => {
      const names = { id: snapshot, volume: id, snapshot, prefix: `v/${snapshot}` };
      return volumes.backup({
        ...names,
        store,
        onFull,
        ...(parent && { parent }),
        ...(signal && { signal }),
      });
    },
    /** Overwriting its neighbors makes the cleaner move block 0. */
    async moveFirstBlock() {
      const { volume, release } = await volumes.open(id);
      for (let turn = 0; turn < 60; turn++) {
        for (let block = 1; block <= 12; block++) await write(block, turn + 1);
        await clock.advance(200);
      }
      await clock.advance(5000);
      expect(volume.stats().rewrittenBytes).toBeGreaterThan(0);
      release();
    },
    async restoredByte(record: BackupRecord) {
      const restored = await volumes.restore({ record, store, name: 'r', project: 'p' });
      const point = await volumes.openReadOnly(restored.id, undefined);
      const block = Buffer.alloc(blockBytes);
      await point.volume.read(0, blockBytes, block, 0);
      await point.release();
      return block[0];
    },
  };
}

/** What a mirror that has `s1` is sent first. */
async function firstChanges(volumes: VolumesOfGateway, id: string) {
  const request = { snapshot: 's2', since: 's1', fromOffset: 0 };
  for await (const batch of mirrorCalls(volumes).changes(id, request)) return batch;
  return undefined;
}

it.each([
  ['the parent is a backup of an instant', false],
  ['the volume was reverted to an instant after the parent', true],
])('an incremental backup has all changes when %s', async (_name, reverts) => {
  const { volumes, id, atMs, backUp, moveFirstBlock, restoredByte } = await writtenTwice();
  await volumes.snapshot(id, reverts ? { id: 's1' } : { id: 's1', atMs });
  const parent = await backUp('s1');
  if (reverts) await volumes.revert(id, { atMs });
  await moveFirstBlock();
  await volumes.snapshot(id, { id: 's2' });
  const record = await backUp('s2', parent);
  expect(record.chain).toEqual([parent.prefix]);
  expect(await restoredByte(parent)).toBe(reverts ? 0x22 : 0x11);
  expect(await restoredByte(record)).toBe(reverts ? 0x11 : 0x22);
});

it.each([
  ['this release', false],
  ['release 0.5.0', true],
])('backups and mirrors follow an undone revert, with pins of %s', async (_name, isOld) => {
  const { cluster, volumes, id, atMs, backUp, moveFirstBlock, restoredByte } = await writtenTwice();
  await moveFirstBlock();
  await volumes.snapshot(id, { id: 'safety' });
  await volumes.revert(id, { atMs });
  await moveFirstBlock();
  await volumes.snapshot(id, { id: 's1' });
  const parent = await backUp('s1');
  await volumes.revert(id, { snapshot: 'safety' });
  await volumes.snapshot(id, { id: 's2' });
  for (const pin of isOld ? ['s1', 's2'] : [])
    await changePin(cluster.tables, id, pin, ({ lineage: _unknown, ...rest }) => rest);

  const record = await backUp('s2', parent);
  expect(record.chain).toEqual([parent.prefix]);
  expect([await restoredByte(parent), await restoredByte(record)]).toEqual([0x11, 0x22]);
  const batch = await firstChanges(volumes, id);
  expect([batch?.extents[0], batch?.data[0]]).toEqual([0, 0x22]);
});

it('data that was only moved is no change, also after a revert', async () => {
  const { volumes, id, moveFirstBlock } = await writtenTwice();
  await volumes.snapshot(id, { id: 's1' });
  await volumes.revert(id, { snapshot: 's1' });
  await moveFirstBlock();
  await volumes.snapshot(id, { id: 's2' });
  const batch = await firstChanges(volumes, id);
  expect(batch?.extents[0]).toBe(blockBytes);
});

it('a backup does not build on one that release 0.5.0 made', async () => {
  const { volumes, id, store, reasons, backUp } = await writtenTwice();
  for (const snapshot of ['s1', 's2', 's3']) await volumes.snapshot(id, { id: snapshot });
  const doubtful = await backUp('s1');
  const old = { ...doubtful, format: 'pileus-volume-backup', version: 1, dataBytes: 0 };
  store.objects.set('v/s1/manifest', Buffer.from(JSON.stringify(old)));
  const full = await backUp('s2', doubtful);
  const next = await backUp('s3', full);
  expect([full.chain, next.chain]).toEqual([[], ['v/s2']]);
  expect(reasons).toEqual([expect.stringContaining('release 0.5.0 or earlier')]);
});

/** Block 0 is equal in `s1` and `s2`, which only a comparison of its data shows. */
async function movedAfterRevert() {
  const world = await writtenTwice();
  const { cluster, volumes, id, backUp, moveFirstBlock } = world;
  await volumes.snapshot(id, { id: 's1' });
  const earlier = new Set(cluster.contents.keys());
  const parent = await backUp('s1');
  await volumes.revert(id, { snapshot: 's1' });
  await moveFirstBlock();
  await volumes.snapshot(id, { id: 's2' });
  return { ...world, earlier, parent };
}

it.each([
  ['corrupt', 'blob-corrupt'],
  ['missing', 'blob-missing'],
] as const)('data that is %s in the earlier snapshot counts as changed', async (kind, code) => {
  const { cluster, volumes, id, earlier, parent, backUp, restoredByte } = await movedAfterRevert();
  const { read } = cluster.blobs;
  cluster.blobs.read = (blob, offset, length) =>
    earlier.has(blob) && offset > 0
      ? Promise.reject(new Failure(kind, code, 'The blob is damaged'))
      : read(blob, offset, length);
  const record = await backUp('s2', parent);
  expect([record.chain, await restoredByte(record)]).toEqual([[parent.prefix], 0x22]);
  const batch = await firstChanges(volumes, id);
  expect([batch?.extents[0], batch?.data[0]]).toEqual([0, 0x22]);
});

it('a cancelled backup compares no more data', async () => {
  const { cluster, earlier, parent, backUp } = await movedAfterRevert();
  const cancellation = new AbortController();
  const compared: string[] = [];
  const { read } = cluster.blobs;
  cluster.blobs.read = (blob, offset, length) => {
    cancellation.abort();
    if (earlier.has(blob) && offset > 0) compared.push(blob);
    return read(blob, offset, length);
  };
  await expect(backUp('s2', parent, cancellation.signal)).rejects.toThrow(
    withCode('backup-cancelled'),
  );
  expect(compared).toEqual([]);
});
