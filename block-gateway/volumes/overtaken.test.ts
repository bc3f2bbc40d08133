/** A request stalls at any row call while its retry succeeds. It must undo nothing afterwards. */
// @slow
import { expect, it } from 'vitest';
import {
  createMetrics,
  isFailure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { casesOf } from '#common/testing/cases';
import { advanceUntilSettled, compressSync, smallSettings } from '../testing/engine-fixture.ts';
import { MemoryStore } from '../testing/memory-store.ts';
import { createVolumes, type VolumesOfGateway } from './volumes.ts';

const [a, b] = ['00000000-0000-4000-8000-00000000000a', '00000000-0000-4000-8000-00000000000b'];
const [c, d] = ['00000000-0000-4000-8000-00000000000c', '00000000-0000-4000-8000-00000000000d'];
const sectorBytes = 512;
/** The step after one call nearly equals the step before the next, so skip every second. */
const stride = casesOf({ usual: 2, all: 1 });

type Request = (volumes: VolumesOfGateway) => Promise<unknown>;

class Scene {
  private readonly store = new MemoryStore();
  private readonly clock = new VirtualClock();
  private gateways = 0;

  /** Runs `work` at a new gateway, which is closed afterwards. */
  async at<T>(work: (volumes: VolumesOfGateway) => Promise<T>, store = this.store): Promise<T> {
    const volumes = await createVolumes({
      tables: store.tables,
      blobs: store.blobs,
      gateway: `gateway-${++this.gateways}`,
      disk: new MemoryDisk(),
      folder: '/log',
      settings: smallSettings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      clock: this.clock,
      random: seededRandom(this.gateways),
      metrics: createMetrics(),
      compress: compressSync,
    });
    try {
      return await work(volumes);
    } finally {
      await volumes.close();
    }
  }

  async create(): Promise<void> {
    for (const id of [a, b]) {
      await this.at((volumes) =>
        volumes.create({ id, name: id, project: 'p', sizeBytes: 2 ** 16 }),
      );
      await this.write(id, 1);
    }
  }

  write(id: string, byte: number): Promise<void> {
    return this.at(async (volumes) => {
      const { volume } = await volumes.open(id);
      await volume.write(0, Buffer.alloc(sectorBytes, byte), 0, sectorBytes);
    });
  }

  read(id: string, snapshot?: string): Promise<number> {
    return this.at(async (volumes) => {
      const point = await volumes.openReadOnly(
        id,
        snapshot === undefined ? undefined : { snapshot },
      );
      const sector = Buffer.alloc(sectorBytes);
      await point.volume.read(0, sectorBytes, sector, 0);
      await point.release();
      return sector.readUInt8(0);
    });
  }

  /** Stalls the request at `step`, and returns how to resume it. Undefined if it ends earlier. */
  async stall(request: Request, step: number): Promise<(() => Promise<void>) | undefined> {
    const reached = Promise.withResolvers<true>();
    const woken = Promise.withResolvers<void>();
    const view = new MemoryStore();
    const { rows, contents, fences } = this.store;
    Object.assign(view, { rows, contents, fences });
    const ended = this.at(async (volumes) => {
      let steps = 0;
      view.hook = async () => {
        if (++steps !== step) return;
        reached.resolve(true);
        await woken.promise;
      };
      await request(volumes).catch((error: unknown) => {
        // The stalled request's own result is irrelevant.
        if (!isFailure(error) || error.kind === 'bug') throw error;
      });
      view.hook = () => Promise.resolve();
    }, view);
    if ((await Promise.race([reached.promise, ended])) !== true) return undefined;
    // Lets the request's concurrent calls proceed as far as they can.
    await this.clock.advance(1);
    return () => {
      woken.resolve();
      return ended;
    };
  }

  /** Takes the volume from the stalled gateway by force. */
  async takeAway(): Promise<void> {
    for (const id of [a, b])
      await advanceUntilSettled(
        this.clock,
        this.at((volumes) => volumes.detach(id, 'none', { force: true })),
      );
  }
}

it.each([0, 1, 15])(
  'a stalled revert keeps the writes made after its retry and %i more reverts',
  async (more) => {
    const revert: Request = (volumes) => volumes.revert(a, { snapshot: 's' }, 'operation-1');
    let step = 1;
    for (; ; step++) {
      const scene = new Scene();
      await scene.create();
      await scene.at((volumes) => volumes.snapshot(a, { id: 's' }));
      await scene.write(a, 2);
      const wake = await scene.stall(revert, step);
      if (wake === undefined) break;
      await scene.at(revert);
      expect(await scene.read(a), `step ${step}`).toBe(1);
      for (let other = 0; other < more; other++)
        await scene.at((volumes) => volumes.revert(a, { snapshot: 's' }));
      await scene.write(a, 3);
      await wake();
      expect(await scene.read(a), `step ${step}`).toBe(3);
    }
    expect(step).toBeGreaterThan(10);
  },
);

it('a stalled revert does not undo a later revert', async () => {
  const scene = new Scene();
  await scene.create();
  await scene.at((volumes) => volumes.snapshot(a, { id: 's' }));
  await scene.write(a, 2);
  await scene.at((volumes) => volumes.snapshot(a, { id: 't' }));
  // Stalls after it has read the content row and the head.
  const wake = await scene.stall((volumes) => volumes.revert(a, { snapshot: 's' }), 5);
  await scene.at((volumes) => volumes.revert(a, { snapshot: 't' }));
  expect(wake).toBeDefined();
  await wake?.();
  expect(await scene.read(a)).toBe(2);
});

/** A reimage as the volume API performs it: `a` gets the content of `b`. */
const replacementOf =
  (id: string, keep: 'new' | 'old'): Request =>
  async (volumes) => {
    const replace = { id, snapshots: [] };
    await volumes.create({ id: a, name: a, project: 'p', from: { volume: b }, replace });
    await volumes.settleReplacement(a, id, keep);
  };

it.each([
  { keep: 'new', after: 'its repeat' },
  { keep: 'old', after: 'its repeat' },
  { keep: 'new', after: 'its undo' },
  { keep: 'new', after: 'another replacement' },
] as const)(
  'a replacement that keeps the $keep content loses nothing that was written after $after',
  async ({ keep, after }) => {
    const replace = replacementOf(c, keep);
    let step = 1;
    for (; ; step += stride) {
      const scene = new Scene();
      await scene.create();
      const wake = await scene.stall(replace, step);
      if (wake === undefined) break;
      await scene.takeAway();
      if (after === 'its undo' || keep === 'old')
        await scene.at((volumes) => volumes.settleReplacement(a, c, 'old'));
      else await scene.at(replace);
      if (after === 'another replacement') await scene.at(replacementOf(d, 'new'));
      await scene.write(a, 2);
      await scene.at((volumes) => volumes.snapshot(a, { id: 's' }));
      await wake();
      expect([await scene.read(a), await scene.read(a, 's')], `step ${step}`).toEqual([2, 2]);
      const { entries } = await scene.at((volumes) => volumes.list('p'));
      expect(
        entries.map(({ id }) => id),
        `step ${step}`,
      ).toEqual([a, b]);
    }
    expect(step).toBeGreaterThan(10);
  },
);

it.each(['nothing', 'one of them'])(
  'a retried group snapshot survives its stalled first try, when an earlier try had left %s',
  async (left) => {
    const request = new Map([a, b].map((id) => [id, 's']));
    const together: Request = (volumes) => volumes.snapshotTogether(request);
    let step = 1;
    for (; ; step++) {
      const scene = new Scene();
      await scene.create();
      if (left !== 'nothing') await scene.at((volumes) => volumes.snapshot(b, { id: 's' }));
      const wake = await scene.stall(together, step);
      if (wake === undefined) break;
      await scene.takeAway();
      await scene.at(together);
      for (const id of [a, b]) await scene.write(id, 2);
      await wake();
      await scene.takeAway();
      expect([await scene.read(a, 's'), await scene.read(b, 's')], `step ${step}`).toEqual([1, 1]);
    }
    expect(step).toBeGreaterThan(10);
  },
);
