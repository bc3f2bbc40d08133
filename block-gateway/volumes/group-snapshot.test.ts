/** Group snapshots, while a client writes to the volumes in turn. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  createMetrics,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  systemDisk,
  unlimitedMemory,
} from '#common';
import { until } from '#common/testing/until';
import { changePin, decodePin } from '../engine/points/pin-rows.ts';
import { smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const sizeBytes = 64 * 1024;
const ids = ['00000000-0000-4000-8000-00000000000a', '00000000-0000-4000-8000-00000000000b'];
const [a = '', b = ''] = ids;

let folder: string;
let store: MemoryStore;
let volumes: VolumesOfGateway;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'pileus-together-'));
  store = new MemoryStore();
  volumes = await createVolumes({
    tables: store.tables,
    blobs: store.blobs,
    disk: systemDisk,
    folder,
    clock: systemClock,
    random: seededRandom(3),
    settings: smallSettings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    metrics: createMetrics(),
    gateway: 'gateway-1',
  });
  for (const id of ids) await volumes.create({ id, name: id, project: 'p', sizeBytes });
});
afterEach(async () => {
  await volumes.close();
  rmSync(folder, { recursive: true, force: true });
});

const named = (name: string) => new Map(ids.map((id) => [id, name]));

async function counterIn(volume: string, snapshot: string): Promise<number> {
  const point = await volumes.openReadOnly(volume, { snapshot });
  const sector = Buffer.alloc(512);
  await point.volume.read(0, 512, sector, 0);
  await point.release();
  return sector.readUInt32LE(0);
}

it('cuts all volumes between the same two writes', async () => {
  const [first, second] = [await volumes.open(a), await volumes.open(b)];
  let writing = true;
  const writer = (async () => {
    const sector = Buffer.alloc(512);
    for (let count = 1; writing; count++) {
      sector.writeUInt32LE(count, 0);
      for (const { volume } of [first, second]) {
        await volume.write(0, sector, 0, 512);
        // Like a real client, send the next request in a later event loop iteration.
        await new Promise((resolve) => setImmediate(resolve));
      }
    }
  })();
  for (let turn = 0; turn < 20; turn++) {
    // Delays one volume, so that the barrier has to hold back the other.
    const busy = volumes.snapshot(ids[turn % 2] ?? a, { id: `before${turn}` });
    await volumes.snapshotTogether(named(`s${turn}`));
    await busy;
  }
  writing = false;
  await writer;
  for (let turn = 0; turn < 20; turn++) {
    const ahead = (await counterIn(a, `s${turn}`)) - (await counterIn(b, `s${turn}`));
    expect([0, 1], `s${turn}`).toContain(ahead);
  }
  first.release();
  second.release();
});

it('creates all snapshots or none, and recreates all if only some exist', async () => {
  await expect(
    volumes.snapshotTogether(new Map([...named('s'), ['no-volume', 's']])),
  ).rejects.toMatchObject({ kind: 'missing' });
  expect(await volumes.listSnapshots(a)).toEqual([]);
  const left = await volumes.snapshot(a, { id: 's' });
  // The clock counts milliseconds, and this takes less than one.
  await until(() => expect(Date.now() * 1_000).toBeGreaterThan(left.createdUs));
  const made = await volumes.snapshotTogether(named('s'));
  expect(made.map(({ id }) => id)).toEqual(['s', 's']);
  expect(made[0]?.createdUs).toBeGreaterThan(left.createdUs);
  expect(await volumes.snapshotTogether(named('s'))).toEqual(made);
});

it('creates the snapshots after an attempt was interrupted during its rollback', async () => {
  await volumes.snapshot(a, { id: 's' });
  await changePin(store.tables, a, 's', (pin) => ({ ...pin, state: 'hidden' }));
  expect(await volumes.snapshotTogether(named('s'))).toHaveLength(2);
});

it('does not roll back snapshots that another attempt has returned', async () => {
  const answer = Promise.withResolvers<void>();
  let isHeld = false;
  const confirmed = () =>
    [...store.rows.values()].filter(
      ({ ref, row }) => ref.table === 'volume-pin' && decodePin(row.meta).isDraft !== true,
    );
  store.hook = async () => {
    // Holds back the reply to the write that confirms the second row.
    if (isHeld || confirmed().length < 2) return;
    isHeld = true;
    await answer.promise;
  };
  const first = volumes.snapshotTogether(named('s'));
  first.catch(() => undefined);
  const snapshots = async () =>
    (await Promise.all(ids.map((id) => volumes.listSnapshots(id)))).flat();
  await until(async () => expect((await snapshots()).length).toBe(2));
  const told = await volumes.snapshotTogether(named('s'));
  answer.reject(new Failure('unreachable', 'no-quorum', 'Nobody answers'));
  await expect(first).rejects.toMatchObject({ code: 'no-quorum' });
  expect(await snapshots()).toEqual(told);
});

it('does not deadlock when two groups share volumes', async () => {
  const turned = new Map([...named('t')].reverse());
  const made = await Promise.all([
    volumes.snapshotTogether(named('s')),
    volumes.snapshotTogether(turned),
  ]);
  expect(made.flat()).toHaveLength(4);
});
