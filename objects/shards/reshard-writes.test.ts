/** Writes of other workers and members during resharding, on the real cluster client. */
import { Buffer } from 'node:buffer';
import { describe, expect, test } from 'vitest';
import { defaultsOf, memoryThreads, noObservers, silentLogger, unlimitedMemory } from '#common';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { sharedByWorkers } from '../containers/shared-by-workers.ts';
import { createObjectService, type ObjectServiceOptions } from '../create-service.ts';
import type { ObjectRef } from '../object-service.ts';
import type { ObjectService } from '../object-store.ts';
import { objectSettings } from '../settings.ts';

const { signal } = new AbortController();
const body = Buffer.from('new');

function serviceOf(world: TestReplicas, more: Partial<ObjectServiceOptions> = {}): ObjectService {
  const { clock, random } = world;
  const settings = defaultsOf(objectSettings);
  const parts = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings,
  };
  return createObjectService({ ...world.cluster(), ...parts, ...more });
}

/** Each returns the service that moves the rows, and the one that writes. */
const layouts = {
  worker: (world: TestReplicas) => {
    const shared = sharedByWorkers('a1', 16);
    return memoryThreads(2).map((threads) => {
      const { tables } = world.cluster(0, { threads });
      return serviceOf(world, { tables, workers: { ...shared, threads } });
    });
  },
  member: (world: TestReplicas) => {
    const [mover, writer] = [serviceOf(world), serviceOf(world)];
    mover.invalidations.sendWith((one) => writer.invalidations.receive(one).then(() => true));
    return [mover, writer];
  },
};

/** Each prepares a write of the object, and returns its last step. */
const writes: Record<
  string,
  (by: ObjectService, ref: ObjectRef) => Promise<() => Promise<unknown>>
> = {
  put: async (by, ref) => () => by.objects.put({ ...ref, body }),
  'conditional put': async (by, ref) => () =>
    by.objects.put({ ...ref, body, conditions: { ifMatch: ['*'] } }),
  copy: async (by, ref) => {
    await by.objects.put({ ...ref, name: 'source', body });
    const source = await by.objects.get({ ...ref, name: 'source' });
    return () => by.objects.copy({ source, target: ref });
  },
  completion: async (by, ref) => {
    const { uploadId } = await by.uploads.create(ref, {});
    const { etag } = await by.uploads.putPart({ ...ref, uploadId, number: 1, body });
    return () => by.uploads.complete({ ...ref, uploadId, parts: [{ number: 1, etag }] });
  },
  deletion: async (by, ref) => () => by.objects.delete(ref),
};

async function open(layout: keyof typeof layouts) {
  const world = new TestReplicas();
  const [mover = expect.unreachable(), writer = expect.unreachable()] = layouts[layout](world);
  const { container } = await world.run(mover.containers.create({ account: 'a', name: 'box' }));
  const ref = { container, name: 'k' };
  await world.run(writer.objects.put({ ...ref, body: Buffer.from('before') }));
  await world.run(mover.shards.spread(container, 4));
  const step = () => mover.shards.work.step(signal);
  const finish = async () => {
    while ((await step()) === 'busy');
    expect(await mover.shards.moving()).toEqual([]);
  };
  return { world, mover, writer, ref, step, finish };
}

/**
 * The object's next rows reach the first device at once, and the others after `delayMs`. `onSent`
 * runs for each, so a fence that it raises at once falls between the replicas.
 */
function delayRows(world: TestReplicas, delayMs: number, onSent: () => void): void {
  for (const [at, { service }] of world.devices.entries()) {
    const accept = service.acceptRow.bind(service);
    service.acceptRow = async (write) => {
      if (write.key.table !== 'object' || write.key.sort !== 'k' || write.copied)
        return accept(write);
      if (at === 0) onSent();
      else await world.clock.sleep(delayMs);
      return accept(write);
    };
  }
}

describe.each(['worker', 'member'] as const)('in another %s', (layout) => {
  test.each(Object.entries(writes))('a %s succeeds between the fences', async (name, prepare) => {
    const { world, mover, writer, ref, step, finish } = await open(layout);
    const write = await world.run(prepare(writer, ref));
    let steps: Promise<unknown> = Promise.resolve();
    delayRows(world, 100, () => {
      steps = steps.then(step);
    });
    await world.run(write());
    await world.run(steps.then(finish));
    const { entries } = await world.run(mover.containers.list(ref.container, { limit: 1 }));
    if (name === 'deletion') expect(entries).toEqual([]);
    else expect(await world.run(mover.objects.head(ref))).toMatchObject({ size: body.length });
  });

  test('concurrent puts of one key succeed', async () => {
    const { world, writer, ref, finish } = await open(layout);
    let moved: Promise<void> | undefined;
    delayRows(world, 100, () => {
      moved ??= finish();
    });
    await world.run(Promise.all([1, 2, 3].map(() => writer.objects.put({ ...ref, body }))));
    await world.run(moved ?? expect.unreachable());
  });
});

test('a write that hangs delays the fences for a limited time, and is then refused', async () => {
  const world = new TestReplicas();
  const { tables } = world.cluster();
  const put = tables.put.bind(tables);
  const released = Promise.withResolvers<void>();
  tables.put = async (ref, ...rest) => {
    if (ref.table === 'object') await released.promise;
    return await put(ref, ...rest);
  };
  const service = serviceOf(world, { tables });
  const { container } = await world.run(service.containers.create({ account: 'a', name: 'box' }));
  const written = service.objects.put({ container, name: 'k', body });
  await world.run(service.shards.spread(container, 4));
  while ((await world.run(service.shards.work.step(signal))) === 'busy');
  expect(await world.run(service.shards.moving())).toEqual([]);
  released.resolve();
  await world.run(written);
  expect((await world.run(service.objects.get({ container, name: 'k' }))).inline).toEqual(body);
});
