/** Garbage collection reads data once per pass, resumes, and survives damaged scratch files. */
// @slow
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  type Disk,
  defaultsOf,
  MemoryDisk,
  noObservers,
  readWhole,
  silentLogger,
  systemDisk,
  VirtualClock,
} from '#common';
import type { MovingRows, RowSweep } from '#quorum';
import { referenceFenceScope } from '#wire';
import { type ReplicatorSettings, replicatorSettings } from '../../settings.ts';
import { Reclaim } from '../jobs/reclaim.ts';
import { Layout } from '../layout.ts';
import { RepairCounters } from '../repair-counters.ts';
import { ReplicatorFixture } from '../testing/world.ts';

const { signal } = new AbortController();
const nothing = Buffer.alloc(0);
const hourMs = 3_600_000;
const quick = {
  orphanGraceMs: 0,
  orphanKeepMs: 0,
  tombstoneAgeMs: 0,
  tombstoneSettleMs: 0,
  reclaimRestRatio: 0,
};
const idOf = (n: number) =>
  (Math.imul(n, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0').repeat(4);

class Scene {
  readonly world = new ReplicatorFixture();
  readonly clock = new VirtualClock();
  readonly tally = new RepairCounters();
  disk = new MemoryDisk();
  folder: { disk: Disk; path: string } | undefined;
  orphanRows: RowSweep | undefined;
  movingRows: MovingRows | undefined;
  rowsRead = 0;
  onRow = () => {};

  /** Simulates a process restart. */
  start(settings: Partial<ReplicatorSettings> = {}): Reclaim {
    const { world, clock, tally, orphanRows } = this;
    const { ring, devices } = world;
    const t = () => {
      this.rowsRead += 1;
      this.onRow();
    };
    return new Reclaim({
      layout: new Layout({ ring, devices, clock, timeoutMs: 1000 * hourMs }),
      settings: {
        ...defaultsOf(replicatorSettings),
        ...quick,
        reclaimCandidatesMax: 20,
        ...settings,
      },
      scratch: this.folder ?? { disk: this.disk, path: '/garbage' },
      referrers: { t },
      movingRows: this.movingRows,
      stillNeeded: async () => false,
      log: silentLogger,
      observers: noObservers,
      ...{ clock, tally, orphanRows },
    });
  }

  /** Blobs 0 to `live` have a row each, and the next `orphans` have none. */
  async fill(live: number, orphans: number, partitions = 16): Promise<this> {
    for (let n = 0; n < live + orphans; n++) {
      const key = this.world.blobKey(idOf(n));
      for (const device of this.world.primariesOf(key.hash))
        await this.world.memory(device).putBlob(key, [Buffer.alloc(1)], {});
      if (n < live) await this.write(`p${n % partitions}`, `s${n}`, idOf(n));
    }
    return this;
  }

  /** Without `meta`, a tombstone. `places` index the primaries; 3 is the handoff. */
  async write(partition: string, sort: string, meta?: string, places = [0, 1, 2]): Promise<void> {
    const key = {
      table: 't',
      partition,
      sort,
      hash: this.world.hasher.ofPartition('t', partition),
    };
    const [first = 0] = this.world.primariesOf(key.hash);
    const version = { timeUs: this.clock.nowUs(), coordinator: 1 };
    const row = { key, version, deleted: meta === undefined, meta: Buffer.from(meta ?? '') };
    for (const place of places)
      await this.world.memory((first + place) % 4).acceptRow({ ...row, bytes: 0, body: nothing });
  }

  async blobs(): Promise<number> {
    const lists = this.world.memories.map((memory) => memory.listBlobs({ limit: 10_000 }));
    return new Set((await Promise.all(lists)).flat().map(({ id }) => id)).size;
  }

  async files(): Promise<string[]> {
    return (await this.disk.list('/garbage')).map(({ name }) => `/garbage/${name}`);
  }

  /** Runs `count` steps of a pass that is due. */
  async steps(reclaim: Reclaim, count: number): Promise<void> {
    await this.clock.advance(hourMs);
    for (let step = 0; step < count; step++) await reclaim.step(signal);
  }
}

async function passes(reclaim: Reclaim, count: number): Promise<void> {
  for (let pass = 0; pass < count; pass++) await reclaim.pass(signal);
}

test('each pass reads each row once, and tracks more orphans than fit in memory', async () => {
  const scene = await new Scene().fill(300, 200, 150);
  const reclaim = scene.start({ reclaimCandidatesMax: 2 });
  await passes(reclaim, 1);
  expect([scene.rowsRead, reclaim.progress().suspects]).toEqual([300, 200]);
  await passes(reclaim, 2);
  expect([scene.rowsRead, await scene.blobs()]).toEqual([900, 300]);
  expect(await scene.files()).toEqual(['/garbage/state']);
});

test('a copy on a handoff is deleted too', async () => {
  const scene = await new Scene().fill(1, 1);
  for (const memory of scene.world.memories)
    await memory.putBlob(scene.world.blobKey(idOf(1)), [Buffer.alloc(1)], {});
  await passes(scene.start(), 3);
  expect([await scene.blobs(), scene.tally.freedBytes]).toEqual([1, 4]);
});

test('a power loss after every step repeats no row, also within a partition key', async () => {
  const scene = await new Scene().fill(600, 50, 2);
  let starts = 0;
  for (; scene.tally.freedBlobs < 50 && starts < 100; starts++) {
    await scene.steps(scene.start(), 1);
    scene.disk = scene.disk.crash(scene.world.random);
  }
  expect(starts).toBeGreaterThan(15);
  expect([scene.rowsRead, await scene.blobs()]).toEqual([1800, 600]);
});

test('a pass resumes at its position when a device returns', async () => {
  const scene = await new Scene().fill(400, 10);
  const reclaim = scene.start();
  scene.onRow = () => void (scene.rowsRead === 300 && scene.world.away.add(1));
  await passes(reclaim, 1);
  expect(reclaim.progress()).toMatchObject({ passes: 0, blocked: expect.any(String) });
  scene.world.away.clear();
  await scene.steps(reclaim, 20);
  expect(reclaim.progress()).toMatchObject({ passes: 1, suspects: 10, blocked: undefined });
  expect(scene.rowsRead).toBeLessThanOrEqual(425);
});

test('the grace period counts running time across restarts, before and after a blob is condemned', async () => {
  const scene = await new Scene().fill(5, 1);
  const settings = { orphanGraceMs: 24 * hourMs };
  const left: number[] = [];
  for (let day = 0; day < 5; day++) {
    await scene.clock.advance(100 * hourMs);
    const reclaim = scene.start(settings);
    await reclaim.step(signal);
    await scene.clock.advance(12 * hourMs);
    await passes(reclaim, 1);
    left.push(await scene.blobs());
  }
  expect(left).toEqual([6, 6, 6, 6, 5]);
});

/** Runs a pass every day, and returns the days on which blobs were deleted. */
async function daysOfDeletion(scene: Scene, reclaim: Reclaim, days: number): Promise<number[]> {
  const found: number[] = [];
  for (let day = 0; day < days; day++) {
    const before = scene.tally.freedBlobs;
    await passes(reclaim, 1);
    if (scene.tally.freedBlobs > before) found.push(day);
    await scene.clock.advance(24 * hourMs);
  }
  return found;
}

const { orphanGraceMs, orphanKeepMs } = defaultsOf(replicatorSettings);

test('with the defaults, an orphan is condemned after a day and deleted 14 days later', async () => {
  const scene = await new Scene().fill(5, 1);
  const reclaim = scene.start({ orphanGraceMs, orphanKeepMs });
  expect(await daysOfDeletion(scene, reclaim, 17)).toEqual([15]);
});

test('a condemned blob is kept only for the grace period while a device is short of space', async () => {
  const scene = await new Scene().fill(5, 1);
  scene.world.memory(2).setState('full');
  const reclaim = scene.start({ orphanGraceMs, orphanKeepMs });
  expect(await daysOfDeletion(scene, reclaim, 4)).toEqual([2]);
});

test('a condemned blob that a row needs after all is restored', async () => {
  const scene = await new Scene().fill(5, 2);
  const reclaim = scene.start({ orphanGraceMs, orphanKeepMs });
  await daysOfDeletion(scene, reclaim, 14);
  expect(reclaim.progress()).toMatchObject({ suspects: 2, condemned: 2 });
  await scene.write('late', 's', idOf(5));
  await daysOfDeletion(scene, reclaim, 20);
  expect(scene.tally).toMatchObject({ restoredBlobs: 1, freedBlobs: 1 });
  const [primary = 0] = scene.world.primariesOf(scene.world.blobKey(idOf(5)).hash);
  expect(await scene.world.memory(primary).statBlob(scene.world.blobKey(idOf(5)))).toBeDefined();
});

test('nothing is condemned while a device cannot store the reference fence', async () => {
  const scene = await new Scene().fill(5, 1);
  scene.world.memory(2).setState('read-only');
  await scene.clock.advance(1);
  const reclaim = scene.start();
  await passes(reclaim, 4);
  expect(reclaim.progress()).toMatchObject({ suspects: 1, condemned: 0 });
  expect(reclaim.lastError).toMatchObject({ code: 'device-read-only' });
});

test('a dry run raises no fence, and its verdicts delete nothing afterwards', async () => {
  const scene = await new Scene().fill(5, 1);
  const dryRun = scene.start({ reclaim: 'report' });
  await passes(dryRun, 3);
  const fenceUs = await scene.world.memory(0).raiseFence({ scope: referenceFenceScope, epoch: 0 });
  expect([dryRun.progress().due, fenceUs]).toEqual([1, 0]);
  const reclaim = scene.start();
  await passes(reclaim, 1);
  expect(await scene.blobs()).toBe(6);
  await passes(reclaim, 1);
  expect(await scene.blobs()).toBe(5);
});

test('moving rows are read only by a pass that can condemn, and resume after a power loss', async () => {
  const scene = await new Scene().fill(3, 61, 3);
  const read: string[] = [];
  scene.movingRows = {
    scopeOf: ({ partition }) => partition,
    async *read(scope, cursor) {
      for (let at = Number(cursor ?? 0); at < 20; at++) {
        read.push(`${scope} ${at}`);
        const meta = Buffer.from(idOf(3 + 20 * Number(scope.slice(1)) + at));
        yield { rows: [{ table: 't', partition: scope, sort: '', meta }], cursor: `${at + 1}` };
      }
    },
  };
  await passes(scene.start(), 1);
  expect(read).toEqual([]);
  for (let starts = 0; scene.tally.freedBlobs === 0 && starts < 100; starts++) {
    await scene.steps(scene.start({ reclaimCandidatesMax: 7 }), 1);
    scene.disk = scene.disk.crash(scene.world.random);
  }
  expect([read.length, new Set(read).size, await scene.blobs()]).toEqual([120, 60, 63]);
});

test.each(['flipped', 'emptied', 'removed'])(
  'a scratch file that is %s only delays collection',
  async (how) => {
    for (let victim = 0, count = 1; victim < count; victim++) {
      const scene = await new Scene().fill(40, 5, 2);
      const reclaim = scene.start();
      await passes(reclaim, 2);
      await scene.steps(reclaim, 3);
      const files = await scene.files();
      const path = files[victim] ?? '';
      count = files.length;
      expect(count).toBeGreaterThan(4);
      const content = await readWhole(scene.disk, path, 1 << 20);
      const file = await scene.disk.open(path, 'write');
      if (how === 'flipped') await file.write([Buffer.from([(content[20] ?? 0) ^ 1])], 20);
      else if (how === 'emptied') await file.truncate(0);
      else await scene.disk.remove(path);
      await passes(scene.start(), 4);
      expect(await scene.blobs(), path).toBe(40);
    }
  },
);

test('a full scratch disk is reported, its scratch files are removed, and no blob is deleted', async () => {
  const scene = await new Scene().fill(200, 5);
  scene.disk.faults.capacityBytes = 24_000;
  const reclaim = scene.start();
  await passes(reclaim, 4);
  expect(reclaim.lastError).toMatchObject({ code: expect.stringMatching(/-full$/) });
  expect([await scene.blobs(), await scene.files()]).toEqual([205, ['/garbage/state']]);
  scene.disk.faults.capacityBytes = 1 << 20;
  await passes(reclaim, 3);
  expect([await scene.blobs(), reclaim.lastError]).toEqual([200, undefined]);
});

test.each(['the folder', 'the devices'])(
  'confirmed orphans are checked again after %s was restored',
  async (what) => {
    const scene = await new Scene().fill(5, 1);
    const reclaim = scene.start();
    await passes(reclaim, 2);
    await scene.steps(reclaim, 2);
    expect(reclaim.progress().due).toBe(1);
    const other = what === 'the folder' ? scene : await new Scene().fill(5, 1);
    const copy = scene.disk.survivors();
    await other.write('late', 's', idOf(5));
    other.disk = new MemoryDisk();
    await passes(other.start(), 1);
    other.disk = copy;
    await passes(other.start(), 3);
    expect(await other.blobs()).toBe(6);
  },
);

test('all tombstones of a busy partition key are purged in one pass, in batches', async () => {
  const scene = new Scene();
  for (let n = 0; n < 1000; n++) await scene.write('busy', `näme, ${n}`);
  await scene.write('busy', 'in flight', 'x', [0]);
  await scene.write('busy', 'not on all', undefined, [0, 1]);
  await scene.write('busy', 'on a handoff', undefined, [0, 1, 2, 3]);
  await passes(scene.start(), 1);
  expect(scene.tally.forgottenRows).toBe(1000);
  expect(scene.world.calls.get('survey-forget')).toBeLessThan(30);
});

test('a queued tombstone settles across a restart, and is checked again', async () => {
  const scene = new Scene();
  await scene.write('p', 'handed off', 'old', [0, 1, 2]);
  await scene.clock.advance(1);
  for (const sort of ['purged', 'written again', 'handed off']) await scene.write('p', sort);
  const settings = { tombstoneSettleMs: hourMs };
  await passes(scene.start(settings), 2);
  await scene.write('p', 'handed off', 'old', [3]);
  await scene.clock.advance(2 * hourMs);
  await scene.write('p', 'written again', 'new');
  const reclaim = scene.start(settings);
  await passes(reclaim, 1);
  expect(scene.tally.forgottenRows).toBe(0);
  await scene.clock.advance(hourMs);
  await passes(reclaim, 1);
  expect(scene.tally.forgottenRows).toBe(1);
});

test('an owner created in a range that the pass has already read keeps its rows', async () => {
  const scene = await new Scene().fill(1, 0);
  const swept: string[] = [];
  let isOwnerSeen = false;
  scene.orphanRows = {
    see: (_, notes) => {
      for (let n = 0; n < 100; n++) notes.named(`owner ${n}`);
      if (isOwnerSeen) notes.found('owner 7');
    },
    sweep: async (key) => void swept.push(key),
  };
  await passes(scene.start(), 1);
  isOwnerSeen = true;
  await passes(scene.start(), 1);
  expect([swept.length, swept.includes('owner 7')]).toEqual([99, false]);
});

test.each([
  [1000 * hourMs, 100],
  [50_000, 45],
  [1000, 20],
])('with a target of %i ms, 10 s of work take about %i s', async (reclaimPassTargetMs, tookS) => {
  const scene = await new Scene().fill(100, 0, 100);
  const { clock } = scene;
  scene.onRow = () => {
    clock.after(100, () => {});
    clock.step();
  };
  const reclaim = scene.start({ reclaimRestRatio: 9, reclaimPassTargetMs });
  const passing = reclaim.pass(signal);
  await clock.advance(0);
  while (reclaim.progress().passes === 0 && clock.step()) await clock.advance(0);
  await passing;
  expect(Math.abs(clock.monotonicMs() / 1000 - tookS)).toBeLessThan(tookS / 5);
});

test('the golden scratch files of release 0.4 keep their suspects, but not their verdicts', async () => {
  const path = mkdtempSync(join(tmpdir(), 'pileus-scratch-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const scene = await new Scene().fill(40, 5, 2);
  await scene.write('p0', 'deleted');
  scene.folder = { disk: systemDisk, path };
  const golden = join(import.meta.dirname, 'golden/scratch-1');
  cpSync(golden, path, { recursive: true });
  const fence = { scope: 'garbage-collection', epoch: scene.clock.nowUs() + hourMs * 1000 };
  await scene.world.memory(0).raiseFence(fence);
  const reclaim = scene.start();
  await passes(reclaim, 1);
  expect([await scene.blobs(), reclaim.progress().condemned]).toEqual([45, 5]);
  await passes(reclaim, 1);
  expect([await scene.blobs(), scene.tally.forgottenRows]).toEqual([40, 1]);
});
