import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createMetrics,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  systemDisk,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode, withMessage } from '#common/testing/failures';
import { smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { reclaim } from '../testing/reclaim.ts';
import type { ConnectionFilter } from './holder/router.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const mib = 1024 * 1024;

describe('the volume service', () => {
  let folder: string;
  let store: MemoryStore;
  let volumes: VolumesOfGateway;
  const clock = new VirtualClock();

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'pileus-volumes-'));
    store = new MemoryStore();
    volumes = await createVolumes({
      tables: store.tables,
      blobs: store.blobs,
      disk: systemDisk,
      folder: join(folder, 'log'),
      clock,
      random: seededRandom(11),
      settings: smallSettings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      metrics: createMetrics(),
      gateway: 'gateway-1',
    });
  });
  afterEach(async () => {
    await volumes.close();
    rmSync(folder, { recursive: true, force: true });
  });

  async function content(id: string, length: number): Promise<Buffer> {
    const { volume, release } = await volumes.open(id);
    const all = Buffer.alloc(length);
    await volume.read(0, length, all, 0);
    release();
    return all;
  }

  it('creates, finds, lists and deletes volumes without leftovers', async () => {
    const made = await volumes.create({ name: 'one', project: 'p', sizeBytes: mib });
    await volumes.create({ name: 'two', project: 'p', sizeBytes: 1000 });
    await volumes.create({ name: 'two', project: 'q', sizeBytes: mib });
    expect((await volumes.find('p', 'two'))?.sizeBytes).toBe(1024);
    expect((await volumes.find('p', made.id))?.name).toBe('one');
    expect(await volumes.find('q', made.id)).toBeUndefined();
    expect((await volumes.list('p')).entries.map((entry) => entry.name).sort()).toEqual([
      'one',
      'two',
    ]);
    const twin = await volumes.create({ name: 'two', project: 'p', sizeBytes: mib });
    await expect(volumes.find('p', 'two')).rejects.toThrow(
      withCode('volume-name-ambiguous', twin.id),
    );

    const { volume, release } = await volumes.open(made.id);
    for (let at = 0; at < 40; at++)
      await volume.write((at % 16) * 65_536, seededRandom(at).bytes(16_384), 0, 16_384);
    await expect(volumes.delete(made.id)).rejects.toThrow(withCode('volume-in-use'));
    release();
    expect(store.contents.size).toBeGreaterThan(0);
    await volumes.delete(made.id);
    expect(store.contents.size).toBe(0);
    await expect(volumes.get(made.id)).rejects.toThrow(withCode('volume-missing'));
  });

  it('snapshots, clones and reverts with a few small writes, whatever the data size', async () => {
    const { id } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 2 * mib });
    const { volume, release } = await volumes.open(id);
    for (let at = 0; at < 2 * mib; at += 65_536)
      await volume.write(at, Buffer.alloc(65_536, at / 65_536 + 1), 0, 65_536);
    release();
    // The first snapshot uploads the data that is still in memory.
    await volumes.snapshot(id, { id: 'first' });
    const writes: string[] = [];
    store.hook = async (operation) => {
      if (!/get|list|read|stat/.test(operation)) writes.push(operation);
    };
    const stored = () => [...store.contents.values()].reduce((sum, { length }) => sum + length, 0);
    const costOf = async (work: () => Promise<unknown>) => {
      const before = stored();
      writes.length = 0;
      await work();
      // The hook runs before and after each write.
      return { writes: writes.length / 2, bytes: stored() - before };
    };
    const from = { volume: id };
    for (const work of [
      () => volumes.snapshot(id, { id: 'second' }),
      () => volumes.create({ name: 'clone', project: 'p', from }),
      () => volumes.create({ name: 'of it', project: 'p', from: { ...from, snapshot: 'first' } }),
      () => volumes.revert(id, { snapshot: 'first' }),
    ]) {
      const cost = await costOf(work);
      expect(cost.writes, String(work)).toBeLessThanOrEqual(10);
      expect(cost.bytes, String(work)).toBeLessThan(65_536);
    }
  });

  it('recreates a volume under the ID of one that was written and deleted', async () => {
    const id = '11111111-2222-4333-8444-555555555555';
    for (let round = 0; round < 3; round++) {
      await volumes.create({ id, name: 'one', project: 'p', sizeBytes: mib });
      const { volume, release } = await volumes.open(id);
      await volume.write(0, seededRandom(round).bytes(4096), 0, 4096);
      await volume.flush();
      release();
      expect((await content(id, 4096)).equals(seededRandom(round).bytes(4096))).toBe(true);
      await volumes.delete(id);
      expect(store.contents.size).toBe(0);
    }
    // Not opened between the two either.
    await volumes.create({ id, name: 'one', project: 'p', sizeBytes: mib });
    await volumes.delete(id);
  });

  it('recreates a deleted volume that has clones, and later frees their shared data', async () => {
    const write = async (id: string, seed: number) => {
      const { volume, release } = await volumes.open(id);
      await volume.write(0, seededRandom(seed).bytes(4096), 0, 4096);
      await volume.flush();
      release();
    };
    const parent = await volumes.create({ name: 'parent', project: 'p', sizeBytes: mib });
    await write(parent.id, 1);
    const one = await volumes.create({ name: 'one', project: 'p', from: { volume: parent.id } });
    const clone = await volumes.create({ name: 'clone', project: 'p', from: { volume: one.id } });
    await volumes.delete(one.id);
    await volumes.create({ id: one.id, name: 'anew', project: 'p', sizeBytes: mib });
    await write(one.id, 2);
    expect((await content(clone.id, 4096)).equals(seededRandom(1).bytes(4096))).toBe(true);
    for (const { id } of [one, clone, parent]) await volumes.delete(id);
    await reclaim(store);
    expect([...store.rows.values()].map(({ ref }) => ref.table)).toEqual([]);
    expect(store.contents.size).toBe(0);
  });

  it('completes a deletion that was interrupted at any step', async () => {
    for (let cut = 1; cut < 60; cut += 4) {
      const made = await volumes.create({ name: `v${cut}`, project: 'p', sizeBytes: mib });
      const { volume, release } = await volumes.open(made.id);
      for (let at = 0; at < 60; at++)
        await volume.write((at % 16) * 65_536, seededRandom(at).bytes(16_384), 0, 16_384);
      release();
      let calls = 0;
      await clock.advance(smallSettings.idleCloseMs + 1000);
      store.hook = async () => {
        if (++calls === cut) throw new Error('cut');
      };
      await volumes.delete(made.id).catch((error: Error) => expect(error.message).toBe('cut'));
      store.hook = () => Promise.resolve();
      await volumes
        .delete(made.id)
        .catch((error: unknown) => expect(error).toEqual(withCode('volume-missing')));
      expect(store.contents.size, `cut at ${cut}`).toBe(0);
    }
  });

  it('imports a stream without storing its zeros', async () => {
    const image = Buffer.alloc(3 * mib + 700);
    seededRandom(1).bytes(300_000).copy(image, 100_000);
    seededRandom(2)
      .bytes(700)
      .copy(image, 3 * mib);
    const from = { stream: Readable.from([image]) };
    const head = await volumes.create({ name: 'r', project: 'p', sizeBytes: image.length, from });
    expect(head).toMatchObject({ state: 'ready', sizeBytes: 3 * mib + 1024 });
    expect((await content(head.id, 3 * mib + 512)).equals(image.subarray(0, 3 * mib + 512))).toBe(
      true,
    );
    const { volume, release } = await volumes.open(head.id);
    expect(volume.stats().liveBytes).toBeLessThan(310_000);
    release();
  });

  it('rejects an oversized or truncated image, and rolls back', async () => {
    const from = { stream: Readable.from([Buffer.alloc(mib, 7)]) };
    const small = { name: 'x', project: 'p', sizeBytes: 512, from };
    await expect(volumes.create(small)).rejects.toThrow(withCode('image-too-large'));
    const failing = (async function* () {
      yield Buffer.alloc(100_000, 1);
      throw new Error('the sender is gone');
    })();
    await expect(
      volumes.create({ name: 'x', project: 'p', sizeBytes: mib, from: { stream: failing } }),
    ).rejects.toThrow(withMessage('sender'));
    expect((await volumes.list('p')).entries).toEqual([]);
    expect(store.contents.size).toBe(0);
  });

  it('retrying a handover whose reply was lost disconnects the old client', async () => {
    const { id } = await volumes.create({ name: 'moved', project: 'p', sizeBytes: mib });
    await volumes.attach({ volume: id, id: 'm' });
    const { exportName } = await volumes.offerAttachment(id, 'm');
    const cut: ConnectionFilter[] = [];
    volumes.onDetach((_volume, ended) => cut.push(ended));
    let updates = 0;
    store.hook = async (operation) => {
      // The hook's second call follows the update.
      if (operation === 'update' && ++updates === 2)
        throw new Failure('unreachable', 'no-quorum', 'Nobody says whether it is written');
    };
    await expect(volumes.settleAttachment(id, 'm', 'next')).rejects.toThrow(withCode('no-quorum'));
    expect(cut).toEqual([]);
    await volumes.settleAttachment(id, 'm', 'next');
    const butNonce = (await volumes.attachments.authenticate(exportName))?.nonce;
    expect(butNonce).toBeDefined();
    expect(cut).toEqual([{ attachment: 'm', butNonce }]);
  });

  it('an export name with different letter case is rejected', async () => {
    const { id } = await volumes.create({ name: 'named', project: 'p', sizeBytes: mib });
    const { exportName } = await volumes.attach({ volume: id, id: 'm' });
    expect(await volumes.attachments.authenticate(exportName)).toBeDefined();
    const other = exportName.replace(/.$/, 'é');
    expect(await volumes.attachments.authenticate(other)).toBeUndefined();
  });
});
