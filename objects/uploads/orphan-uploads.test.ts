/** Uploads end with their container, and with no other. */
import { Buffer } from 'node:buffer';
import { beforeEach, describe, expect, test } from 'vitest';
import { defaultsOf, seededRandom, silentLogger, VirtualClock } from '#common';
import type { Container } from '../containers/container-service.ts';
import { createObjectService } from '../create-service.ts';
import type { ObjectService } from '../object-service.ts';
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

/** Of uploads and of their parts. */
const rowCount = () =>
  [...cluster.rows].reduce((sum, [key, { size }]) => sum + (/^upload/.test(key) ? size : 0), 0);

describe.each([true, false])('deleting a container (sole coordinator: %s)', (isSole) => {
  test('aborts its uploads, unless it is refused', async () => {
    const service = start(1, isSole);
    const container = await create(service, 'box');
    for (let count = 0; count < 40; count++) await upload(service, container);
    await service.objects.put({ container, name: 'o', body: Buffer.from('x') });
    await expect(service.containers.delete('a', 'box')).rejects.toThrow('not empty');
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

describe('rows that were left behind', () => {
  /** A pass of reclaim. `meanwhile` happens after it has read the containers. */
  async function pass(orphans: OrphanUploads, meanwhile?: () => Promise<unknown>) {
    const begun = orphans.begin();
    const read = (wanted: string) => {
      for (const [key, rows] of cluster.rows) {
        const [table = '', partition = ''] = key.split(/\/(.*)/);
        if (table === wanted)
          for (const row of rows.values()) begun.see({ table, partition, ...row });
      }
    };
    read('container');
    await meanwhile?.();
    for (const table of ['upload', 'upload-part']) read(table);
    await begun.sweep(async () => undefined);
  }

  test('go in the second pass; those of a new container of the same name stay', async () => {
    const service = start(1);
    await upload(service, await create(service, 'box'));
    await cluster.tables.delete(containerRef('a', 'box'));
    const container = await create(service, 'box');
    const ended = await upload(service, container);
    await cluster.tables.delete(uploadRef(container, 'k', ended.uploadId));
    const live = await upload(service, container);
    const orphans = new OrphanUploads(cluster.tables);
    await pass(orphans);
    expect(rowCount()).toBe(5);
    await pass(orphans);
    expect(rowCount()).toBe(2);
    expect((await service.uploads.listParts(live, { limit: 9 })).entries).toHaveLength(1);
  });

  test('a container that is created during a pass, or missed by one that overlaps and fails, keeps its uploads', async () => {
    const service = start(1);
    const orphans = new OrphanUploads(cluster.tables);
    await pass(orphans, async () => upload(service, await create(service, 'box')));
    await pass(orphans);
    await pass(orphans, async () => orphans.begin());
    await pass(orphans);
    expect(rowCount()).toBe(2);
  });
});
