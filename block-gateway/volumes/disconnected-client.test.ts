/** Queued requests of a closed connection must not overwrite the client's later writes. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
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
import type { NbdAttachment, NbdClient } from '../nbd/exports.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { volumeExports } from './nbd-exports.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const mib = 1024 * 1024;
const blockBytes = 4096;
const local: NbdClient = { local: true, tls: false };
const old = Buffer.alloc(mib / 2, 0xaa);
const fresh = Buffer.alloc(blockBytes, 0xbb);

describe('a queued request of a disconnected client', () => {
  let store: MemoryStore;
  let clock: VirtualClock;
  let volumes: VolumesOfGateway;

  beforeEach(async () => {
    store = new MemoryStore();
    clock = new VirtualClock();
    volumes = await createVolumes({
      tables: store.tables,
      blobs: store.blobs,
      disk: new MemoryDisk(),
      folder: '/log',
      clock,
      random: seededRandom(1),
      settings: smallSettings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      gateway: 'gateway-1',
      compress: compressSync,
    });
  });
  afterEach(async () => {
    await volumes.close();
  });

  const attach = (name: string, client = local, cut = () => {}): Promise<NbdAttachment> =>
    volumeExports(volumes).attach(name, { client, contexts: [], cut });

  async function firstByte(id: string, offset: number): Promise<number | undefined> {
    const { volume, release } = await volumes.open(id);
    const block = Buffer.alloc(blockBytes);
    await volume.read(offset, blockBytes, block, 0);
    release();
    return block[0];
  }

  it.each(['write', 'zero'] as const)('is dropped if it waits for QoS (%s)', async (kind) => {
    const qos = { writeIops: 1, burstS: 1 };
    const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: mib, qos });
    const before = await attach(id);
    await before.device.write(mib / 2, fresh, 0, blockBytes);
    const waiting =
      kind === 'write'
        ? before.device.write(0, old, 0, blockBytes)
        : before.device.zero(0, blockBytes);
    const outcome = waiting.then(
      () => 'done',
      ({ kind: why }: Failure) => why,
    );
    before.release();
    await volumes.change(id, { qos: {} });
    const after = await attach(id);
    await after.device.write(0, fresh, 0, blockBytes);
    await clock.advance(5000);
    expect(await outcome).toBe('closed');
    expect(await firstByte(id, 0)).toBe(0xbb);
    after.release();
  });

  it('is dropped if it waits for memory', async () => {
    const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: mib });
    const before = await attach(id);
    store.hook = async (operation) => {
      if (operation === 'put-blob') throw new Failure('busy', 'store-busy', 'Not now');
    };
    const outcome = before.device.write(0, old, 0, old.length).then(
      () => 'done',
      ({ kind }: Failure) => kind,
    );
    await clock.advance(1000);
    before.release();
    const after = await attach(id);
    const last = old.length - blockBytes;
    const written = after.device.write(last, fresh, 0, blockBytes);
    store.hook = () => Promise.resolve();
    await clock.advance(60_000);
    await written;
    expect(await outcome).toBe('closed');
    expect(await firstByte(id, last)).toBe(0xbb);
    after.release();
  });
});

describe('a hypervisor that reconnects', () => {
  it('closes its previous connection and no other', async () => {
    const store = new MemoryStore();
    const volumes = await createVolumes({
      tables: store.tables,
      blobs: store.blobs,
      disk: new MemoryDisk(),
      folder: '/log',
      clock: new VirtualClock(),
      random: seededRandom(2),
      settings: smallSettings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      gateway: 'gateway-1',
      secret: Buffer.alloc(32, 5),
      compress: compressSync,
    });
    const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: mib });
    const mine = await volumes.attach({ volume: id, id: 'mine' });
    const next = await volumes.offerAttachment(id, 'mine');
    const other = await volumes.attach({ volume: id, id: 'other' });
    const exports = volumeExports(volumes, { isAt: async () => true });
    const cuts: string[] = [];
    const join = async (name: string, exportName: string, host?: string) => {
      const client = { ...local, ...(host === undefined ? {} : { local: false, host }) };
      const cut = () => cuts.push(name);
      return await exports.attach(exportName, { client, contexts: [], cut });
    };
    const open = [
      await join('first', mine.exportName, 'h1'),
      // A migration target, another disk, and a client with several connections.
      await join('next holder', next.exportName, 'h2'),
      await join('other', other.exportName, 'h1'),
      await join('tool', other.exportName),
      await join('tool again', other.exportName),
    ];
    expect(cuts).toEqual([]);
    open.push(await join('second', mine.exportName, 'h1'));
    expect(cuts).toEqual(['first']);
    for (const one of open) one.release();
    await volumes.close();
  });
});
