/** Boot prefetch: the reads of one guest's boot are cached for the next guest of the image. */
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
import { smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const lineBytes = 64 * 1024;
const sizeBytes = 256 * lineBytes;
const bootLearnMs = 10_000;
/** Never zero, which would be stored as a hole. */
const byteOf = (line: number) => 1 + (line % 255);

describe('the boot set', () => {
  let store: MemoryStore;
  let clock: VirtualClock;
  let volumes: VolumesOfGateway;
  let image: string;
  /** Distinct seeds keep the gateways from generating the same IDs. */
  let seed = 0;
  const gateway = () =>
    createVolumes({
      tables: store.tables,
      blobs: store.blobs,
      clock,
      random: seededRandom(++seed),
      disk: new MemoryDisk(),
      folder: '/log',
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      settings: {
        ...smallSettings,
        segmentBytes: 8 * lineBytes,

        cacheBytes: 128 * lineBytes,
        readAheadBytes: 0,
        bootSetBytes: 40 * lineBytes,
        bootLearnMs,
        idleCloseMs: 1,
      },
      gateway: 'gateway-1',
    });
  beforeEach(async () => {
    store = new MemoryStore();
    clock = new VirtualClock();
    volumes = await gateway();
    const content = Buffer.alloc(lineBytes);
    const stream = (async function* () {
      for (let line = 0; line < sizeBytes / lineBytes; line++)
        yield Buffer.from(content.fill(byteOf(line)));
    })();
    image = (
      await volumes.create({
        name: 'image',
        project: 'p',
        sizeBytes,
        sealed: true,
        from: { stream },
      })
    ).id;
  });
  afterEach(() => volumes.close());

  /** Reads these blocks of a new clone, and returns how many were cached. */
  async function boot(lines: readonly number[], waitMs = 0): Promise<number> {
    const clone = await volumes.create({ name: 'c', project: 'p', from: { volume: image } });
    const { volume, release } = await volumes.open(clone.id);
    await clock.advance(waitMs);
    const target = Buffer.alloc(lineBytes);
    let atOnce = 0;
    for (const line of lines) {
      if (volume.readNow(line * lineBytes, lineBytes, target, 0)) atOnce++;
      else await volume.read(line * lineBytes, lineBytes, target, 0);
      expect(target[0]).toBe(byteOf(line));
    }
    release();
    await clock.advance(bootLearnMs + 1);
    return atOnce;
  }

  /** Restarts the gateway with an empty cache. */
  async function anew(): Promise<void> {
    await volumes.close();
    volumes = await gateway();
  }

  const booted = [...Array.from({ length: 20 }, (_none, at) => at), 200, 100, 101, 150];
  const other = Array.from({ length: 30 }, (_none, at) => 60 + at);

  it('is recorded from the first clone and prefetched for the next', async () => {
    expect(await boot(booted)).toBe(0);
    await anew();
    expect(await boot(booted, 1)).toBe(booted.length);
  });

  it('is recorded again when the reads change, but not after only a few reads', async () => {
    await boot(booted);
    await anew();
    await boot([200, 201, 202]);
    await anew();
    expect(await boot(booted, 1)).toBe(booted.length);
    await anew();
    expect(await boot(other, 1)).toBe(0);
    await anew();
    expect(await boot(other, 1)).toBe(other.length);
  });

  it('stops when the volume is deleted during the prefetch', async () => {
    await boot(booted);
    await anew();
    const clone = await volumes.create({ name: 'c', project: 'p', from: { volume: image } });
    const [held, row] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const { get } = store.tables;
    store.tables.get = (ref) =>
      ref.table === 'volume-boot' ? row.promise.then(() => get(ref)) : get(ref);
    (await volumes.open(clone.id)).release();
    const { read } = store.blobs;
    let prefetches = 0;
    store.blobs.read = (id, offset, length) =>
      length >= lineBytes && ++prefetches > 0
        ? held.promise.then(() => read(id, offset, length))
        : read(id, offset, length);
    row.resolve();
    await clock.advance(0);
    const begun = prefetches;
    expect(begun).toBeGreaterThan(0);

    await volumes.delete(clone.id);
    held.resolve();
    await clock.advance(bootLearnMs + 1);

    expect(prefetches).toBe(begun);
    await anew();
    expect(await boot(booted, 1)).toBe(booted.length);
  });

  it('is not stored after its volume has been deleted', async () => {
    const { id } = await volumes.create({ name: 'own', project: 'p', sizeBytes });
    const { volume, release } = await volumes.open(id);
    for (const line of booted)
      volume.readNow(line * lineBytes, lineBytes, Buffer.alloc(lineBytes), 0);
    release();
    await volumes.delete(id);
    await clock.advance(bootLearnMs + 1);
    expect(
      await store.tables.get({ table: 'volume-boot', partition: id, sort: '' }),
    ).toBeUndefined();
  });

  it('is deleted with its volume, and is only a hint', async () => {
    await boot(booted);
    const row = { table: 'volume-boot', partition: image, sort: '' };
    const kept = await store.tables.get(row);
    expect(kept).toBeDefined();
    for (const meta of [
      'nonsense',
      '{"format":"pileus-volume-boot","version":1,"lines":"9999999 3"}',
    ]) {
      await store.tables.put(row, { meta: Buffer.from(meta), bytes: 0, body: Buffer.alloc(0) });
      await anew();
      await boot(booted, 1);
    }
    for (const { id } of (await volumes.list('p')).entries)
      if (id !== image) await volumes.delete(id);
    await volumes.delete(image);
    expect(await store.tables.get(row)).toBeUndefined();
  });
});
