/** Listings of versions over real tombstones. */
// @slow
import { expect, test } from 'vitest';
import { defaultsOf, noObservers, silentLogger, unlimitedMemory } from '#common';
import { TestReplicas } from '../../quorum/testing/world.ts';
import type { ListVersions } from '../containers/container-service.ts';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';

const keys = Array.from({ length: 600 }, (_, at) => `d${Math.floor(at / 200)}/${1_000 + at}`);

async function open() {
  const world = new TestReplicas({ devices: 1, replicas: 1 });
  const { containers, objects } = createObjectService({
    ...world.cluster(),
    clock: world.clock,
    random: world.random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings: defaultsOf(objectSettings),
    soleCoordinator: true,
  });
  const system = { versioning: 'enabled' };
  const { container } = await containers.create({ account: 'a', name: 'c', system });
  const { service } = world.device(0);
  const scanRows = service.scanRows.bind(service);
  const read = { rows: 0 };
  service.scanRows = async (request) => {
    const page = await scanRows(request);
    read.rows += page.rows.length;
    return page;
  };
  return { containers, objects, container, read };
}

test('a page of delete markers reads only the tombstones of its own heads', async () => {
  const { containers, objects, container, read } = await open();
  for (const name of keys) await objects.delete({ container, name }, {});
  await objects.put({ container, name: 'z', body: Buffer.alloc(1) });

  read.rows = 0;
  const listAll = async (request: ListVersions) => {
    const names: string[] = [];
    for (let more = true; more;) {
      const page = await containers.listVersions(container, {
        ...request,
        nameMarker: names.at(-1) ?? '',
      });
      names.push(...page.entries.map((entry) => entry.name ?? entry.prefix));
      more = page.more;
    }
    return names;
  };
  expect(await listAll({ limit: 20 })).toEqual([...keys, 'z']);
  expect(read.rows).toBeLessThan(3 * keys.length);
  for (const limit of [1, 2, 100])
    expect(await listAll({ limit, delimiter: '/' })).toEqual(['d0/', 'd1/', 'd2/', 'z']);
});

test('deleting the current version reads few of the tombstones of newer ones', async () => {
  const { objects, container, read } = await open();
  const ref = { container, name: 'k' };
  const ids: string[] = [];
  for (let at = 0; at < 400; at++)
    ids.push((await objects.put({ ...ref, body: Buffer.alloc(1) })).info.versionId ?? '');
  while (ids.length > 1) {
    read.rows = 0;
    await objects.delete(ref, { versionId: ids.pop() ?? '' });
    expect(read.rows).toBeLessThan(250);
    expect((await objects.head(ref)).versionId).toBe(ids.at(-1));
  }
});
