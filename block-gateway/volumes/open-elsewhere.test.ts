/** Two gateways over one cluster, each with its own write log. */
import { beforeEach, describe, expect, it } from 'vitest';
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
import { changeHead } from '../engine/head/head-row.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const bytes = 32 * 1024;

describe('a volume that another gateway has open', () => {
  let clock: VirtualClock;
  let first: VolumesOfGateway;
  let second: VolumesOfGateway;
  let id: string;
  let begin: (gateway: string, disk?: MemoryDisk) => Promise<VolumesOfGateway>;
  let disk: MemoryDisk;
  let store: MemoryStore;

  beforeEach(async () => {
    clock = new VirtualClock();
    let seed = 0;
    disk = new MemoryDisk();
    store = new MemoryStore();
    const { tables, blobs } = store;
    begin = (gateway, own = new MemoryDisk()) =>
      createVolumes({
        tables,
        blobs,
        clock,
        gateway,
        log: silentLogger,
        observers: noObservers,
        memoryBudget: unlimitedMemory,
        compress: compressSync,
        disk: own,
        folder: '/log',
        settings: smallSettings,
        random: seededRandom(gateway.length + ++seed),
        metrics: createMetrics(),
        secret: Buffer.alloc(32, 5),
      });
    first = await begin('one', disk);
    second = await begin('two');
    ({ id } = await first.create({ name: 'v', project: 'p', sizeBytes: 1024 * 1024 }));
  });

  async function during<T>(work: Promise<T>): Promise<T> {
    let done = false;
    const ended = work.finally(() => {
      done = true;
    });
    ended.catch(() => undefined);
    while (!done) await clock.advance(50);
    return await ended;
  }

  async function content(volumes: VolumesOfGateway): Promise<Buffer> {
    const { volume, release } = await during(volumes.open(id));
    const seen = Buffer.alloc(bytes);
    await during(volume.read(0, bytes, seen, 0));
    release();
    return seen;
  }

  it("keeps the holder's unflushed writes", async () => {
    const { volume, release } = await first.open(id);
    await volume.write(0, Buffer.alloc(bytes, 7), 0, bytes);
    release();
    expect((await content(second)).equals(Buffer.alloc(bytes, 7))).toBe(true);
  });

  it('opens with all flushed writes after the holder has closed it', async () => {
    const { volume, release } = await first.open(id);
    await volume.write(0, Buffer.alloc(bytes, 0x11), 0, bytes);
    await during(volume.flush());
    release();
    expect((await content(second)).equals(Buffer.alloc(bytes, 0x11))).toBe(true);
  });

  it('opens after the holder was killed and its restart has closed it', async () => {
    const { volume } = await first.open(id);
    await volume.write(0, Buffer.alloc(bytes, 0x11), 0, bytes);
    await during(volume.flush());
    const again = await begin('one', disk.survivors());
    await during(again.closeLeft());
    expect((await content(second)).equals(Buffer.alloc(bytes, 0x11))).toBe(true);
  });

  it('opens at the next try if a recovered segment becomes unreachable', async () => {
    const { volume } = await first.open(id);
    const journaled = new Map<string, Buffer>();
    for (let at = 0; at < bytes; at += 4096) {
      await volume.write(at, Buffer.alloc(4096, 0x11), 0, 4096);
      await during(volume.flush());
      for (const [blob, content] of store.contents)
        if (content.toString('latin1', 0, 4) === 'PVLB') journaled.set(blob, content);
    }
    const logged = disk.survivors();
    await during(volume.settle());
    const again = await begin('one', logged);
    // As if the only device with the segments failed after their headers were read.
    const { read } = store.blobs;
    store.blobs.read = (blob, offset, length) => {
      if (offset > 0) store.contents = new Map(journaled);
      return read(blob, offset, length);
    };
    await expect(during(again.open(id))).rejects.toMatchObject({ kind: 'unreachable' });
    store.blobs.read = read;
    expect((await content(again)).equals(Buffer.alloc(bytes, 0x11))).toBe(true);
  });

  it('opens after the holder lost power, even if nothing was written', async () => {
    await first.open(id);
    const again = await begin('one', disk.crash(seededRandom(1)));
    await during(again.closeLeft());
    expect((await content(second)).equals(Buffer.alloc(bytes))).toBe(true);
  });

  it('cannot be opened or changed while it may have a local log, except by force', async () => {
    const { volume, release } = await first.open(id);
    await volume.write(0, Buffer.alloc(bytes, 0x11), 0, bytes);
    await changeHead(store.tables, id, (head) => ({ ...head, durability: 'local' }));
    const refusal = { kind: 'conflict', code: 'volume-open-elsewhere' };
    await expect(during(second.open(id))).rejects.toMatchObject(refusal);
    await expect(during(second.change(id, { sealed: true }))).rejects.toMatchObject(refusal);
    await during(volume.flush());
    await during(second.detach(id, 'none', { force: true }));
    await content(second);
    await expect(
      during(volume.write(0, Buffer.alloc(512), 0, 512).then(() => volume.flush())),
    ).rejects.toMatchObject({ kind: 'denied' });
    release();
  });

  it('opens although the cluster was unreachable when the holder closed it', async () => {
    const { volume, release } = await first.open(id);
    await volume.write(0, Buffer.alloc(bytes, 0x11), 0, bytes);
    store.hook = async () => {
      throw new Failure('unreachable', 'store-away', 'Not now');
    };
    release();
    const tryMs = 2 * smallSettings.idleCloseMs + smallSettings.closeTimeoutMs;
    await clock.advance(5 * tryMs);
    store.hook = () => Promise.resolve();
    await clock.advance(2 * tryMs);
    expect((await content(second)).equals(Buffer.alloc(bytes, 0x11))).toBe(true);
  });

  it('opens although the cluster became unreachable while the holder opened it', async () => {
    let updates = 0;
    store.hook = async (operation) => {
      // The hook's second call follows the update of the head row.
      if (operation === 'update') updates += 1;
      if (updates > 1) throw new Failure('unreachable', 'store-away', 'Not now');
    };
    await expect(during(first.open(id))).rejects.toMatchObject({ kind: 'unreachable' });
    store.hook = () => Promise.resolve();
    await clock.advance(2 * smallSettings.idleCloseMs + smallSettings.closeTimeoutMs);
    expect((await content(second)).equals(Buffer.alloc(bytes))).toBe(true);
  });

  it('can be deleted with its snapshots', async () => {
    const { release } = await first.open(id);
    await during(first.snapshot(id, { name: 's' }));
    release();
    await during(second.delete(id, { cascade: true }));
    await expect(second.get(id)).rejects.toMatchObject({ kind: 'missing' });
  });
});
