/** `currentAt` against a record of what a GET would have returned. */
import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { decodeObjectRow } from '../rows/object-row.ts';
import { objectValue } from '../rows/object-value.ts';
import { objectRef, versionRef } from '../rows/tables.ts';
import { orderOf } from '../rows/version-block.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { currentAt, versionTimeUs } from './history.ts';
import { listHistories } from './list-versions.ts';
import { withVersioning } from './versioning.ts';

const expiry = { conditions: { ifNoneMatch: ['*'] }, leaves: 'nothing' } as const;

async function start(seed = 1, system = withVersioning({}, 'enabled')) {
  const [clock, random] = [new VirtualClock(), seededRandom(seed)];
  const settings = defaultsOf(objectSettings);
  const parts = {
    ...createMemoryCluster(random, clock),
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...parts, settings, soleCoordinator: true });
  onTestFinished(service.close);
  const { objects, containers, internals } = service;
  const { container } = await containers.create({ account: 'a', name: 'c', system });
  const ref = { container, name: 'k' };
  const historyOf = async (limit = 1_000) =>
    (await listHistories(internals.context, await containers.open('a', 'c'), { limit }))
      .histories[0];
  return {
    clock,
    random,
    service,
    ref,
    put: async (more = {}) =>
      (await objects.put({ ...ref, body: Buffer.alloc(1), ...more })).info.versionId ?? '',
    /** Lets a second pass, and returns its middle. */
    mark: async () => {
      await clock.advance(1_000);
      return clock.nowUs() / 1000 - 500;
    },
    at: async (atMs: number, { limit = 1_000, skipsDeletions = false } = {}) => {
      const history = await historyOf(limit);
      if (history === undefined) return undefined;
      const { object, obstacle } = await currentAt(internals.context, history, atMs, {
        skipsDeletions,
      });
      return { id: object?.info.versionId, obstacle };
    },
    /** As release 0.5.0 has written the top entry. */
    forgetPast: async () => {
      const top = (await historyOf())?.top;
      if (top === undefined) throw new RangeError('the name has no versions');
      const isHead = top.stored.sort === 'k';
      const row = isHead
        ? objectRef(container, 'k')
        : versionRef(container, 'k', top.version.order);
      const value = objectValue(
        { ...decodeObjectRow(top.stored), past: undefined },
        Buffer.alloc(0),
      );
      await internals.context.tables.put(row, value);
    },
  };
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])('no past is invented (%i)', async (seed) => {
  const { clock, random, service, ref, put, mark, at } = await start(seed);
  const { objects, containers } = service;
  const shown = () =>
    objects.head(ref).then(
      (info) => info,
      () => undefined,
    );
  const listed = async () =>
    (await containers.listVersions(ref.container, { limit: 99 })).entries.filter(
      (one) => one.prefix === undefined,
    );
  const oldest = await put();
  const moments: { atMs: number; id: string | undefined; hasExpired: boolean }[] = [];
  for (let step = 0; step < 24; step++) {
    const entries = await listed();
    const { versionId = '', isDeleteMarker } = entries[random.below(entries.length)] ?? {};
    const kind = random.below(7);
    if (kind === 0) await objects.delete(ref);
    else if (kind === 1 && !isDeleteMarker) await objects.restore(ref, { versionId });
    else if (kind === 2 && versionId !== oldest) await objects.delete(ref, { versionId });
    else if (kind === 3 && versionId !== oldest)
      await objects.delete(ref, { versionId, leaves: 'nothing' });
    else await put(kind === 4 ? { deleteAtS: Math.ceil(clock.nowUs() / 1e6) + 2 } : {});
    const info = await shown();
    moments.push({ atMs: await mark(), id: info?.versionId, hasExpired: false });
    if (info?.deleteAtS !== undefined) {
      await clock.advance(3_000);
      for (const moment of moments) moment.hasExpired ||= moment.id === info.versionId;
      if (random.below(2) === 0) await objects.delete(ref, expiry);
      moments.push({ atMs: await mark(), id: undefined, hasExpired: false });
    }
    const left = new Set((await listed()).map((one) => one.versionId));
    for (const [index, { atMs, id, hasExpired }] of moments.entries()) {
      const state = await at(atMs, { limit: index % 2 === 0 ? 1_000 : 1 });
      // The record is bounded, but it always covers the last changes.
      if (state?.obstacle === 'unknown' && index < moments.length - 3) continue;
      if (id !== undefined && !left.has(id)) expect(state).toEqual({ obstacle: 'gone' });
      else if (state?.obstacle !== 'gone' || id !== undefined)
        expect(state).toEqual({ id, obstacle: hasExpired ? 'expired' : undefined });
    }
  }
});

test('the last object before a delete marker is the one that was current, unless it expired', async () => {
  const { clock, service, ref, put, mark, at } = await start();
  const versionId = await put();
  await put();
  await service.objects.restore(ref, { versionId });
  await service.objects.delete(ref);
  expect(await at(await mark(), { skipsDeletions: true })).toEqual({ id: versionId });
  const id = await put({ deleteAtS: Math.ceil(clock.nowUs() / 1e6) + 1 });
  await clock.advance(3_000);
  await service.objects.delete(ref);
  expect(await at(await mark(), { skipsDeletions: true })).toEqual({ id, obstacle: 'expired' });
});

test('the time before a rollback of release 0.5.0 is unknown, also after later writes', async () => {
  const { service, ref, put, mark, at, forgetPast } = await start();
  const versionId = await put();
  await put();
  const before = await mark();
  await service.objects.restore(ref, { versionId });
  await forgetPast();
  const after = await mark();
  for (let round = 0; round < 2; round++) {
    expect([await at(before), await at(after)]).toEqual([
      { obstacle: 'unknown' },
      { id: versionId },
    ]);
    await put();
  }
});

test('an object that release 0.5.0 has hidden may have expired', async () => {
  const { service, ref, put, mark, at, forgetPast } = await start();
  const [id, before] = [await put(), await mark()];
  await service.objects.delete(ref, { leaves: 'nothing' });
  expect(await at(before)).toEqual({ id });
  await forgetPast();
  expect([await at(before), await at(await mark())]).toEqual([{ id, obstacle: 'expired' }, {}]);
});

test('the time before a write without versioning is unknown', async () => {
  const { service, ref, put, mark, at } = await start(1, {});
  const before = await mark();
  await put();
  const after = await mark();
  await service.containers.update(ref.container, ({ system }) => ({
    system: withVersioning(system, 'enabled'),
  }));
  expect([await at(before), await at(after)]).toEqual([{ obstacle: 'unknown' }, { id: 'null' }]);
});

test('an imported version has the time of its source', () => {
  expect(versionTimeUs(orderOf(1, orderOf(1_700_000_000_000_000, 'abcdef')))).toBe(1.7e15);
});
