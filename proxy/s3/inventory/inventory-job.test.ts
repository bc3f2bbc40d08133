import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService, type ObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { inventoryField } from '../config/inventory.ts';
import { inventoryDuty, inventoryWork } from './inventory-job.ts';

const { signal } = new AbortController();
const configuration = `<Id>all</Id><IsEnabled>true</IsEnabled>
  <IncludedObjectVersions>Current</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency></Schedule>
  <Destination><S3BucketDestination><Format>CSV</Format><Bucket>arn:aws:s3:::reports</Bucket></S3BucketDestination></Destination>`;
const keys = Array.from({ length: 250 }, (_, at) => `k${1_000 + at}`);

async function open() {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  const parts = {
    clock,
    random,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const settings = defaultsOf(objectSettings);
  const service = createObjectService({
    ...createMemoryCluster(random, clock),
    ...parts,
    settings,
  });
  const { containers, objects, workIndex } = service;
  const place = { account: 'a', name: 'stock' };
  const system = { [inventoryField]: JSON.stringify({ all: configuration }) };
  const { container } = await containers.create({ ...place, system });
  const target = (await containers.create({ ...place, name: 'reports' })).container;
  await workIndex.ensure(inventoryDuty, place);
  for (const name of keys) await objects.put({ container, name, body: Buffer.alloc(1) });
  // With one entry per page, each file has 100 entries.
  const listVersions: ObjectService['containers']['listVersions'] = (of, request) =>
    containers.listVersions(of, { ...request, limit: 1 });
  const start = () =>
    inventoryWork({
      ...parts,
      objects: { ...service, containers: { ...containers, listVersions } },
    });
  const written = async () =>
    (await containers.list(target, { limit: 100 })).entries.flatMap(({ name }) => name ?? []);
  const read = async (name = '') =>
    (await objects.get({ container: target, name }, {})).inline ?? Buffer.alloc(0);
  const remove = (name = '') => objects.delete({ container: target, name }, {});
  return { start, written, read, remove };
}

test('an inventory resumes after each restart, and its files hold every key once', async () => {
  const { start, written, read } = await open();
  for (let restarts = 0; restarts < 3; restarts++) await start().step(signal);
  const manifest = (await written()).find((name) => name.endsWith('manifest.json'));
  const { files } = JSON.parse(String(await read(manifest)));
  expect(files).toHaveLength(3);
  const lines: string[] = [];
  for (const { key } of files) lines.push(...String(gunzipSync(await read(key))).split('\n'));
  expect(lines.filter(Boolean).sort()).toEqual(keys.map((key) => `"stock","${key}"`));
});

test('an inventory that has lost a file gets no manifest', async () => {
  const { start, written, remove } = await open();
  const work = start();
  await work.step(signal);
  await remove((await written())[0]);
  while ((await work.step(signal)) === 'busy');
  expect(String(work.lastError)).toContain('A data file was deleted');
  expect((await written()).filter((name) => name.includes('manifest'))).toEqual([]);
});
