/** The calls that each request for metadata makes to three replicas. */
import { expect, onTestFinished, test } from 'vitest';
import { noObservers, seededRandom, silentLogger, unlimitedMemory } from '#common';
import { settingsWith } from '#common/testing/settings';
import { TestReplicas } from '../quorum/testing/world.ts';
import { createObjectService } from './create-service.ts';
import { objectSettings } from './settings.ts';

const body = Buffer.alloc(200);

async function start() {
  const world = new TestReplicas();
  const service = createObjectService({
    ...world.cluster(),
    ...{
      clock: world.clock,
      random: seededRandom(2),
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      soleCoordinator: true,
    },
    settings: settingsWith(objectSettings, { inlineBytesMax: 100, partBytesMin: 1 }),
  });
  onTestFinished(() => service.close());
  const { containers } = service;
  const open = async (name: string, system = {}) => {
    await containers.create({ account: 'a', name, system });
    return { container: await containers.open('a', name), name: 'key' };
  };
  /** A read asks two replicas, and a prepare or a write all three. */
  const callsOf = async (request: () => Promise<unknown>) => {
    for (const { calls } of world.devices) calls.clear();
    await world.run(request());
    const sum = (method: string) =>
      world.devices.reduce((all, { calls }) => all + (calls.get(method) ?? 0), 0);
    const counts = {
      reads: sum('readRow') / 2,
      prepares: sum('prepareRow') / 3,
      writes: sum('acceptRow') / 3,
      scans: sum('scanRows'),
      digests: sum('aggregate'),
    };
    return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
  };
  return { ...service, open, callsOf };
}

test('creating and deleting a bucket', async () => {
  const { containers, callsOf } = await start();
  const create = () => containers.create({ account: 'a', name: 'box' });
  expect(await callsOf(create)).toEqual({ reads: 2, prepares: 2, writes: 2 });
  expect(await callsOf(create)).toEqual({ reads: 2 });
  const deletion = await callsOf(() => containers.delete('a', 'box'));
  expect(deletion).toEqual({ reads: 3, prepares: 2, writes: 2, scans: 1, digests: 4 });
});

test('completing an upload of two parts', async () => {
  const { uploads, open, callsOf } = await start();
  const ref = await open('box');
  const upload = { ...ref, uploadId: (await uploads.create(ref, {})).uploadId };
  const parts = await Promise.all(
    [1, 2].map((number) => uploads.putPart({ ...upload, number, body })),
  );
  const completion = await callsOf(() => uploads.complete({ ...upload, parts }));
  expect(completion).toEqual({ reads: 3, prepares: 2, writes: 5, scans: 1, digests: 1 });
});

test('changing and copying an object', async () => {
  const { objects, open, callsOf } = await start();
  const ref = await open('box');
  const put = () => objects.put({ ...ref, body, conditions: { ifNoneMatch: ['*'] } });
  expect(await callsOf(put)).toEqual({ reads: 2, prepares: 1, writes: 1 });
  const update = () => objects.update(ref, (info) => info);
  expect(await callsOf(update)).toEqual({ reads: 1, prepares: 1, writes: 1 });
  const source = await objects.get(ref);
  const copyTo = (name: string) => () => objects.copy({ source, target: { ...ref, name } });
  expect(await callsOf(copyTo(ref.name))).toEqual({ reads: 1, prepares: 1, writes: 1 });
  expect(await callsOf(copyTo('other'))).toEqual({ reads: 3, prepares: 2, writes: 3 });
});

test('adding and deleting versions', async () => {
  const { objects, open, callsOf } = await start();
  const ref = await open('box', { versioning: 'enabled' });
  const versionIds: string[] = [];
  const put = async () =>
    versionIds.push((await objects.put({ ...ref, body })).info.versionId ?? '');
  const remove = () => objects.delete(ref, { versionId: versionIds.shift() ?? '' });
  expect(await callsOf(put)).toEqual({ reads: 1, prepares: 1, writes: 1, scans: 1, digests: 1 });
  expect(await callsOf(put)).toEqual({ reads: 1, prepares: 1, writes: 2 });
  expect(await callsOf(remove)).toEqual({ reads: 2, prepares: 1, writes: 2 });
  expect(await callsOf(remove)).toEqual({ reads: 1, prepares: 2, writes: 4, scans: 1, digests: 1 });
});

test('deleting the current versions of many keys', async () => {
  const { containers, objects, open, callsOf } = await start();
  const { container } = await open('box', { versioning: 'enabled' });
  const put = async (name: string) =>
    (await objects.put({ container, name, body: Buffer.from(name) })).info;
  const older = await put('g');
  const versions = await Promise.all([...'abcdefgh'].map(put));
  const remove = ({ name, versionId = '' }: typeof older) =>
    objects.delete({ container, name }, { versionId });
  // The first four scan alone.
  expect(await callsOf(() => Promise.all(versions.map(remove)))).toMatchObject({ scans: 5 });
  const { entries } = await containers.listVersions(container, { limit: 10 });
  expect(entries).toHaveLength(1);
  expect((await objects.get({ container, name: 'g' })).info.versionId).toBe(older.versionId);
});
