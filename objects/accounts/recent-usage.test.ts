import { expect, test } from 'vitest';
import {
  defaultsOf,
  memoryThreads,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { type ObjectWorkers, sharedByWorkers } from '../containers/shared-by-workers.ts';
import { createObjectService } from '../create-service.ts';
import type { ObjectService } from '../object-store.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

const account = 'AUTH_a';
const containers = 200;

/** Two workers of one API node, and another node. */
async function largeAccount() {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const cluster = createMemoryCluster(random);
  const settings = defaultsOf(objectSettings);
  const open = (workers?: ObjectWorkers) =>
    createObjectService({
      ...cluster,
      clock,
      random,
      settings,
      workers,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    });
  const shared = sharedByWorkers('a1', 1_024);
  const [main, worker] = memoryThreads(2).map((threads) => open({ ...shared, threads }));
  if (main === undefined || worker === undefined) throw new Error('no workers');
  const other = open();
  for (let at = 0; at < containers; at++)
    await other.containers.create({ account, name: `c${at}` });
  await main.accounts.recentUsage(account);
  return { clock, cluster, main, worker, other };
}

async function put(service: ObjectService, name: string, bytes: number) {
  const container = await service.containers.open(account, name);
  await service.objects.put({ container, name: 'o', body: Buffer.alloc(bytes) });
  return container;
}

test('the usage of a large account recounts only the changed containers', async () => {
  const { cluster, main, worker } = await largeAccount();
  let counts = 0;
  cluster.fault = (operation) => {
    if (operation === 'totals') counts += 1;
  };
  for (let at = 0; at < 10; at++) {
    const container = await put(worker, `c${at}`, 5);
    const usage = await main.accounts.recentUsage(account, container);
    expect(usage).toMatchObject({ containers, objects: at + 1, bytes: 5 * (at + 1) });
  }
  // Uploads, objects and versions.
  expect(counts).toBe(3 * 10);
});

test('changes by any worker of the process appear in the usage at once', async () => {
  const { main, worker } = await largeAccount();
  const expectExact = async () => {
    const exact = await main.accounts.usage(account);
    const asked = [main, worker].map(({ accounts }) => accounts.recentUsage(account));
    expect(await Promise.all(asked)).toEqual([exact, exact]);
  };
  const container = await put(worker, 'c7', 100);
  await expectExact();
  await worker.objects.delete({ container, name: 'o' });
  await expectExact();
  await worker.containers.delete(account, 'c7');
  await expectExact();
  await worker.containers.create({ account, name: 'new' });
  await put(main, 'new', 3);
  await expectExact();
});

test("another node's writes appear at once for the requested container, and after a recount for others", async () => {
  const { clock, main, other } = await largeAccount();
  const target = await put(other, 'c1', 10);
  await put(other, 'c2', 100);
  await other.containers.delete(account, 'c3');
  expect(await main.accounts.recentUsage(account, target)).toMatchObject({ bytes: 10 });
  await clock.advance(5_000);
  expect(await main.accounts.recentUsage(account)).toEqual(await main.accounts.usage(account));
});

test('a changed container is counted again if its count fails', async () => {
  const { cluster, main } = await largeAccount();
  await put(main, 'c1', 10);
  cluster.fault = (operation) => {
    if (operation === 'totals') throw new Error('down');
  };
  await expect(main.accounts.recentUsage(account)).rejects.toThrow('down');
  cluster.fault = () => undefined;
  expect(await main.accounts.recentUsage(account)).toMatchObject({ bytes: 10 });
});
