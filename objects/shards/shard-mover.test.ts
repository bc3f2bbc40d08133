import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

test("a deletion during a move reaches the new shard, however far ahead the mover's clock is", async () => {
  const dayUs = 86_400_000_000;
  const cluster = createMemoryCluster(seededRandom(1));
  const clock = new VirtualClock(1_700_000_000_000_000 + dayUs);
  const carriedSinceUs: number[] = [];
  const service = createObjectService({
    ...cluster,
    tables: {
      ...cluster.tables,
      carry: (request) => {
        carriedSinceUs.push(request.deletedSinceUs);
        return cluster.tables.carry(request);
      },
    },
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    random: seededRandom(1),
    settings: defaultsOf(objectSettings),
  });
  const { container } = await service.containers.create({ account: 'AUTH_k', name: 'photos' });
  await service.shards.spread(container, 4);
  const ref = { table: 'some-table', partition: 'p', sort: 's' };
  const deleted = await cluster.tables.put(ref, {
    meta: Buffer.alloc(0),
    bytes: 0,
    body: Buffer.alloc(0),
  });
  for (let second = 0; second < 60; second++) {
    await service.shards.work.step(new AbortController().signal);
    await clock.advance(1_000);
  }
  expect(carriedSinceUs.length).toBeGreaterThan(0);
  expect(Math.max(...carriedSinceUs)).toBeLessThan(deleted.version.timeUs);
});
