/** The order in which tasks get their pages. */
import { expect, onTestFinished, test } from 'vitest';
import {
  createLogger,
  defaultsOf,
  noObservers,
  seededRandom,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import type { RunPage } from './object-tasks.ts';

const { signal } = new AbortController();

async function startTasks(accounts: readonly string[], runPage: (clock: VirtualClock) => RunPage) {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const { tables, blobs } = createMemoryCluster(random, clock);
  const log = createLogger({ level: 'error' });
  const settings = defaultsOf(objectSettings);
  const objects = createObjectService({
    tables,
    blobs,
    clock,
    random,
    log,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings,
  });
  onTestFinished(() => objects.close());
  for (const [at, account] of accounts.entries()) {
    const { container } = await objects.containers.create({ account, name: 'bucket' });
    const task = { account, bucket: container.name, containerId: container.id };
    await objects.tasks.start({ ...task, action: 'delete', selection: [{ key: `${at}` }] });
  }
  return { clock, tasks: objects.tasks, walker: objects.tasks.work(objects, runPage(clock)) };
}

test('a project with many tasks gets no more pages than a project with one', async () => {
  const pages: string[] = [];
  const { walker } = await startTasks([...'aaaaaaaab'], () => async (_, task) => {
    pages.push(task.account);
    return { ...task };
  });
  await walker.step(signal);
  pages.length = 0;
  for (let step = 0; step < 8; step++) await walker.step(signal);
  expect(pages.join('')).toBe('abababab');
});

test('tasks whose pages are slow take turns within their project', async () => {
  const pages: string[] = [];
  let page = Promise.withResolvers<void>();
  const { walker, tasks } = await startTasks([...'aaa'], (clock) => async (_, task) => {
    pages.push(task.id);
    queueMicrotask(() => void clock.advance(2_000));
    await page.promise;
    return { ...task };
  });
  for (let round = 0; round < 3; round++) {
    while ((await walker.step(signal)) === 'busy');
    page.resolve();
    page = Promise.withResolvers<void>();
    await tasks.settled();
  }
  expect(new Set(pages).size).toBe(3);
});
