/** Opening, reading and trimming volumes on a full cluster. */
// @slow
import { describe, expect, it } from 'vitest';
import {
  createMetrics,
  Failure,
  MemoryDisk,
  MemoryKept,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { Blobs } from '#quorum';
import { findHead } from '../engine/head/head-row.ts';
import { advanceUntilSettled, compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { testKeys } from '../testing/volumes-fixture.ts';
import type { CreateVolume } from './service.ts';
import { createVolumes } from './volumes.ts';

const blockBytes = 8192;
const segmentBlocks = smallSettings.segmentBytes / blockBytes;
const blocks = 128;
const settings = {
  ...smallSettings,
  segmentBuffersMax: 12,
  volumeSegmentsMax: 12,
  checkpointSegments: 64,
};
const storeFull = { kind: 'busy', code: 'store-full' };
/** Headers, checksums and checkpoints. */
const overheadBytes = 2 * blockBytes;

/** Successive gateways over one cluster, and the content that their guests expect. */
class Cloud {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore();
  private capacityBytes = Number.POSITIVE_INFINITY;
  reserveBytes = 32 * settings.segmentBytes;
  private disk = new MemoryDisk();
  private memory = new MemoryKept();
  private readonly random = seededRandom(1);
  private life = { isAlive: true };
  readonly expected = new Map<string, Buffer>();
  volumes!: Awaited<ReturnType<typeof createVolumes>>;

  get usedBytes(): number {
    return [...this.store.contents.values()].reduce((sum, blob) => sum + blob.length, 0);
  }

  get freeBytes(): number {
    return this.capacityBytes - this.usedBytes;
  }

  get journalBytes(): number {
    const isRecord = (blob: Buffer) => blob.toString('latin1', 0, 4) === 'PVLB';
    return Buffer.concat([...this.store.contents.values()].filter(isRecord)).length;
  }

  fill(freeBytes = 0): void {
    this.capacityBytes = this.usedBytes + freeBytes;
  }

  until<T>(work: Promise<T>): Promise<T> {
    return advanceUntilSettled(this.clock, work);
  }

  async pass(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left--) await this.clock.advance(1000);
  }

  async start(): Promise<this> {
    const life = { isAlive: true };
    this.life = life;
    const admit = async (bytes: number, reserveShare = 0) => {
      if (!life.isAlive) await new Promise(() => {});
      if (bytes >= this.freeBytes + reserveShare * this.reserveBytes)
        throw new Failure('busy', 'device-full', 'The device has no room for more');
    };
    const { blobs: inner, tables } = this.store;
    const blobs: Blobs = {
      ...inner,
      fenced: {
        ...inner.fenced,
        append: (...call) => admit(call[2].length, 1 / 4).then(() => inner.fenced.append(...call)),
      },
      put: async (chunks, options) => {
        await admit(Buffer.concat(chunks).length, options?.frees ? 1 : 0).catch(
          (error: unknown) => {
            options?.onReleased?.('free');
            throw error;
          },
        );
        return await inner.put(chunks, options);
      },
      open: (options) =>
        admit(options?.lengthHint ?? 0, options?.frees ? 1 : 0).then(() => inner.open()),
    };
    const { clock, random, disk, memory } = this;
    this.volumes = await createVolumes({
      clock,
      random,
      disk,
      memory,
      tables,
      blobs,
      settings,
      keys: testKeys,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      compress: compressSync,
      folder: '/log',
      gateway: 'gateway-1',
    });
    await this.until(this.volumes.closeLeft());
    return this;
  }

  async restart(how: 'stop' | 'kill' | 'power'): Promise<void> {
    if (how === 'stop') await this.until(this.volumes.close());
    this.life.isAlive = false;
    this.disk = how === 'power' ? this.disk.crash(this.random) : this.disk.survivors();
    this.memory = how === 'power' ? new MemoryKept() : this.memory.survivors();
    await this.start();
  }

  async create(more: Partial<CreateVolume> = {}): Promise<string> {
    const request = { name: 'v', project: 'p', sizeBytes: blocks * blockBytes, ...more };
    const { id } = await this.until(this.volumes.create(request));
    const source = more.from !== undefined && 'volume' in more.from ? more.from.volume : '';
    this.expected.set(
      id,
      Buffer.from(this.expected.get(source) ?? Buffer.alloc(request.sizeBytes)),
    );
    return id;
  }

  /** Opens the volume for the duration of `work`. */
  async visit(id: string, work: (disk: Guest) => Promise<unknown> = async () => {}): Promise<void> {
    const { volume, release } = await this.until(this.volumes.open(id));
    const expected = this.expected.get(id) ?? Buffer.alloc(0);
    try {
      await work({
        write: async (first, count) => {
          for (let at = first * blockBytes; at < (first + count) * blockBytes; at += blockBytes) {
            const data = this.random.bytes(blockBytes);
            await this.until(volume.write(at, data, 0, blockBytes));
            data.copy(expected, at);
          }
        },
        trim: async (first, count) => {
          await this.until(volume.zero(first * blockBytes, count * blockBytes));
          expected.fill(0, first * blockBytes, (first + count) * blockBytes);
        },
        flush: () => this.until(volume.flush()),
      });
      const seen = Buffer.alloc(expected.length);
      await this.until(volume.read(0, seen.length, seen, 0));
      expect(seen.equals(expected), 'the content').toBe(true);
    } finally {
      release();
    }
  }

  /** Creates a closed volume with `count` stored blocks. */
  async stored(count: number, more: Partial<CreateVolume> = {}): Promise<string> {
    const id = await this.create(more);
    await this.visit(id, (disk) => disk.write(0, count));
    await this.pass(15);
    return id;
  }

  async isClosed(id: string): Promise<boolean> {
    return (await findHead(this.store.tables, id))?.gateway === '';
  }
}

interface Guest {
  write(first: number, count: number): Promise<void>;
  trim(first: number, count: number): Promise<void>;
  flush(): Promise<void>;
}

const kinds: Record<string, (cloud: Cloud) => Promise<string>> = {
  plain: (cloud) => cloud.stored(64),
  encrypted: (cloud) => cloud.stored(64, { encryption: { keyId: 'key', cipher: 'aes-256-xts' } }),
  cloned: async (cloud) => cloud.stored(64, { from: { volume: await cloud.stored(80) } }),
};

describe.each(Object.entries(kinds))('a %s volume on a full cluster', (_kind, make) => {
  it('frees trimmed space, closes and opens', async () => {
    const cloud = await new Cloud().start();
    const id = await make(cloud);
    cloud.fill();
    await cloud.visit(id, async (disk) => {
      await disk.trim(0, 32);
      await disk.flush();
      await cloud.pass(5);
      expect(cloud.freeBytes).toBeGreaterThan(32 * blockBytes - overheadBytes);
    });
    await cloud.pass(15);
    expect(await cloud.isClosed(id)).toBe(true);
    await cloud.visit(id);
  });

  it('frees scattered trims, although its client disconnects immediately', async () => {
    const cloud = await new Cloud().start();
    const id = await make(cloud);
    cloud.fill();
    cloud.reserveBytes = 3 * settings.segmentBytes;
    await cloud.visit(id, async (disk) => {
      for (let block = 0; block < 64; block += 2) await disk.trim(block, 1);
    });
    await cloud.pass(40);
    expect(cloud.freeBytes).toBeGreaterThan(32 * blockBytes - overheadBytes);
    expect(await cloud.isClosed(id)).toBe(true);
    await cloud.visit(id);
  });

  const ends = ['stop', 'kill', 'power'] as const;
  it.each(ends)('is read with its unstored writes after a %s, and then trimmed', async (how) => {
    const cloud = await new Cloud().start();
    const id = await make(cloud);
    cloud.fill();
    await cloud.visit(id, async (disk) => {
      await disk.write(90, 6 * segmentBlocks);
      if (how === 'power') await disk.flush();
    });
    for (const again of [how, how]) {
      await cloud.restart(again);
      await cloud.visit(id);
      expect(cloud.freeBytes + cloud.journalBytes).toBe(0);
    }
    await cloud.visit(id, async (disk) => {
      await expect(disk.write(0, 1)).rejects.toMatchObject(storeFull);
      await disk.trim(0, 64);
      await disk.flush();
    });
    expect(cloud.freeBytes).toBeGreaterThan(40 * blockBytes - 2 * overheadBytes);
    await cloud.restart('power');
    await cloud.visit(id, (disk) => disk.write(0, 1));
  });
});

it('frees scattered trims on a cluster that has room for only a few segments', async () => {
  const cloud = await new Cloud().start();
  const id = await cloud.stored(64);
  cloud.fill(3 * settings.segmentBytes);
  const before = cloud.freeBytes;
  await cloud.visit(id, async (disk) => {
    for (let block = 0; block < 64; block += 2) await disk.trim(block, 1);
  });
  await cloud.pass(40);
  expect(cloud.freeBytes - before).toBeGreaterThan(32 * blockBytes - overheadBytes);
  expect(await cloud.isClosed(id)).toBe(true);
});

it('opens a volume that was attached when the cluster filled, after a kill or a close', async () => {
  for (const how of ['kill', 'stop'] as const) {
    const cloud = await new Cloud().start();
    const id = await cloud.create();
    await cloud.visit(id, (disk) => disk.write(0, 32).then(() => cloud.pass(3)));
    cloud.fill();
    await cloud.restart(how);
    await cloud.visit(id, (disk) => disk.flush());
    await cloud.pass(15);
    expect(await cloud.isClosed(id)).toBe(true);
    expect(cloud.freeBytes).toBeGreaterThan(-overheadBytes);
  }
});

it('uploads recovered writes automatically when there is space again', async () => {
  const cloud = await new Cloud().start();
  const id = await cloud.stored(8);
  cloud.fill();
  await cloud.visit(id, (disk) => disk.write(8, 32));
  await cloud.restart('kill');
  await expect(cloud.until(cloud.volumes.change(id, { sealed: true }))).rejects.toMatchObject({
    code: 'volume-not-stored',
  });
  cloud.fill(2 ** 30);
  await cloud.pass(40);
  expect(await cloud.isClosed(id)).toBe(true);
  await cloud.restart('power');
  await cloud.visit(id);
});

it('flushes until the journals have used their part of the reserve, and again once stored', async () => {
  const cloud = await new Cloud().start();
  await cloud.visit(await cloud.stored(8), async (disk) => {
    for (const first of [8, 64]) {
      cloud.fill();
      await disk.write(first, 7 * segmentBlocks);
      await disk.flush();
      await disk.write(first + 32, 2 * segmentBlocks);
      await expect(disk.flush()).rejects.toMatchObject(storeFull);
      expect(-cloud.freeBytes).toBeLessThanOrEqual(8 * settings.segmentBytes);
      cloud.fill(2 ** 30);
      await cloud.pass(40);
      expect(cloud.journalBytes).toBe(0);
    }
  });
});

it('never lets segments use the reserve, despite reconnects and small trims', async () => {
  const cloud = await new Cloud().start();
  const id = await cloud.stored(8);
  cloud.fill();
  for (let round = 1; round <= 4; round++) {
    await cloud.visit(id, async (disk) => {
      await disk.write(round * 8, 7);
      await disk.trim(round, 1);
      await disk.flush();
    });
    await cloud.pass(45);
    expect(cloud.freeBytes + cloud.journalBytes).toBe(0);
  }
});

it('trims while unstored writes occupy all memory, and never stores those that were trimmed', async () => {
  const cloud = await new Cloud().start();
  const [writer, other] = [await cloud.stored(16), await cloud.stored(32)];
  // The deficit is so large that the space freed below admits no write.
  cloud.fill(-(2 ** 20));
  cloud.reserveBytes = 2 ** 20 + 3 * settings.segmentBytes;
  const usedBytes = cloud.usedBytes;
  await cloud.visit(writer, async (disk) => {
    await expect(disk.write(16, 100)).rejects.toMatchObject(storeFull);
    await cloud.visit(other, async (small) => {
      for (let block = 0; block < 32; block += 2) await small.trim(block, 1);
    });
    await cloud.pass(20);
    expect(usedBytes - cloud.usedBytes).toBeGreaterThan(16 * blockBytes - overheadBytes);
    await disk.trim(0, blocks);
    await cloud.pass(20);
    expect(usedBytes - cloud.usedBytes).toBeGreaterThan(32 * blockBytes - overheadBytes);
  });
  await cloud.restart('power');
  for (const id of [writer, other]) await cloud.visit(id);
});

it('deletes no segment or log before the head names the checkpoint', async () => {
  const cloud = await new Cloud().start();
  const id = await cloud.stored(16);
  cloud.fill();
  await cloud.visit(id, (disk) => disk.write(16, 16).then(() => disk.flush()));
  const flushed = Buffer.from(cloud.expected.get(id) ?? '');
  let refusals = 0;
  cloud.store.hook = async (operation) => {
    if (operation !== 'update') return;
    refusals++;
    throw new Failure('unreachable', 'no-quorum', 'Too few replicas answer');
  };
  await cloud.visit(id, (disk) => disk.trim(0, blocks).then(() => cloud.pass(3)));
  expect(refusals).toBeGreaterThan(0);
  cloud.store.hook = async () => {};
  await cloud.restart('power');
  cloud.expected.set(id, flushed);
  await cloud.visit(id);
});

it('keeps trimmed data for a snapshot, which can be read, and frees it with the snapshot', async () => {
  const cloud = await new Cloud().start();
  const id = await cloud.stored(32);
  const { volumes } = cloud;
  await cloud.until(volumes.snapshot(id, { id: 's' }));
  cloud.fill();
  await cloud.visit(id, (disk) => disk.trim(0, 32));
  await cloud.pass(15);
  const point = await cloud.until(volumes.openReadOnly(id, { snapshot: 's' }));
  const seen = Buffer.alloc(32 * blockBytes);
  await cloud.until(point.volume.read(0, seen.length, seen, 0));
  expect(seen.subarray(-blockBytes).some((byte) => byte !== 0)).toBe(true);
  await cloud.until(point.release());
  await cloud.until(volumes.deleteSnapshot(id, 's'));
  expect(cloud.freeBytes).toBeGreaterThan(32 * blockBytes - overheadBytes);
});

it('frees the data that a revert abandoned when its snapshot is deleted', async () => {
  const cloud = await new Cloud().start();
  const id = await cloud.stored(8);
  const { volumes } = cloud;
  await cloud.until(volumes.snapshot(id, { id: 'early' }));
  await cloud.visit(id, (disk) => disk.write(8, 32));
  await cloud.until(volumes.snapshot(id, { id: 'late' }));
  await cloud.until(volumes.revert(id, { snapshot: 'early' }));
  cloud.fill();
  await cloud.until(volumes.deleteSnapshot(id, 'late'));
  await cloud.pass(15);
  expect(cloud.freeBytes).toBeGreaterThan(32 * blockBytes - overheadBytes);
});

it('frees trimmed space of an attached volume before the cluster is full', async () => {
  const cloud = await new Cloud().start();
  await cloud.visit(await cloud.stored(32), async (disk) => {
    await disk.trim(0, 32);
    await cloud.pass(5);
    expect(cloud.usedBytes).toBeLessThan(overheadBytes);
  });
});

it.each(['ends', 'is turned off'])(
  'a full cluster frees history when retention %s',
  async (how) => {
    const cloud = await new Cloud().start();
    const id = await cloud.stored(16, { retentionS: how === 'ends' ? 100 : 86_400 });
    cloud.fill(40 * settings.segmentBytes);
    await cloud.visit(id, async (disk) => {
      const overwrite = async () => {
        for (let round = 0; round < 20; round++) await disk.write(0, 16);
      };
      await expect(overwrite()).rejects.toMatchObject(storeFull);
      await cloud.pass(30);
      await expect(disk.write(0, 1)).rejects.toMatchObject(storeFull);
      if (how === 'ends') await cloud.pass(100);
      else await cloud.until(cloud.volumes.change(id, { retentionS: 0 }));
      await cloud.pass(20);
      await disk.write(0, 16);
      await cloud.pass(5);
      expect(cloud.usedBytes).toBeLessThan(12 * settings.segmentBytes);
    });
    await cloud.restart('kill');
    await cloud.visit(id);
  },
);
