/** Verification names exactly the objects whose replicas or fragments were destroyed. */

import { afterEach, beforeEach, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { Container } from '#objects';
import { onHardDisk } from '../../quorum/testing/hard-disk.ts';
import { blobBytes, type VerifiedStore, verifiedStore } from './testing/verified-store.ts';
import { Verifier } from './verifier.ts';

let store: VerifiedStore;
beforeEach(async () => {
  store = await verifiedStore();
});
afterEach(() => store.close());

const signal = new AbortController().signal;
const bucket = async (name: string, more: object = {}) =>
  (await store.objects.containers.create({ account: 'AUTH_p', name, ...more })).container;
const write = (container: Container, name: string, bytes = blobBytes) =>
  store.objects.objects.put({ container, name, body: Buffer.alloc(bytes, name) });
const put = async (container: Container, name: string) =>
  (await store.added(() => write(container, name))).flat();

async function runFor(seconds: number, verifier = store.verifier) {
  await store.clock.advance(seconds * 1000);
  while ((await verifier.step(signal)) !== 'idle');
  return verifier.status();
}

test('lost, unavailable and degraded are told apart, for replicas and fragments', async () => {
  const [plain, coded] = [await bucket('plain'), await bucket('coded', { policy: 'cold' })];
  for (const container of [plain, coded]) {
    await put(container, 'intact');
    await store.destroy((await put(container, 'thin')).slice(0, 2));
    await store.destroy((await put(container, 'gone')).slice(0, 3));
  }
  for (const { device, key } of await put(plain, 'rotten'))
    store.world.memory(device).damageBlob(key);
  const { names, counts } = await store.verify();
  expect(names).toEqual([
    'degraded: object coded/thin',
    'degraded: object plain/thin',
    'lost: object coded/gone',
    'lost: object plain/gone',
    'lost: object plain/rotten',
  ]);
  expect(counts).toMatchObject({ buckets: 2, objects: 7, lost: 3, degraded: 2 });
  store.world.away.add(0);
  const during = await store.verify({ name: 'coded' });
  expect(during.names).toContain('unavailable: object coded/gone');
  expect(during.names).toContain('degraded: object coded/intact');
  expect(during.counts.lost).toBe(0);
  expect(store.verifier.status().lost).toBe(3);
});

test('fragments on other devices count, and unreferenced ones are no damage', async () => {
  const container = await bucket('coded', { policy: 'cold' });
  for (const { device, key } of await put(container, 'moved')) {
    const bytes = await store.world.memory(device).readBlob(key, 0, blobBytes);
    await store.world.memory((device + 1) % 6).putBlob(key, [bytes], {});
    await store.destroy([{ device, key }]);
  }
  const deleted = await put(container, 'deleted');
  await store.objects.objects.delete({ container, name: 'deleted' });
  await store.destroy(deleted.slice(1));
  expect((await store.verify()).names).toEqual(['degraded: object coded/moved']);
});

test('versions, parts, ranges, small objects, images and backups are named', async () => {
  const { uploads } = store.objects;
  const container = await bucket('box', { system: { versioning: 'enabled' } });
  const ids: (string | undefined)[] = [];
  for (const isLost of [true, false, true]) {
    const [copies] = await store.added(async () =>
      ids.push((await write(container, 'v')).info.versionId),
    );
    if (isLost) await store.destroy(copies);
  }
  const plain = await bucket('plain');
  const upload = async (name: string) => {
    const ref = {
      container: plain,
      ...(await uploads.create({ container: plain, name }, {})),
    };
    const parts: { number: number; etag: string }[] = [];
    for (const number of [1, 2, 3]) {
      const body = Buffer.alloc(2000, number);
      const [copies] = await store.added(async () =>
        parts.push(await uploads.putPart({ ...ref, number, body })),
      );
      if (number === 2) await store.destroy(copies);
    }
    return { ...ref, parts };
  };
  const open = await upload('open');
  await uploads.complete(await upload('whole'));
  await write(plain, 'small', 10);
  const key = { table: 'object', partition: `${plain.id}/0`, sort: 'small' };
  const hash = store.world.hasher.ofPartition(key.table, key.partition);
  for (const device of store.world.memories) device.damageRow({ ...key, hash });
  const id = '12345678-1234-1234-1234-123456789abc';
  await store.destroy(await put(plain, `volume_${id}/backup_${id}/00000001`));
  for (const name of ['images', 'volumes'])
    await store.destroy(await put(await bucket(name, { account: 'AUTH_service' }), 'content'));
  const { names, findings } = await store.verify({ deep: true });
  expect(names).toEqual([
    `lost: backup ${id} of volume ${id}, in the object plain/volume_${id}/backup_${id}/00000001`,
    `lost: current version ${ids[2]} of box/v`,
    'lost: image debian (image-1)',
    'lost: object plain/small',
    'lost: object plain/whole',
    `lost: part 2 of the upload ${open.uploadId} to plain/open`,
    `lost: version ${ids[0]} of box/v`,
  ]);
  expect(findings.find(({ key }) => key === 'whole')?.ranges).toEqual([[2000, 2000]]);
  expect((await store.verify()).names).toEqual(names);
});

test('an object that is deleted or replaced during the check is not reported', async () => {
  const container = await bucket('box');
  const copies = [...(await put(container, 'deleted')), ...(await put(container, 'replaced'))];
  const { tables } = store.cluster;
  const list: typeof tables.list = async (request) => {
    const page = await tables.list(request);
    if (request.table !== 'object') return page;
    await store.objects.objects.delete({ container, name: 'deleted' });
    await write(container, 'replaced');
    await store.destroy(copies);
    return page;
  };
  const cluster = { ...store.cluster, tables: { ...tables, list, get: tables.get.bind(tables) } };
  const { names, counts } = await store.verify(
    {},
    await Verifier.open({ ...store.parts, cluster }),
  );
  expect([names, counts.objects]).toEqual([[], 2]);
});

test('no object is missed or named twice while its bucket is resharded between batches', async () => {
  const container = await bucket('box');
  const lost: string[] = [];
  for (let n = 100; n < 260; n++) {
    if (n % 20 === 0) await store.destroy(await put(container, `${n}`));
    else await write(container, `${n}`, 10);
    if (n % 20 === 0) lost.push(`${n}`);
  }
  const { shards, containers } = store.objects;
  const keys: unknown[] = [];
  let page: Awaited<ReturnType<Verifier['verify']>> | undefined;
  let [batches, nowMs] = [0, 0];
  // Each page takes a batch's whole time.
  store.clock.monotonicMs = () => nowMs;
  do {
    if ((await shards.moving()).length === 0)
      await shards.spread(await containers.open('AUTH_p', 'box'), 2 + batches);
    await shards.work.step(signal);
    page = await store.verifier.verify({ deep: true, after: page?.next }, () => {
      nowMs += 2000;
    });
    keys.push(...page.findings.map(({ key }) => key));
    batches += 1;
  } while (page.next !== undefined);
  expect([keys, page.counts.objects]).toEqual([lost, 160]);
  expect(batches).toBeGreaterThan(4);
});

test('an unknown name is an error, and without a quorum nothing counts as intact', async () => {
  await put(await bucket('box'), 'a');
  await expect(store.verify({ name: 'bo' })).rejects.toMatchObject({ code: 'nothing-to-verify' });
  await expect(store.verify({ name: 'box', projectId: 'q' })).rejects.toThrow(
    withCode('nothing-to-verify'),
  );
  for (const device of [0, 1, 2, 3, 4]) store.world.away.add(device);
  const { findings } = await store.verify();
  expect(findings.map(({ kind, state }) => [kind, state])).toContainEqual([
    'cluster',
    'unavailable',
  ]);
});

test('a forecast names the buckets that lose data, from rows without a quorum', async () => {
  for (const container of [await bucket('plain'), await bucket('coded', { policy: 'cold' })])
    for (const name of ['a', 'b']) await put(container, name);
  for (const device of [0, 1, 3]) store.world.away.add(device);
  const [line, ...rest] = await store.verifier.forecast(new Set([4]));
  expect([line, rest.length]).toEqual(['bucket coded of project p: 2 of 2 objects', 1]);
  expect((await store.verify({ assumeLost: true })).names).toEqual([
    'lost: object coded/a',
    'lost: object coded/b',
  ]);
  expect(store.verifier.status().lost).toBeNull();
});

test('the background check runs for a reason, and findings last until their remedy', async () => {
  const container = await bucket('box');
  const copies = await put(container, 'a');
  expect(store.verifier.status()).toMatchObject({ state: 'due', lost: null, completedAt: null });
  expect(await runFor(5)).toMatchObject({ state: 'current', lost: 0 });
  await store.destroy(copies);
  store.world.calls.clear();
  expect(await runFor(3600)).toMatchObject({ lost: 0 });
  expect(store.world.calls.size).toBe(0);
  store.suspicions.push('a failed read');
  expect(await runFor(1)).toMatchObject({ lost: 1, findings: [{ bucket: 'box', key: 'a' }] });
  const restarted = await Verifier.open(store.parts);
  expect(restarted.status()).toMatchObject({ state: 'due', lost: 1 });
  await write(container, 'a');
  expect(await runFor(4, restarted)).toMatchObject({ lost: 0, findings: [] });
  await store.parts.cursors.save('verification', 'pileus-verification 1 0\n{');
  expect((await Verifier.open(store.parts)).status().lost).toBeNull();
});

test('after an accepted loss the count is unknown until everything was judged', async () => {
  await store.destroy((await put(await bucket('coded', { policy: 'cold' }), 'a')).slice(1, 3));
  expect(await runFor(5)).toMatchObject({ lost: 0 });
  store.world.away.add(0);
  await store.verifier.noteAcceptedLoss();
  expect(await runFor(0)).toMatchObject({ lost: null, unavailable: 1, isLossUnchecked: true });
  store.world.away.clear();
  store.world.replace(0);
  expect(await runFor(5)).toMatchObject({ lost: 1, unavailable: 0, isLossUnchecked: false });
});

test('more losses than are listed are counted, and listed as others are remedied', async () => {
  const container = await bucket('box');
  for (const name of ['a', 'b', 'c']) await store.destroy(await put(container, name));
  const settings = { ...store.parts.settings, irreparableMax: 2 };
  const verifier = await Verifier.open({ ...store.parts, settings });
  expect(await runFor(5, verifier)).toMatchObject({
    lost: 3,
    findings: [{ key: 'a' }, { key: 'b' }],
  });
  await store.objects.objects.delete({ container, name: 'a' });
  expect(await runFor(5, verifier)).toMatchObject({
    lost: 2,
    findings: [{ key: 'b' }, { key: 'c' }],
  });
});

test('a deep check of hard disks reads every replica, and finds a corrupt one', async () => {
  const plain = await bucket('plain');
  for (const name of ['a', 'b', 'c']) await put(plain, name);
  const lengths = store.world.memories.map((memory) => onHardDisk(memory));
  expect((await store.verify({ deep: true })).names).toEqual([]);
  expect(lengths.flat()).toEqual(new Array(9).fill(blobBytes));
  for (const { device, key } of (await put(plain, 'rotten')).slice(0, 1))
    store.world.memory(device).damageBlob(key);
  expect((await store.verify({ deep: true })).names).toEqual(['degraded: object plain/rotten']);
});
