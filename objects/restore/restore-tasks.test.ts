import { expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { withVersioning } from '../versions/versioning.ts';

const scope = { prefix: '', mode: 'undelete', atMs: 0 } as const;

async function started() {
  const parts = {
    clock: new VirtualClock(),
    random: seededRandom(1),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const settings = defaultsOf(objectSettings);
  const service = createObjectService({ ...createMemoryCluster(), ...parts, settings });
  onTestFinished(service.close);
  const system = withVersioning({}, 'enabled');
  const { container } = await service.containers.create({ account: 'a', name: 'c', system });
  const { restores } = service;
  const task = await restores.start(container, scope, 9);
  const next = { ...task, after: 'k', counts: { ...task.counts, undelete: 3 } };
  return { clock: parts.clock, container, restores, task, next };
}

test('a page that ends after a cancellation is counted, and does not resume the restore', async () => {
  const { container, restores, task, next } = await started();
  await restores.cancel(container);
  await restores.advance(task, next);
  expect(await restores.find(container)).toMatchObject({ state: 'cancelled', counts: next.counts });
  await expect(restores.cancel(container)).rejects.toThrow(withCode('restore-refused'));
});

test('a process that is behind neither rewinds nor deletes a task', async () => {
  const { container, restores, task, next } = await started();
  await restores.advance(task, next);
  await restores.advance(task, { ...task, after: 'b' });
  await restores.advance(task, undefined);
  expect(await restores.find(container)).toEqual(next);
});

test('a page of a cancelled restore does not change the next restore', async () => {
  const { clock, container, restores, task, next } = await started();
  await restores.cancel(container);
  await clock.advance(1);
  const second = await restores.start(container, scope, 9);
  await restores.advance(task, next);
  expect(await restores.find(container)).toEqual(second);
});

test('only the same request joins a running restore', async () => {
  const { container, restores, task, next } = await started();
  await restores.advance(task, next);
  expect(await restores.start(container, scope, 0)).toEqual(next);
  for (const other of [{ prefix: 'p' }, { atMs: 1 }])
    await expect(restores.start(container, { ...scope, ...other }, 0)).rejects.toThrow(
      withCode('restore-refused', '--cancel'),
    );
});
