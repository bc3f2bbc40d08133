/** A long chain of incremental backups during garbage collection, restored at any point. */
// @slow

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  type Random,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { casesOf } from '#common/testing/cases';
import { withCode } from '#common/testing/failures';
import { smallSettings } from '../../testing/engine-fixture.ts';
import { MemoryBackups } from '../../testing/memory-backups.ts';
import { MemoryStore } from '../../testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from '../volumes.ts';
import type { BackupRecord } from './backup-types.ts';

const mib = 1024 * 1024;
const blockBytes = 4096;
const sizeBytes = 4 * mib;
const zeros = Buffer.alloc(blockBytes);
const turns = casesOf({ usual: 40, all: 100 });
const restored = [0, Math.floor(turns * 0.57), turns - 1];

describe('backups', () => {
  const clock = new VirtualClock();
  let volumes: VolumesOfGateway;
  let elsewhere: VolumesOfGateway;
  const gateway = (store = new MemoryStore()) =>
    createVolumes({
      tables: store.tables,
      blobs: store.blobs,
      disk: new MemoryDisk(),
      folder: '/log',
      clock,
      random: seededRandom(1),
      settings: { ...smallSettings, segmentBytes: 64 * 1024 },
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      gateway: 'gateway-1',
    });
  beforeEach(async () => {
    volumes = await gateway();
    elsewhere = await gateway();
  });
  afterEach(async () => {
    await volumes.close();
    await elsewhere.close();
  });

  async function contentOf(from: VolumesOfGateway, id: string): Promise<Buffer> {
    const { volume, release } = await from.open(id);
    const all = Buffer.alloc(volume.sizeBytes);
    await volume.read(0, all.length, all, 0);
    release();
    return all;
  }

  /** Returns the number of blocks whose content changed. */
  async function changeSome(id: string, content: Buffer, random: Random): Promise<number> {
    const before = Buffer.from(content);
    const { volume, release } = await volumes.open(id);
    for (let at = 0; at < 24; at++) {
      const offset = random.below(sizeBytes / blockBytes) * blockBytes;
      if (random.below(8) === 0) {
        await volume.zero(offset, blockBytes);
        content.fill(0, offset, offset + blockBytes);
        continue;
      }
      const data = random.bytes(blockBytes);
      await volume.write(offset, data, 0, blockBytes);
      data.copy(content, offset);
    }
    release();
    let changed = 0;
    for (let at = 0; at < sizeBytes; at += blockBytes) {
      const now = content.subarray(at, at + blockBytes);
      if (!now.equals(zeros) && !now.equals(before.subarray(at, at + blockBytes))) changed++;
    }
    return changed;
  }

  it('upload only the changes, and restore the original content', async () => {
    const random = seededRandom(3);
    const store = new MemoryBackups();
    const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes });
    const content = Buffer.alloc(sizeBytes);
    const { volume, release } = await volumes.open(id);
    for (let at = 0; at < sizeBytes; at += mib) {
      const data = random.bytes(mib);
      await volume.write(at, data, 0, mib);
      data.copy(content, at);
    }
    const backups: { readonly record: BackupRecord; readonly content: Buffer }[] = [];
    let changed = 0;
    let [found, shipped] = [0, 0];
    for (let turn = 0; turn < turns; turn++) {
      const blocks = turn === 0 ? 0 : await changeSome(id, content, random);
      if (turn % 3 === 0) await clock.advance(3000);
      await volumes.snapshot(id, { id: `s${turn}` });
      const parent = backups.at(-1)?.record;
      const record = await volumes.backup({
        id: `b${turn}`,
        volume: id,
        snapshot: `s${turn}`,
        store,
        prefix: `v/${turn}`,
        ...(parent === undefined ? {} : { parent }),
      });
      if (turn > 0) {
        changed += blocks * blockBytes;
        found += record.changedBytes;
        shipped += record.shippedBytes;
        await volumes.deleteSnapshot(id, `s${turn - 1}`);
      }
      backups.push({ record, content: restored.includes(turn) ? Buffer.from(content) : zeros });
    }
    const { rewrittenBytes } = volume.stats();
    release();
    expect(rewrittenBytes).toBeGreaterThan(0);
    expect(found).toBe(changed);
    // Each backup also has a complete index, and the rest of packs that are mostly unused.
    expect(shipped / changed).toBeLessThan(turns > 40 ? 2 : 1.2);
    for (const { record, content: was } of restored.flatMap((turn) => backups[turn] ?? [])) {
      const again: BackupRecord = JSON.parse(JSON.stringify(record));
      const copy = await elsewhere.restore({ record: again, store, name: 'r', project: 'p' });
      expect((await contentOf(elsewhere, copy.id)).equals(was), record.id).toBe(true);
    }
    const broken = new MemoryBackups();
    for (const [name, bytes] of store.objects) broken.objects.set(name, Buffer.from(bytes));
    const [victim] = broken.objects.values();
    victim?.writeUInt8((victim.readUInt8(70_000) ^ 1) & 255, 70_000);
    const record = backups[0]?.record;
    if (record === undefined) throw new Error('no backup');
    const name = { name: 'x', project: 'p' };
    await expect(elsewhere.restore({ record, store: broken, ...name })).rejects.toThrow(
      withCode('backup-damaged'),
    );
    expect((await elsewhere.list('p')).entries.filter((one) => one.name === 'x')).toEqual([]);
  });
});
