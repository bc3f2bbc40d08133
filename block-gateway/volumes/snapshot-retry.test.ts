/** Snapshots that are retried, or that race with an open of the volume. */
import { describe, expect, test } from 'vitest';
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
import { compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import type { OpenVolume } from './service.ts';
import { createVolumes } from './volumes.ts';

async function start() {
  const store = new MemoryStore();
  const { tables, blobs } = store;
  const volumes = await createVolumes({
    tables,
    blobs,
    gateway: 'one',
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    compress: compressSync,
    disk: new MemoryDisk(),
    folder: '/log',
    settings: smallSettings,
    clock: new VirtualClock(),
    random: seededRandom(1),
    metrics: createMetrics(),
  });
  const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 1024 * 1024 });
  return { store, volumes, id, snapshot: () => volumes.snapshot(id, { id: 's' }) };
}

const notNow = () => new Failure('unreachable', 'no-quorum', 'Not now');

/** The steps before and after each conditional write: four writes if open, three if closed. */
const stepsOf = (writes: number) => Array.from({ length: 2 * writes }, (_, step) => step + 1);

test.each(stepsOf(4))(
  'a snapshot whose first try fails at step %i exists after the retry',
  async (step) => {
    const { store, volumes, id, snapshot } = await start();
    const { release } = await volumes.open(id);
    let steps = 0;
    store.hook = async (operation) => {
      if (operation === 'update' && ++steps === step) throw notNow();
    };
    await expect(snapshot()).rejects.toMatchObject({ code: 'no-quorum' });
    const made = await snapshot();
    expect(await volumes.listSnapshots(id)).toEqual([made]);
    release();
  },
);

describe.each(stepsOf(3))('a snapshot succeeds when the volume is opened at step %i', (step) => {
  test.each(['at once', 'when it is asked for again'])('%s', async (when) => {
    const { store, volumes, id, snapshot } = await start();
    let opened: OpenVolume | undefined;
    let steps = 0;
    store.hook = async (operation) => {
      if (operation !== 'update' || ++steps !== step) return;
      opened = await volumes.open(id);
      if (when !== 'at once') throw notNow();
    };
    if (when !== 'at once') await expect(snapshot()).rejects.toMatchObject({ code: 'no-quorum' });
    const made = await snapshot();
    expect(await volumes.listSnapshots(id)).toEqual([made]);
    expect(await snapshot()).toEqual(made);
    expect(opened).toBeDefined();
    opened?.release();
  });
});
