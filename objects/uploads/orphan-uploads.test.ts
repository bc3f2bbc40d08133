/** Deleting a container ends its own uploads and no others. */

import { Buffer } from 'node:buffer';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import type { Container } from '../containers/container-service.ts';
import { createObjectService } from '../create-service.ts';
import type { ObjectService } from '../object-store.ts';
import { containerRef, uploadRef } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster, type MemoryCluster } from '../testing/memory-cluster.ts';
import { OrphanUploads } from './orphan-uploads.ts';

let clock: VirtualClock;
let cluster: MemoryCluster;

beforeEach(() => {
  clock = new VirtualClock();
  cluster = createMemoryCluster(seededRandom(3));
});

function start(seed: number, soleCoordinator = false, tables = cluster.tables): ObjectService {
  return createObjectService({
    tables,
    blobs: cluster.blobs,
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    soleCoordinator,
    random: seededRandom(seed),
    settings: { ...defaultsOf(objectSettings), blobDeleteDelayMs: 10 },
  });
}

const create = async ({ containers }: ObjectService, name: string) =>
  (await containers.create({ account: 'a', name })).container;

async function upload({ uploads }: ObjectService, container: Container) {
  const { uploadId } = await uploads.create({ container, name: 'k' }, {});
  const ref = { container, name: 'k', uploadId };
  await uploads.putPart({ ...ref, number: 1, body: Buffer.alloc(100) });
  return ref;
}

/** Counts upload rows and part rows. */
const rowCount = () =>
  [...cluster.rows].reduce((sum, [key, { size }]) => sum + (/^upload/.test(key) ? size : 0), 0);

describe.each([true, false])('deleting a container (sole coordinator: %s)', (isSole) => {
  test('aborts its uploads, unless the deletion is refused', async () => {
    const service = start(1, isSole);
    const container = await create(service, 'box');
    for (let count = 0; count < 40; count++) await upload(service, container);
    await service.objects.put({ container, name: 'o', body: Buffer.from('x') });
    await expect(service.containers.delete('a', 'box')).rejects.toThrow(
      withCode('container-not-empty'),
    );
    expect(rowCount()).toBe(80);
    await service.objects.delete({ container, name: 'o' });
    await service.containers.delete('a', 'box');
    await clock.advance(60_000);
    expect([rowCount(), cluster.stored.size]).toEqual([0, 0]);
  });

  test('leaves nothing of a part that is being written', async () => {
    const service = start(1, isSole);
    const ref = await upload(service, await create(service, 'box'));
    async function* body() {
      yield Buffer.alloc(100);
      await service.containers.delete('a', 'box');
    }
    const written = service.uploads.putPart({ ...ref, number: 2, body: body() });
    await expect(written).rejects.toMatchObject({ code: 'upload-missing' });
    await clock.advance(60_000);
    expect([rowCount(), cluster.stored.size]).toEqual([0, 0]);
  });
});

test('an upload that begins while another process deletes the container is refused', async () => {
  const other = start(2);
  const slow = start(1, false, {
    ...cluster.tables,
    put: async (ref, value, options) => {
      await clock.advance(2_000);
      await other.containers.delete('a', 'box');
      return await cluster.tables.put(ref, value, options);
    },
  });
  const container = await create(other, 'box');
  const begun = slow.uploads.create({ container, name: 'k' }, {});
  await expect(begun).rejects.toMatchObject({ code: 'container-missing' });
  expect(rowCount()).toBe(0);
});

describe('orphaned upload and part rows', () => {
  /** The owners that rows refer to but that do not exist. */
  function missingOwners(orphans: OrphanUploads): string[] {
    const [found, named] = [new Set<string>(), new Set<string>()];
    const notes = {
      found: (key: string) => found.add(key),
      named: (key: string) => named.add(key),
    };
    for (const [key, rows] of cluster.rows) {
      const [table = '', partition = ''] = key.split(/\/(.*)/);
      for (const row of rows.values()) orphans.see({ table, partition, ...row }, notes);
    }
    return [...named].filter((key) => !found.has(key));
  }

  test('are deleted, but those of a new container with the same name stay', async () => {
    const service = start(1);
    await upload(service, await create(service, 'box'));
    await cluster.tables.delete(containerRef('a', 'box'));
    const container = await create(service, 'box');
    const ended = await upload(service, container);
    await cluster.tables.delete(uploadRef(container, 'k', ended.uploadId));
    const live = await upload(service, container);
    const orphans = new OrphanUploads(cluster.tables);
    expect(rowCount()).toBe(5);
    for (const key of missingOwners(orphans)) await orphans.sweep(key, async () => undefined);
    expect(rowCount()).toBe(2);
    expect((await service.uploads.listParts(live, { limit: 9 })).entries).toHaveLength(1);
  });
});
