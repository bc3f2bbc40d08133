/** A blob is deleted promptly only on a statement that its holder was the only or last one. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import type { RowRef } from '#quorum';
import { BlobShares } from './blobs/blob-shares.ts';
import { createObjectService } from './create-service.ts';
import { patterned, readAll } from './object-service.contract.ts';
import { reinstateVersion } from './restore/reinstate-version.ts';
import { encodeJsonRow } from './rows/json-row.ts';
import { decodeObjectRow, noEpoch } from './rows/object-row.ts';
import { objectValue } from './rows/object-value.ts';
import { objectRef } from './rows/tables.ts';
import { objectSettings } from './settings.ts';
import { createMemoryCluster } from './testing/memory-cluster.ts';
import { BucketContents, type StoredItem } from './verify/bucket-contents.ts';
import { ItemOpener } from './verify/item-opener.ts';

const settings = { ...defaultsOf(objectSettings), inlineBytesMax: 100, partBytesMin: 1 };
const body = patterned(200, 3);
const noBody = Buffer.alloc(0);
const shareOf = (id: string): RowRef => ({ table: 'blob-share', partition: id, sort: '' });

async function start(system = {}) {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1), clock);
  const map: { lossEpoch?: number } = {};
  const service = createObjectService({
    ...{
      ...cluster,
      clock,
      settings,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
      random: seededRandom(2),
    },
    ...{ soleCoordinator: true, lossEpoch: () => map.lossEpoch },
  });
  onTestFinished(() => service.close());
  const { objects, uploads, internals } = service;
  const { container } = await service.containers.create({ account: 'a', name: 'c', system });
  const at = (name: string) => ({ container, name });
  const blobCount = () => clock.advance(200_000).then(() => cluster.stored.size);
  return {
    ...{ cluster, map, service, objects, at, blobCount, context: internals.context },
    put: (name: string) => objects.put({ ...at(name), body }),
    putInParts: async (name: string) => {
      const upload = { ...at(name), uploadId: (await uploads.create(at(name), {})).uploadId };
      const parts = [await uploads.putPart({ ...upload, number: 1, body })];
      return await uploads.complete({ ...upload, parts });
    },
    copy: async (from: string, to: string, choice = {}) =>
      await objects.copy({ source: await objects.get(at(from), choice), target: at(to) }),
    drop: (name: string, choice = {}) => objects.delete(at(name), choice).then(blobCount),
    read: async (name: string) => await readAll(await objects.get(at(name))),
    loseShareRows: () =>
      Promise.all([...cluster.stored.keys()].map((id) => cluster.tables.delete(shareOf(id)))),
    verify: async (meanwhile?: () => Promise<unknown>) => {
      const { tables } = cluster;
      const isReadable = async () => true;
      const opener = new ItemOpener(service.internals.context, {
        objects: service,
        tables,
        isForecast: false,
        readsSegments: true,
        isReadable,
      });
      const items: StoredItem[] = [];
      const all = { after: undefined, limit: 9 };
      for await (const page of new BucketContents(tables, clock).pages(container, all))
        items.push(...page.items);
      await meanwhile?.();
      for (const item of items) await opener.check(container, item);
    },
    /** Rewrites the row as earlier releases wrote it. */
    age: async (name: string) => {
      const ref = objectRef(container, name);
      await internals.context.tables.update(ref, (stored) => {
        if (stored === undefined) throw new Error(`no ${name}`);
        const row = decodeObjectRow(stored);
        const blobs = row.blobs.map(({ id, length }) => ({ id, length }));
        return objectValue({ ...row, blobs }, noBody);
      });
    },
  };
}
type World = Awaited<ReturnType<typeof start>>;

const ways: Record<string, (w: World) => Promise<unknown>> = {
  copy: (w) => w.copy('source', 'other'),
  link: (w) => w.objects.link(w.at('source'), w.at('other')),
  image: (w) => w.objects.lend({ sources: [w.at('source')], target: w.at('other') }),
};

describe.for(Object.entries(ways))('with a %s', ([, share]) => {
  test.for([
    ['put', 'source', 'other'],
    ['put', 'other', 'source'],
    ['putInParts', 'source', 'other'],
  ] as const)('a lost share row permits no deletion: %s, delete %s', async ([how, gone, kept]) => {
    const w = await start();
    await w[how]('source');
    await share(w);
    await w.objects.update(w.at('source'), () => ({ metadata: { a: '1' } }));
    await w.loseShareRows();
    expect(await w.drop(gone)).toBe(1);
    expect(await w.read(kept)).toEqual(body);
  });

  test('a share row that is written again does not claim to list all holders', async () => {
    const w = await start();
    await w.put('source');
    await share(w);
    await w.loseShareRows();
    await w.copy('source', 'third');
    expect([await w.drop('source'), await w.drop('third')]).toEqual([1, 1]);
    expect(await w.read('other')).toEqual(body);
  });

  test('a source of an earlier release stays after an accepted loss', async () => {
    const w = await start();
    await w.put('source');
    await share(w);
    await w.age('source');
    await w.loseShareRows();
    w.map.lossEpoch = 7;
    await w.copy('source', 'third');
    expect([await w.drop('third'), await w.drop('source')]).toEqual([1, 1]);
    expect(await w.read('other')).toEqual(body);
  });
});

test('a row of an earlier release states nothing, so its blobs are left to the collector', async () => {
  const w = await start();
  await w.put('old');
  await w.age('old');
  w.cluster.pinned.set('converted', (await w.objects.get(w.at('old'))).origin?.blobs ?? []);
  expect(await w.drop('old')).toBe(1);
});

test('a listing shows the checksum of a row that states its sole holder', async () => {
  const w = await start();
  const checksums = { crc32: 'AAAAAA==' };
  await w.objects.put({ ...w.at('a'), body, checksums });
  const { entries } = await w.service.containers.list(w.at('a').container, { limit: 1 });
  expect(entries).toMatchObject([{ checksums }]);
});

test('a borrower of an earlier release deletes nothing without a share row', async () => {
  const w = await start();
  await w.put('source');
  await w.copy('source', 'other');
  await w.age('other');
  await w.loseShareRows();
  expect(await w.drop('other')).toBe(1);
});

test.for(['copy', 'restore'])('a noncurrent version states that a %s shares it', async (way) => {
  const w = await start({ versioning: 'enabled' });
  const { versionId = '' } = (await w.put('source')).info;
  const { versionId: ifCurrent = '' } = await w.objects.delete(w.at('source'));
  if (way === 'copy') await w.copy('source', 'source', { versionId });
  else await reinstateVersion(w.context, { ...w.at('source'), versionId, ifCurrent });
  await w.copy('source', 'other');
  await w.drop('source', { versionId: (await w.objects.head(w.at('source'))).versionId });
  await w.loseShareRows();
  expect(await w.drop('source', { versionId })).toBe(1);
  expect(await w.read('other')).toEqual(body);
});

test('sharing changes nothing that a client sees of a locked source', async () => {
  const w = await start({ versioning: 'enabled' });
  const system = { 'lock-mode': 'COMPLIANCE', 'lock-until': String(2 ** 52) };
  const { info } = await w.objects.put({ ...w.at('source'), body, system });
  await w.blobCount();
  await w.copy('source', 'other');
  expect([await w.objects.head(w.at('source')), await w.blobCount()]).toEqual([info, 1]);
});

test('an accepted loss voids earlier statements, also those in the queue, and no later one', async () => {
  const w = await start();
  for (const name of ['plain', 'queued', 'lender']) await w.put(name);
  await w.putInParts('parts');
  await w.copy('lender', 'copy');
  await w.objects.delete(w.at('queued'));
  w.map.lossEpoch = 7;
  for (const name of ['plain', 'parts', 'lender', 'copy']) expect(await w.drop(name)).toBe(4);
  for (const name of ['plain', 'lender']) await w.put(name);
  await w.putInParts('parts');
  await w.copy('lender', 'copy');
  const refused = w.objects.put({ ...w.at('refused'), body, expectedMd5: '0' });
  await expect(refused).rejects.toMatchObject({ code: 'md5-mismatch' });
  const counts = [];
  for (const name of ['plain', 'parts', 'lender', 'copy']) counts.push(await w.drop(name));
  expect(counts).toEqual([6, 5, 5, 4]);
});

test('a share row of release 0.5 may miss the owner, so its last holder deletes nothing', async () => {
  const w = await start();
  await w.put('source');
  await w.copy('source', 'other');
  await w.age('source');
  const [id = ''] = w.cluster.stored.keys();
  const stored = await w.cluster.tables.get(shareOf(id));
  const keys = Object.keys(JSON.parse(String(stored?.meta.subarray(2))).borrowers);
  const borrowers = Object.fromEntries(
    keys.filter((key) => key.includes('other')).map((key) => [key, '']),
  );
  const meta = encodeJsonRow('s', { owner: 0, borrowers });
  await w.cluster.tables.put(shareOf(id), { meta, bytes: 0, body: noBody });
  expect(await w.drop('other')).toBe(1);
  expect(await w.read('source')).toEqual(body);
});

test("verification restores the holder that keeps a blob from an earlier release's source", async () => {
  const w = await start();
  await w.put('source');
  await w.copy('source', 'other');
  await w.age('source');
  await w.loseShareRows();
  await w.verify();
  expect(await w.drop('source')).toBe(1);
});

test('verification changes no intact share row, and restores no deleted holder', async () => {
  const w = await start();
  await w.put('source');
  await w.copy('source', 'other');
  await w.verify();
  await w.verify(() => w.drop('other'));
  expect(await w.drop('source')).toBe(0);
});

test('share rows match their golden files', async () => {
  const { tables } = createMemoryCluster(seededRandom(1));
  const golden = (name: string) => fs.readFileSync(join(import.meta.dirname, 'rows/golden', name));
  const id = '00112233445566778899aabbccddeeff';
  const holder = (sort: string, claim: string) => ({
    table: 'object',
    partition: 'c0ffee',
    sort,
    claim,
  });
  const shares = new BlobShares(tables);
  const [lender, borrower] = [holder('one', ''), holder('zwei "2"', 'copy-00')];
  await shares.add([{ id, length: 1, soleIn: 7 }], { lender, borrower, frees: false });
  expect((await tables.get(shareOf(id)))?.meta).toEqual(golden('blob-share-v1-complete.bin'));
  const release = (one: typeof lender) => shares.release(id, one, noEpoch);
  expect([await release(lender), await release(lender)]).toEqual([noEpoch, noEpoch]);
  expect(await release(borrower)).toBe(7);

  await tables.put(shareOf(id), { meta: golden('blob-share-v1.bin'), bytes: 0, body: noBody });
  for (const sort of ['one', 'zwei "2"']) expect(await release(holder(sort, '1'))).toBe(noEpoch);
  expect(await tables.get(shareOf(id))).toBeUndefined();
});

test('the fixture reports the deletion of a blob that a row, a part or a pin names', async () => {
  const w = await start();
  const losses: string[] = [];
  w.cluster.onLoss = (message) => losses.push(message);
  await w.put('source');
  const upload = {
    ...w.at('u'),
    uploadId: (await w.service.uploads.create(w.at('u'), {})).uploadId,
  };
  await w.service.uploads.putPart({ ...upload, number: 1, body });
  w.cluster.pinned.set('volume', [await w.cluster.blobs.put([body])]);
  await w.cluster.blobs.put([body]);
  for (const id of [...w.cluster.stored.keys()]) await w.cluster.blobs.delete(id);
  expect(losses.map((text) => /while (the pin|\S+)/.exec(text)?.[1])).toEqual([
    'object',
    'upload-part',
    'the pin',
  ]);
});
