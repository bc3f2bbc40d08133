/** The order of a pass: what it reads, and what it checks and saves before it goes on. */
import { describe, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import type { MovingRows, RowSweep } from '#quorum';
import { blobIdOf, CollectorFixture } from '../testing/collector.ts';
import { runPass } from './pass.ts';
import type { PassState } from './state.ts';

const { start } = CollectorFixture;
const [a, b] = [blobIdOf(1), blobIdOf(2)];
const waits = withCode('reclaim-waits');

/** Runs a pass, and returns the phase at each of its checkpoints. */
async function run(world: CollectorFixture, atCheckpoint?: (pass: PassState) => unknown) {
  const steps = runPass(world.parts);
  const phases: string[] = [];
  for (let step = await steps.next(); ; step = await steps.next()) {
    if (step.done) return { ...step.value, phases: phases.join(' ') };
    const { pass } = world.parts.scratch.state;
    phases.push(pass?.phase ?? '');
    if (pass !== undefined) await atCheckpoint?.(pass);
  }
}

const suspectsOf = ({ parts }: CollectorFixture) => parts.scratch.state.suspects?.lines ?? 0;
const changeRing = ({ parts, ring, devices }: CollectorFixture) =>
  parts.layout.follow(ring, devices);

/** Each partition key that starts with `p` is a scope. Its one page refers to these blobs. */
function movingRowsOf(ids: readonly string[], read: string[] = []): MovingRows {
  return {
    scopeOf: ({ partition }) => (partition.startsWith('p') ? partition : undefined),
    async *read(scope, cursor = '') {
      read.push(scope + cursor);
      const rows = ids.map((id) => ({
        table: 't',
        partition: scope,
        sort: id,
        meta: Buffer.from(id),
      }));
      yield { rows, cursor: 'end' };
    },
  };
}

const naming = (owners: readonly string[], swept: string[] = []): RowSweep => ({
  see: (_, notes) => {
    for (const owner of owners) notes.named(owner);
  },
  sweep: async (key) => void swept.push(key),
});

describe('a checkpoint', () => {
  test.each([
    [0, 'follow judge sweep'],
    [1000, 'list mark mark follow follow judge sweep sweep sweep'],
  ])('with rests of %i ms is saved in the phases: %s', async (restMs, phases) => {
    const world = await start({ reclaimEveryMs: 1000 });
    await world.store(a);
    await world.write('p', 's', '');
    world.change({ movingRows: movingRowsOf([]), orphanRows: naming(['gone']) });
    for (let pass = 0; pass < 2; pass++) await run(world);
    world.change({ rest: () => world.clock.advance(restMs) });
    const isSaved = async (pass: PassState) => expect((await world.saved()).pass).toEqual(pass);
    expect((await run(world, isSaved)).phases).toBe(phases);
  });

  test.each([
    ['a device began a refill', (world: CollectorFixture) => world.memory(3).beginRefill()],
    ['the ring changed', changeRing],
  ])('is not saved after %s', async (_, spoil) => {
    const world = await start();
    const memory = world.memory(3);
    const status = memory.status.bind(memory);
    vi.spyOn(memory, 'status').mockImplementation(() => {
      if (world.parts.scratch.state.pass?.phase === 'judge') spoil(world);
      return status();
    });
    await expect(run(world)).rejects.toThrow(waits);
    expect((await world.saved()).pass?.phase).toBe('list');
  });

  test('purges no tombstone if the ring changed while the pass paused', async () => {
    const world = await start();
    await world.write('p', 's');
    await expect(run(world, () => changeRing(world))).rejects.toThrow(waits);
    expect(world.parts.tally.forgottenRows).toBe(0);
  });
});

test('a pass does not begin without the address of a primary', async () => {
  const world = await start();
  world.parts.layout.follow(world.ring, new Map([...world.devices].slice(1)));
  await expect(run(world)).rejects.toThrow(waits);
});

test('a slow referrer is awaited, and spills its references when they fill the memory', async () => {
  const world = await start({ reclaimCandidatesMax: 4 });
  const { hash } = world.blobKey(b);
  await world.store(a);
  await world.write('p', 's', '');
  const runs: unknown[] = [];
  const t = async (_: unknown, found: (id: string) => void, drain?: () => Promise<void>) => {
    await new Promise(setImmediate);
    for (const ids of [[`${b} ${hash} size 1`], [a, a, a]]) {
      ids.forEach(found);
      await drain?.();
      runs.push(world.parts.scratch.state.pass?.blobRuns.length);
    }
  };
  world.change({ referrers: { t } });
  await run(world);
  expect([runs, suspectsOf(world)]).toEqual([[0, 1], 0]);
});

test.each([
  [undefined, ['p1', 'p2', 'p3']],
  [{ scope: 'p2' }, ['p3']],
  [{ scope: 'p20', cursor: '+' }, ['p3']],
  [{ scope: 'p2', cursor: '+' }, ['p2+', 'p3']],
])('a pass that can condemn follows the moving rows after %j', async (scopeAfter, expected) => {
  const world = await start({ reclaimCandidatesMax: 1 });
  for (const id of [a, b]) await world.store(id);
  for (const partition of ['p1', 'p2', 'p3', 'q']) await world.write(partition, 's', '');
  const read: string[] = [];
  world.change({ movingRows: movingRowsOf([a, b], read) });
  await run(world);
  await run(
    world,
    (pass) => pass.phase === 'follow' && !read[0] && Object.assign(pass, { scopeAfter }),
  );
  expect([read, suspectsOf(world)]).toEqual([expected, 0]);
});

test('a sweep covers all owners, and counts only the blobs that it found', async () => {
  const world = await start();
  const key = await world.store(a);
  await world.write('p', 's', '');
  // These fill two blocks of a scratch file.
  const owners = Array.from({ length: 40 }, (_, at) => `${at}`.padEnd(1000, 'x'));
  const swept: string[] = [];
  const stillNeeded = async () => {
    for (const memory of world.memories) await memory.deleteBlob(key);
    return false;
  };
  for (let pass = 0; pass < 3; pass++) {
    world.change({ stillNeeded, orphanRows: pass === 0 ? undefined : naming(owners, swept) });
    await run(world);
  }
  expect([swept.length, suspectsOf(world), world.parts.tally.freedBlobs]).toEqual([40, 0, 0]);
});

test.each([
  [1000, undefined],
  [1001, 'reclaim-share'],
])('the deletion of all of %i blobs is refused with %s', async (count, code) => {
  const counts = { dueCount: count, judgedCount: count };
  const outcome = await run(await start(), (pass) => Object.assign(pass, counts));
  expect(outcome.refusal?.code).toBe(code);
});

describe('queued tombstones', () => {
  async function withQueue() {
    const world = await start({ tombstoneSettleMs: 10 });
    await world.write('p', 'first');
    await run(world);
    await world.write('p', 'second');
    const queue = () => world.parts.scratch.state.tombstones.map(({ count }) => count);
    return { world, queue };
  }

  test('are not queued again, and make room for others when they have settled', async () => {
    const { world, queue } = await withQueue();
    await run(world);
    expect(queue()).toEqual([1]);
    await world.clock.advance(10);
    await run(world);
    expect([queue(), world.parts.tally.forgottenRows]).toEqual([[1], 1]);
  });

  test('are neither purged nor added by a dry run, which names the blobs that are due', async () => {
    const { world, queue } = await withQueue();
    await world.store(a);
    await world.clock.advance(10);
    world.change({ settings: { ...world.parts.settings, reclaim: 'report' } });
    await run(world);
    expect(world.parts.tally.forgottenRows).toBe(0);
    world.parts.scratch.state.tombstones = [];
    for (let pass = 0; pass < 2; pass++) await run(world);
    expect([queue(), world.logged]).toEqual([[], ['unreferenced blobs']]);
  });
});

test('the collector may rest only after a fenced pass over devices with change marks', async () => {
  const world = await start();
  await world.store(a);
  expect((await run(world)).rest).toBeUndefined();
  for (const memory of world.memories)
    vi.spyOn(memory, 'status').mockResolvedValue({ ...(await memory.status()), changeMark: 1 });
  expect((await run(world)).rest).toBeDefined();
  const busy = new Failure('busy', 'device-read-only', 'Read-only');
  vi.spyOn(world.memory(3), 'raiseFence').mockRejectedValue(busy);
  expect(await run(world)).toMatchObject({ refusal: busy, rest: undefined });
});
