import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { noObservers, seededRandom, silentLogger, unlimitedMemory } from '#common';
import { settingsWith } from '#common/testing/settings';
import type { ListEntry, ListRequest } from '#quorum';
import { TestReplicas } from '../../quorum/testing/world.ts';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { listDecoded, skipCollapsed } from './list-decoded.ts';

const sortArb = fc.string({ unit: fc.constantFrom('a', 'b', '/'), minLength: 1, maxLength: 4 });
const requestArb = fc.record(
  {
    ...{ prefix: sortArb, marker: sortArb, from: sortArb, endMarker: sortArb },
    delimiter: fc.constant('/'),
    reverse: fc.boolean(),
    limit: fc.integer({ min: 1, max: 20 }),
  },
  { requiredKeys: ['limit'] },
);
const namesOf = (entries: readonly ListEntry[]) =>
  entries.map(({ row, prefix }) => row?.sort ?? `<${prefix}>`);

test('a page that is read in parts equals the page that is read at once', async () => {
  const sets = fc.uniqueArray(sortArb, { minLength: 10, maxLength: 30 });
  const requests = fc.array(requestArb, { minLength: 8 });
  const where = { table: 'objects', partition: 'c' };
  const value = { meta: Buffer.alloc(1), bytes: 1, body: Buffer.alloc(0) };
  await fc.assert(
    fc.asyncProperty(sets, requests, async (sorts, all) => {
      const world = new TestReplicas({ replicas: 1, devices: 1 });
      const { tables } = world.cluster();
      for (const sort of sorts) await tables.put({ ...where, sort }, value);
      const { service } = world.device(0);
      const scanRows = service.scanRows.bind(service);
      service.scanRows = (request) => scanRows({ ...request, limit: 2 });
      const inParts = { list: (request: ListRequest) => tables.list({ ...request, bytesMax: 1 }) };
      for (const request of all.map((each) => ({ ...where, ...each }))) {
        const { entries, more } = await tables.list(skipCollapsed(request));
        const page = await listDecoded(inParts, request, async (some) => namesOf(some));
        expect(page).toEqual({ entries: namesOf(entries), more });
      }
    }),
    { numRuns: 40 },
  );
});

test('listings of objects, versions and containers never hold all of their long rows', async () => {
  const world = new TestReplicas({ replicas: 1, devices: 1 });
  const cluster = world.cluster();
  const list = cluster.tables.list.bind(cluster.tables);
  let heldMax = 0;
  cluster.tables.list = async (request) => {
    const page = await list(request);
    heldMax = Math.max(heldMax, page.entries.length);
    return page;
  };
  const { accounts, containers, objects, close } = createObjectService({
    ...cluster,
    clock: world.clock,
    random: seededRandom(2),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    settings: settingsWith(objectSettings, {}),
  });
  onTestFinished(close);
  const system = { long: 'x'.repeat(2 ** 20) };
  const names = [...'abcdefghijkl'];
  for (const name of names) await containers.create({ account: 'a', name, system });
  const container = await containers.open('a', 'a');
  for (const name of names) await objects.put({ container, name, body: Buffer.from('x'), system });

  const request = { limit: 1_000 };
  for (const read of [
    () => containers.list(container, request),
    () => containers.listVersions(container, request),
    () => accounts.listContainers('a', request),
    () => accounts.listContainers('a', { ...request, usage: true }),
  ]) {
    heldMax = 0;
    expect(await read()).toMatchObject({ entries: names.map((name) => ({ name })), more: false });
    // A scan ends at 8 MiB.
    expect(heldMax).toBe(8);
  }
});

test('a marker that is a collapsed prefix skips all names under it', () => {
  expect(skipCollapsed({ delimiter: '/', marker: 'a/' })).toEqual({ delimiter: '/', from: 'a0' });
  expect(skipCollapsed({ delimiter: '/', marker: 'a/b' })).toEqual({
    delimiter: '/',
    marker: 'a/b',
  });
  expect(skipCollapsed({ delimiter: '/', marker: 'a/', prefix: 'a/' })).toMatchObject({
    marker: 'a/',
  });
});
