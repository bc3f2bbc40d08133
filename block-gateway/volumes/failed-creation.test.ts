/** Failed or uncertain volume creations must not harm retries, or volumes that reuse the ID. */

import { describe, expect, it } from 'vitest';
import {
  createMetrics,
  Failure,
  MemoryDisk,
  messageOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import type { RowRef, Tables } from '#quorum';
import { findHead } from '../engine/head/head-row.ts';
import { listPins } from '../engine/points/pin-rows.ts';
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const blockBytes = 4096;
const sizeBytes = 2 ** 18;
const id = '6f1c2a52-7d0e-4a57-9a3b-0c5d1e2f3a4b';

const gateway = (store: MemoryStore, clock: VirtualClock, name = 'g', tables = store.tables) =>
  createVolumes({
    tables,
    blobs: store.blobs,
    disk: new MemoryDisk(),
    folder: '/log',
    clock,
    random: seededRandom(name.length),
    settings: smallSettings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    gateway: name,
    compress: compressSync,
  });

async function firstByte(volumes: VolumesOfGateway, offset: number): Promise<number | undefined> {
  const { volume, release } = await volumes.open(id);
  const block = Buffer.alloc(blockBytes);
  await volume.read(offset, blockBytes, block, 0);
  release();
  return block[0];
}

/** Fails the first `failures` head writes with `no-quorum` after they took effect. */
function doubtful(tables: Tables, failures: number): Tables {
  let left = failures;
  const doubt = async <T>({ table, partition }: RowRef, work: Promise<T>): Promise<T> => {
    const done = await work;
    if (table !== 'volume' || partition !== id || left-- <= 0) return done;
    throw new Failure('unreachable', 'no-quorum', 'Too few devices answered in time');
  };
  return {
    ...tables,
    put: (ref, value, options) => doubt(ref, tables.put(ref, value, options)),
    update: (ref, change, want) => doubt(ref, tables.update(ref, change, want)),
  };
}

it('deletes a volume at the next attempt if its index row could not be removed', async () => {
  const store = new MemoryStore();
  let isDown = false;
  const tables: Tables = {
    ...store.tables,
    update: async (ref, change) => {
      if (isDown && ref.table === 'volume-index')
        throw new Failure('unreachable', 'no-quorum', 'Too few devices answered in time');
      return await store.tables.update(ref, change);
    },
  };
  const volumes = await gateway(store, new VirtualClock(), 'g', tables);
  await volumes.create({ id, name: 'ledger', project: 'p', sizeBytes });
  isDown = true;
  await expect(volumes.delete(id)).rejects.toThrow(withCode('no-quorum'));
  isDown = false;
  await volumes.delete(id);
  expect((await volumes.list('p')).entries).toEqual([]);
  await volumes.close();
});

it('keeps a new volume listed when a late deletion of the old one dies after its write', async () => {
  const store = new MemoryStore();
  const clock = new VirtualClock();
  const other = await gateway(store, clock, 'other');
  await other.create({ id, name: 'old', project: 'p', sizeBytes });
  const dead = new Failure('unreachable', 'no-quorum', 'The process is dead');
  const late = async <T>({ table }: RowRef, write: () => Promise<T>): Promise<T> => {
    if (table !== 'volume-index') return await write();
    await other.delete(id);
    await other.create({ id, name: 'new', project: 'p', sizeBytes });
    await write();
    throw dead;
  };
  const volumes = await gateway(store, clock, 'g', {
    ...store.tables,
    delete: (ref) => late(ref, () => store.tables.delete(ref)),
    update: (ref, change) => late(ref, () => store.tables.update(ref, change)),
  });
  await expect(volumes.delete(id)).rejects.toBe(dead);
  expect((await other.list('p')).entries).toMatchObject([{ id, name: 'new' }]);
  await Promise.all([volumes.close(), other.close()]);
});

it('deletes a volume that another attempt begins to delete meanwhile', async () => {
  const store = new MemoryStore();
  let other: Promise<void> | undefined;
  let isArmed = false;
  const tables: Tables = {
    ...store.tables,
    get: async (ref, want) => {
      const row = await store.tables.get(ref, want);
      if (!isArmed || ref.table !== 'volume') return row;
      isArmed = false;
      other = volumes.delete(id);
      while ((await findHead(store.tables, id))?.state !== 'deleting') await Promise.resolve();
      return row;
    },
  };
  const volumes = await gateway(store, new VirtualClock(), 'g', tables);
  await volumes.create({ id, name: 'ledger', project: 'p', sizeBytes });
  (await volumes.open(id)).release();
  isArmed = true;
  await volumes.delete(id);
  await other;
  expect((await volumes.list('p')).entries).toEqual([]);
  await volumes.close();
});

describe('a clone whose head write took effect but reported a failure', () => {
  it.each([1, 2, 3])('keeps its shared data (%i failures)', async (failures) => {
    const store = new MemoryStore();
    const clock = new VirtualClock();
    const volumes = await gateway(store, clock, 'g', doubtful(store.tables, failures));
    const source = await volumes.create({ name: 'source', project: 'p', sizeBytes });
    const { volume, release } = await volumes.open(source.id);
    await volume.write(0, Buffer.alloc(blockBytes, 0x77), 0, blockBytes);
    await volume.settle();
    release();
    const make = () =>
      volumes.create({ id, name: 'clone', project: 'p', from: { volume: source.id } });
    await expect(make()).rejects.toThrow(withCode('no-quorum'));
    // The caller retries until it gets a reply.
    let made: string | undefined;
    for (let tries = 0; made !== 'ready' && tries < failures; tries++)
      made = await make().then(({ state }) => state, messageOf);
    expect(made).toBe('ready');
    expect(await listPins(store.tables, source.id)).toHaveLength(1);

    await volumes.delete(source.id, { force: true });
    await clock.advance(60_000);
    await volumes.close();
    const later = await gateway(store, clock, 'later');
    expect(await firstByte(later, 0)).toBe(0x77);
    await later.delete(id);
    expect(store.contents.size).toBe(0);
    await later.close();
  });
});

describe('a volume that another controller has created under the same ID', () => {
  async function* halves(between: Promise<void>) {
    yield Buffer.alloc(blockBytes, 0x11);
    await between;
    yield Buffer.alloc(blockBytes, 0x11);
  }

  it('survives when the stalled first attempt rolls back', async () => {
    const store = new MemoryStore();
    const clock = new VirtualClock();
    const one = await gateway(store, clock, 'one');
    const two = await gateway(store, clock, 'second');
    const { promise: stalled, resolve: goOn } = Promise.withResolvers<void>();
    const request = { id, name: 'v', project: 'p', sizeBytes };
    const first = one.create({ ...request, from: { stream: halves(stalled) } }).catch(messageOf);
    await clock.advance(100);
    await two.create({ ...request, from: { stream: halves(Promise.resolve()) } });
    const { volume, release } = await two.open(id);
    await volume.write(2 * blockBytes, Buffer.alloc(blockBytes, 0x99), 0, blockBytes);
    await volume.settle();
    release();
    await clock.advance(60_000);
    goOn();
    for (let at = 0; at < 50; at++) await clock.advance(1000);
    expect(await first).toContain('Another gateway has taken over');
    expect(await firstByte(two, 2 * blockBytes)).toBe(0x99);
    expect((await two.list('p')).entries.map((entry) => entry.id)).toEqual([id]);
    await one.close();
    await two.close();
  });

  it('is neither opened nor filled by a first attempt that stalled before its open', async () => {
    const store = new MemoryStore();
    const clock = new VirtualClock();
    const { promise: stalled, resolve: goOn } = Promise.withResolvers<void>();
    let changes = 0;
    const slow: Tables = {
      ...store.tables,
      update: async (ref, change, want) => {
        if (ref.table === 'volume' && ++changes === 2) await stalled;
        return await store.tables.update(ref, change, want);
      },
    };
    const one = await gateway(store, clock, 'one', slow);
    const two = await gateway(store, clock, 'second');
    const create = (volumes: VolumesOfGateway) =>
      volumes.create({
        id,
        name: 'v',
        project: 'p',
        sizeBytes,
        from: { stream: halves(Promise.resolve()) },
      });
    const first = create(one).catch(messageOf);
    while (changes < 2) await clock.advance(10);
    await create(two);
    const { volume, release } = await two.open(id);
    await volume.write(0, Buffer.alloc(blockBytes, 0x99), 0, blockBytes);
    goOn();
    expect(await first).toContain('Volume not found');
    // A gateway notices a takeover within its lease.
    for (let at = 0; at < 50; at++) await clock.advance(1000);
    await volume.write(blockBytes, Buffer.alloc(blockBytes, 0x99), 0, blockBytes);
    await volume.settle();
    release();
    expect([await firstByte(two, 0), await firstByte(two, blockBytes)]).toEqual([0x99, 0x99]);
    await one.close();
    await two.close();
  });

  it('survives when both attempts began in the same millisecond at one gateway', async () => {
    const volumes = await gateway(new MemoryStore(), new VirtualClock());
    const create = () =>
      volumes.create({
        id,
        name: 'v',
        project: 'p',
        sizeBytes,
        from: { stream: halves(Promise.resolve()) },
      });
    const outcomes = await Promise.allSettled([create(), create()]);
    expect(outcomes.some(({ status }) => status === 'fulfilled')).toBe(true);
    expect(await firstByte(volumes, 0)).toBe(0x11);
    await volumes.close();
  });
});
