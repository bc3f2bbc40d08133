/** A backup's owner can edit it, so a restore must validate it. */

import { Buffer } from 'node:buffer';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createMetrics,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { dataEntry, EntryList, timeEntry, zeroEntry } from '../engine/map/entries.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryBackups } from '../testing/memory-backups.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import type { BackupRecord } from './backups/backup-types.ts';
import { encodeObject, nameOf } from './backups/stored/data-object.ts';
import { encodeDocument, manifestName } from './backups/stored/manifest.ts';
import { encodeBackupObject, objectName } from './backups/version-1/chain-format.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const sizeBytes = 1024 * 1024;

/** A fake key store that unwraps a key only with the ID that wrapped it. */
const keys = {
  wrap: async (keyId: string, dataKey: Buffer) => `${keyId}:${dataKey.toString('hex')}`,
  unwrap: async (keyId: string, wrapped: string) => {
    const [owner, hex = ''] = wrapped.split(':');
    if (owner !== keyId) throw new Error('another key');
    return Buffer.from(hex, 'hex');
  },
};

describe('a forged backup', () => {
  let volumes: VolumesOfGateway;
  let store: MemoryBackups;
  beforeEach(async () => {
    const kept = new MemoryStore();
    store = new MemoryBackups();
    volumes = await createVolumes({
      tables: kept.tables,
      blobs: kept.blobs,
      keys,
      disk: new MemoryDisk(),
      folder: '/log',
      clock: new VirtualClock(),
      random: seededRandom(1),
      settings: smallSettings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      gateway: 'gateway-1',
    });
  });
  afterEach(() => volumes.close());

  async function backUp(keyId?: string): Promise<BackupRecord> {
    const { id } = await volumes.create({
      name: 'v',
      project: 'p',
      sizeBytes,
      ...(keyId === undefined ? {} : { encryption: { keyId, cipher: 'aes-256-xts' } }),
    });
    const { volume, release } = await volumes.open(id);
    await volume.write(0, Buffer.alloc(4096, 7), 0, 4096);
    release();
    await volumes.snapshot(id, { id: 's' });
    return await volumes.backup({ id: 'b', volume: id, snapshot: 's', store, prefix: 'v/b' });
  }

  const restore = (record: BackupRecord, keyId?: string | null) =>
    volumes.restore({
      record,
      store,
      name: 'r',
      project: 'q',
      ...(keyId === undefined ? {} : { keyId }),
    });

  it('cannot use another project’s encryption key', async () => {
    const sealed = await backUp('key-of-p');
    for (const mine of ['key-of-q', null])
      await expect(restore(sealed, mine)).rejects.toThrow(withCode('backup-key'));
    expect((await volumes.list('q')).entries).toEqual([]);
    expect((await restore(sealed, 'key-of-p')).sizeBytes).toBe(sizeBytes);
    expect((await restore(sealed)).sizeBytes).toBe(sizeBytes);
  });

  it('cannot turn an encrypted volume into an unencrypted one', async () => {
    await expect(restore(await backUp(), 'key-of-q')).rejects.toThrow(withCode('backup-key'));
  });

  it.each([
    ['beyond its volume', [2044, 8, 0, 0], {}, 'backup-range'],
    ['beyond its region', [2 ** 52, 8, 0, 0], {}, 'backup-damaged'],
    ['beyond its pack', [0, 8, 0, 1], {}, 'backup-damaged'],
    ['before its region', [-8, 8, 0, 0], {}, 'backup-damaged'],
    ['without a pack', [0, 8, 1, 0], {}, 'backup-damaged'],
    ['in a pack that is too short', [0, 16, 0, 0], { sectors: 16 }, 'backup-damaged'],
    ['in another folder', [0, 8, 0, 0], { name: '../../x' }, 'backup-damaged'],
  ])('is rejected if it has an extent %s', async (_name, extents, pack, code) => {
    const record = await backUp();
    const put = async (area: string, content: string) => {
      const stored = await encodeObject(Buffer.from(content), compressSync);
      const name = nameOf('0'.repeat(16), stored);
      store.objects.set(`v/data/${area}/${name}`, stored);
      return name;
    };
    const packs = [{ name: await put('0', 'x'.repeat(4096)), sectors: 8, ...pack }];
    const index = await put('0', JSON.stringify({ packs, extents }));
    const tables = [await put('tables', JSON.stringify({ 0: index }))];
    const { checksum: _old, ...manifest } = JSON.parse(
      String(await store.get(manifestName('v/b'))),
    );
    store.objects.set(manifestName('v/b'), encodeDocument({ ...manifest, tables }));
    await expect(restore(record, null)).rejects.toThrow(withCode(code));
  });

  it('of version 1 is rejected if it has ranges beyond its volume, or invalid entries', async () => {
    const record = await backUp();
    const manifest = { ...record, format: 'pileus-volume-backup', version: 1, dataBytes: 0 };
    store.objects.set(manifestName('v/b'), Buffer.from(JSON.stringify(manifest)));
    const sectors = sizeBytes / 512;
    const forged = [
      [sectors, 8, dataEntry],
      [sectors - 4, 8, dataEntry],
      [2 ** 52, 8, zeroEntry],
      [0, 2 ** 32 - 1, zeroEntry],
      [0, 8, timeEntry],
    ] as const;
    for (const [start, count, kind] of forged) {
      const entries = new EntryList();
      entries.add(start, count, kind);
      const data = Buffer.alloc(kind === dataEntry ? count * 512 : 0);
      const object = { volume: record.volume, number: 1, entries, data };
      store.objects.set(objectName('v/b', 1), Buffer.concat(encodeBackupObject(object)));
      await expect(restore(record, null)).rejects.toThrow(withCode('backup-range'));
    }
    const endless = { ...manifest, objects: Number.MAX_SAFE_INTEGER };
    const entries = new EntryList();
    entries.add(0, 8, zeroEntry);
    const object = { volume: record.volume, number: 1, entries, data: Buffer.alloc(0) };
    store.objects.set(objectName('v/b', 1), Buffer.concat(encodeBackupObject(object)));
    store.objects.set(manifestName('v/b'), Buffer.from(JSON.stringify(endless)));
    await expect(restore(record, null)).rejects.toThrow(withCode('backup-missing'));
    expect((await volumes.list('q')).entries).toEqual([]);
  });
});
