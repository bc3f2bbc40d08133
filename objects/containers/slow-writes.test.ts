/** Writes that take longer than the lease of their container, which does not change. */
import { expect, test } from 'vitest';
import { defaultsOf, noObservers, silentLogger, unlimitedMemory } from '#common';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { createObjectService } from '../create-service.ts';
import { objectTable } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { containerLeaseMs } from './container-cache.ts';

/** Each read of a table that `isSlow` accepts outlasts the lease. */
async function slowPut(isSlow: (table: string) => boolean) {
  const world = new TestReplicas();
  const { clock, random } = world;
  const cluster = world.cluster();
  const parts = {
    ...cluster,
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const service = createObjectService({ ...parts, settings: defaultsOf(objectSettings) });
  await service.containers.create({ account: 'a', name: 'box' });
  const container = await service.containers.open('a', 'box');
  for (const { memory } of world.devices) {
    const readRow = memory.readRow.bind(memory);
    memory.readRow = async (key, want) => {
      if (isSlow(key.table)) await clock.sleep(2 * containerLeaseMs);
      return await readRow(key, want);
    };
  }
  const request = {
    container,
    name: 'k',
    body: Buffer.from('x'),
    conditions: { ifNoneMatch: ['*'] },
  };
  const [outcome] = await world.run(Promise.allSettled([service.objects.put(request)]));
  return { outcome, tookMs: clock.monotonicMs() };
}

test('a write succeeds although its own rows answer more slowly than the lease lasts', async () => {
  const { outcome } = await slowPut((table) => table === objectTable);
  expect(outcome).toMatchObject({ status: 'fulfilled' });
});

test('a write fails soon, and names the cause, if no read of the container is fast enough', async () => {
  const { outcome, tookMs } = await slowPut(() => true);
  expect(outcome).toMatchObject({ reason: { kind: 'unreachable', code: 'no-quorum' } });
  expect(tookMs).toBeLessThan(60_000);
});
