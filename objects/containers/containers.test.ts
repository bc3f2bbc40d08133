import { expect, test } from 'vitest';
import { defaultsOf, seededRandom, silentLogger, VirtualClock } from '#common';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

test("an uncached container's row is read once, whether it is opened or resolved", async () => {
  const cluster = createMemoryCluster(seededRandom(3));
  const start = (seed: number) =>
    createObjectService({
      tables: cluster.tables,
      blobs: cluster.blobs,
      log: silentLogger,
      soleCoordinator: true,
      clock: new VirtualClock(),
      random: seededRandom(seed),
      settings: defaultsOf(objectSettings),
    }).containers;
  await start(4).create({ account: 'a', name: 'box' });
  const read: string[] = [];
  cluster.fault = (operation) => read.push(operation);
  await start(5).resolve('box', 'a');
  expect(read).toEqual(['get']);
  await start(6).open('a', 'box');
  expect(read).toEqual(['get', 'get']);
});

test('a bucket that is created again while its deletion ends keeps its name', async () => {
  const { tables, blobs } = createMemoryCluster(seededRandom(3));
  let beforeRelease: (() => Promise<unknown>) | undefined;
  const update: typeof tables.update = async (ref, ...rest) => {
    const meanwhile = ref.table === 'bucket-name' ? beforeRelease : undefined;
    if (meanwhile !== undefined) beforeRelease = undefined;
    await meanwhile?.();
    return await tables.update(ref, ...rest);
  };
  const { containers } = createObjectService({
    ...{ tables: { ...tables, update }, blobs, log: silentLogger, clock: new VirtualClock() },
    ...{ random: seededRandom(4), settings: defaultsOf(objectSettings) },
  });
  const create = (account: string) => containers.create({ account, name: 'box', globalName: true });
  await create('a');
  beforeRelease = () => create('a');
  await containers.delete('a', 'box');
  await expect(create('b')).rejects.toMatchObject({ code: 'container-name-taken' });
  await containers.delete('a', 'box');
  expect((await create('b')).created).toBe(true);
});
