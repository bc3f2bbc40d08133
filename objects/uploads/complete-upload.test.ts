import { Buffer } from 'node:buffer';
import { expect, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  memoryThreads,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { Tables } from '#quorum';
import { type ObjectWorkers, sharedByWorkers } from '../containers/shared-by-workers.ts';
import { createObjectService } from '../create-service.ts';
import { objectTable } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

test('another worker repeats a failed completion at once, and another process waits', async () => {
  const { tables, blobs } = createMemoryCluster(seededRandom(3));
  const parts = {
    blobs,
    clock: new VirtualClock(),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const start = (seed: number, tables: Tables, workers?: ObjectWorkers) => {
    const own = { tables, workers, random: seededRandom(seed) };
    return createObjectService({ ...parts, ...own, settings: defaultsOf(objectSettings) });
  };
  const failing: Tables = {
    ...tables,
    update: async (ref, ...rest) => {
      if (ref.table === objectTable) throw new Failure('unreachable', 'no-quorum', 'No quorum');
      return await tables.update(ref, ...rest);
    },
  };
  const shared = sharedByWorkers('a1', 16);
  const [first = expect.unreachable(), second = expect.unreachable()] = memoryThreads(2).map(
    (threads) => start(threads.self, threads.self === 0 ? failing : tables, { ...shared, threads }),
  );
  const { container } = await first.containers.create({ account: 'a', name: 'box' });
  const { uploadId } = await first.uploads.create({ container, name: 'k' }, {});
  const ref = { container, name: 'k', uploadId };
  const { etag } = await first.uploads.putPart({ ...ref, number: 1, body: Buffer.alloc(100) });
  const request = { ...ref, parts: [{ number: 1, etag }] };
  await expect(first.uploads.complete(request)).rejects.toMatchObject({ code: 'no-quorum' });
  const elsewhere = start(9, tables).uploads.complete(request);
  await expect(elsewhere).rejects.toMatchObject({ code: 'upload-completing' });
  await second.uploads.complete(request);
  expect(await second.containers.usage(container)).toMatchObject({ objects: 1, bytes: 100 });
});

test('completing an upload that has ended reads no versions from before its start', async () => {
  const [clock, random] = [new VirtualClock(), seededRandom(3)];
  const cluster = createMemoryCluster(random, clock);
  const settings = defaultsOf(objectSettings);
  const parts = {
    clock,
    random,
    settings,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const { containers, objects, uploads } = createObjectService({ ...cluster, ...parts });
  const system = { versioning: 'enabled' };
  const { container } = await containers.create({ account: 'a', name: 'box', system });
  const key = { container, name: 'k' };
  for (let at = 0; at < 350; at++) await objects.put({ ...key, body: Buffer.alloc(1) });
  await clock.advance(7_200_000);
  const [done, aborted] = [await uploads.create(key, {}), await uploads.create(key, {})];
  const ref = { ...key, uploadId: done.uploadId };
  const { etag } = await uploads.putPart({ ...ref, number: 1, body: Buffer.alloc(100) });
  const request = { ...ref, parts: [{ number: 1, etag }] };
  const { info } = await uploads.complete(request);
  await uploads.abort({ ...key, uploadId: aborted.uploadId });
  await objects.put({ ...key, body: Buffer.alloc(1) });
  expect((await uploads.complete(request)).info.versionId).toBe(info.versionId);

  let pages = 0;
  cluster.fault = (operation) => {
    if (operation === 'list') pages += 1;
  };
  const late = uploads.complete({ ...request, uploadId: aborted.uploadId });
  await expect(late).rejects.toMatchObject({ code: 'upload-missing' });
  expect(pages).toBe(1);
});
