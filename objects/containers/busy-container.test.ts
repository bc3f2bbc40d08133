/** One worker owns a container's row, so its reads must not grow with concurrent requests. */
import { Buffer } from 'node:buffer';
import { expect, test, vi } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

async function start() {
  const clock = new VirtualClock();
  const { tables, blobs } = createMemoryCluster(seededRandom(1));
  const get = vi.spyOn(tables, 'get');
  const rest = {
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    random: seededRandom(2),
    settings: defaultsOf(objectSettings),
  };
  const service = createObjectService({ tables, blobs, clock, ...rest });
  const { container } = await service.containers.create({ account: 'a', name: 'box' });
  await service.objects.put({ container, name: 'o', body: Buffer.from('x') });
  get.mockClear();
  const readsOf = (table: string) => get.mock.calls.filter(([ref]) => ref.table === table).length;
  return { service, clock, get, readsOf };
}

test.each(['head', 'put'] as const)(
  '50 concurrent requests of %s share the reads of the container and the account',
  async (call) => {
    const { service, clock, readsOf } = await start();
    const request = async () => {
      const container = await service.containers.open('a', 'box');
      await service.accounts.peek('a');
      await service.objects[call]({ container, name: 'o', body: Buffer.from('x') });
    };
    for (let step = 0; step < 100; step++) {
      await Promise.all(Array.from({ length: 50 }, request));
      await clock.advance(100);
    }
    expect([readsOf('container'), readsOf('account')]).toEqual([12, 5]);
  },
);

test('a failed read of an account is not cached', async () => {
  const { service, get } = await start();
  get.mockRejectedValueOnce(new Failure('unreachable', 'no-quorum', 'Too few answered'));
  await expect(service.accounts.peek('a')).rejects.toMatchObject({ code: 'no-quorum' });
  expect(await service.accounts.peek('a')).toMatchObject({ name: 'a' });
});

test('an account read that began before a change is not shared with later requests', async () => {
  const { service, get } = await start();
  const old = Promise.withResolvers<undefined>();
  get.mockReturnValueOnce(old.promise);
  const early = service.accounts.peek('a');
  await service.accounts.update('a', () => ({ metadata: { colour: 'red' } }));
  const late = service.accounts.peek('a');
  old.resolve(undefined);
  await early;
  for (const account of [late, service.accounts.peek('a')])
    expect((await account).metadata).toEqual({ colour: 'red' });
});

test('concurrent requests for a container that is not cached share their reads', async () => {
  const { service, readsOf } = await start();
  service.containers.forget('a', 'box');
  await Promise.all(Array.from({ length: 50 }, () => service.containers.open('a', 'box')));
  expect(readsOf('container')).toBe(3);
});

test('requests share one copy of a container until its row changes', async () => {
  const { service, clock, readsOf } = await start();
  const first = await service.containers.open('a', 'box');
  await clock.advance(60_000);
  expect(await service.containers.open('a', 'box')).toBe(first);
  expect(readsOf('container')).toBe(1);
  await service.containers.update(first, () => ({ metadata: { colour: 'red' } }));
  expect((await service.containers.open('a', 'box')).metadata).toEqual({ colour: 'red' });
});
