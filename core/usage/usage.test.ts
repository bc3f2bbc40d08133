/** Usage spans. */
// @also postgresql
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '#common';
import type { State } from '#core/state';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import {
  beginUsage,
  countUsage,
  endUsage,
  listUsage,
  setUsage,
  type UsageFacts,
  usageMigrations,
  usageSince,
} from './index.ts';

const everything = { fromUs: 0, toUs: Number.MAX_SAFE_INTEGER, limit: 10_000 };

describe.each(engines)('usage on %s', (engine) => {
  let database: TestDatabase;
  let state: State;
  beforeEach(async () => {
    database = new TestDatabase(engine);
    state = await database.open([usageMigrations]);
  });
  afterEach(() => database.remove());

  const set = (id: string, facts: UsageFacts, atUs: number, projectId = 'p') =>
    state.transaction((tx) => setUsage(tx, { kind: 'volume', id, projectId }, facts, atUs));
  const end = (id: string, atUs: number) =>
    state.transaction((tx) => endUsage(tx, { kind: 'volume', id }, atUs));
  const periods = async () =>
    (await listUsage(state.db, everything)).map(({ facts, fromUs, toUs }) => [
      facts.size_gib,
      fromUs,
      toUs,
    ]);

  it('has one span for each period without a change', async () => {
    await set('v', { size_gib: 1, type: 'fast' }, 10);
    await set('v', { type: 'fast', size_gib: 1 }, 20);
    await set('v', { size_gib: 2, type: 'fast' }, 30);
    await end('v', 40);
    await end('v', 50);
    await set('v', { size_gib: 3 }, 60);
    expect(await periods()).toEqual([
      [1, 10, 30],
      [2, 30, 40],
      [3, 60, undefined],
    ]);
  });

  it('has no overlapping spans when the clock is set back', async () => {
    await set('v', { size_gib: 1 }, 100);
    await set('v', { size_gib: 2 }, 50);
    await end('v', 200);
    await set('v', { size_gib: 3 }, 150);
    await end('v', 120);
    await set('v', { size_gib: 4 }, 300);
    expect(await periods()).toEqual([
      [2, 100, 200],
      [4, 300, undefined],
    ]);
  });

  it('is read by project, kind and time, in pages', async () => {
    for (const id of ['a', 'b', 'c']) await set(id, { size_gib: 1 }, 10, id === 'c' ? 'q' : 'p');
    await end('a', 20);
    const ids = async (query: object) =>
      (await listUsage(state.db, { ...everything, ...query })).map(({ resourceId }) => resourceId);
    expect(await ids({ projectId: 'p' })).toEqual(['a', 'b']);
    expect(await ids({ kind: 'server' })).toEqual([]);
    expect(await ids({ fromUs: 20 })).toEqual(['b', 'c']);
    expect(await ids({ toUs: 10 })).toEqual([]);
    const [first] = await listUsage(state.db, { ...everything, limit: 1 });
    expect(await ids({ after: first })).toEqual(['b', 'c']);

    // Counters have one span per day.
    const dayUs = 86_400_000_000;
    const count = (requests: number, atUs: number) =>
      state.transaction((tx) =>
        countUsage(
          tx,
          [{ kind: 'object-traffic', id: 'p', projectId: 'p', amounts: { requests } }],
          atUs,
        ),
      );
    for (const atUs of [dayUs, dayUs + 20, dayUs + 10, 2 * dayUs + 30]) await count(2, atUs);
    const days = await listUsage(state.db, { ...everything, kind: 'object-traffic' });
    expect(days.map(({ facts, fromUs, toUs }) => [facts.requests, fromUs, toUs])).toEqual([
      [6, dayUs, dayUs + 20],
      [2, 2 * dayUs, 2 * dayUs + 30],
    ]);
  });

  it('starts spans once for existing resources', async () => {
    const there = ['a', 'b', 'c'].map((id) => ({ id, projectId: 'p', facts: { size_gib: 1 } }));
    const page = async (_db: unknown, after: string) =>
      there.filter(({ id }) => id > after).slice(0, 2);
    // Interrupted after its first page.
    const broken = async (_db: unknown, after: string) => {
      if (after !== '') throw new Error('killed');
      return page(_db, after);
    };
    await expect(beginUsage(state, 'volume', 10, broken)).rejects.toThrow('killed');
    expect(await usageSince(state.db, 'volume')).toBeUndefined();
    await beginUsage(state, 'volume', 20, page);
    await beginUsage(state, 'volume', 30, async () => expect.fail('it has begun'));
    expect(await usageSince(state.db, 'volume')).toBe(20);
    expect(await periods()).toEqual([
      [1, 10, undefined],
      [1, 10, undefined],
      [1, 20, undefined],
    ]);
  });

  it('matches a model of random histories to the microsecond, despite crashes and retries', async () => {
    const seed = 20_261_221;
    const random = seededRandom(seed);
    const lives = new Map<string, { size: number; project: string; from: number }>();
    const lived: unknown[] = [];
    let nowUs = 1_766_000_000_000_000;
    for (let turn = 0; turn < 150; turn++) {
      nowUs += 1 + random.below(5_000_000);
      const id = `v${random.below(12)}`;
      const before = lives.get(id);
      const after =
        random.below(4) === 0
          ? undefined
          : { size: 1 + random.below(3), project: random.below(5) === 0 ? 'q' : 'p' };
      const change = (dies: boolean) =>
        state.transaction(async (tx) => {
          const volume = { kind: 'volume', id, projectId: after?.project ?? '' } as const;
          if (after === undefined) await endUsage(tx, volume, nowUs);
          else await setUsage(tx, volume, { size_gib: after.size }, nowUs);
          if (dies) throw new Error('killed');
        });
      if (random.below(5) === 0) {
        await expect(change(true)).rejects.toThrow('killed');
        nowUs += random.below(1_000_000);
        // Some interrupted changes are never retried.
        if (random.below(2) === 0) continue;
      }
      await change(false);
      // A response was lost, so the change is repeated later.
      if (random.below(5) === 0) {
        const toldUs = nowUs;
        nowUs += 1 + random.below(1_000);
        await change(false);
        nowUs = toldUs;
      }
      if (before?.size === after?.size && before?.project === after?.project) continue;
      if (before !== undefined) lived.push([id, before.project, before.size, before.from, nowUs]);
      if (after === undefined) lives.delete(id);
      else lives.set(id, { ...after, from: nowUs });
    }
    for (const [id, { size, project, from }] of lives)
      lived.push([id, project, size, from, undefined]);
    const told = (await listUsage(state.db, everything)).map(
      ({ resourceId, projectId, facts, fromUs, toUs }) => [
        ...[resourceId, projectId, facts.size_gib, fromUs, toUs],
      ],
    );
    const sorted = (spans: readonly unknown[]) => spans.map((span) => JSON.stringify(span)).sort();
    expect(sorted(told), `seed ${seed}`).toEqual(sorted(lived));
  });
});
