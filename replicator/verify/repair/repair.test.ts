/** Lost objects return from a real backup, under their own versions. */

import { afterEach, assert, beforeEach, expect, test } from 'vitest';
import { Failure } from '#common';
import {
  BucketContents,
  type Container,
  containerLockField,
  type EncryptionRequest,
  type PutObject,
  withVersioning,
} from '#objects';
import { readAll } from '../../../objects/object-service.contract.ts';
import { backupOf } from '../testing/backup-of.ts';
import { blobBytes, type VerifiedStore, verifiedStore } from '../testing/verified-store.ts';

let store: VerifiedStore;
let backup: Awaited<ReturnType<typeof backupOf>>;
beforeEach(async () => {
  store = await verifiedStore({ compresses: true });
  backup = await backupOf(store);
});
afterEach(() => store.close());

const { signal } = new AbortController();
const customerKey = Buffer.alloc(32, 9);
const noise = (bytes = 2.5 * blobBytes) => store.world.random.bytes(bytes);
const bucket = async (name: string, more: object = {}) =>
  (await store.objects.containers.create({ account: 'AUTH_p', name, ...more })).container;
const put = (container: Container, name: string, body: Buffer, more: Partial<PutObject> = {}) =>
  store.added(() => store.objects.objects.put({ container, name, body, ...more }));
const keyed = async (request: EncryptionRequest) => ({
  encryption: await store.objects.encryption.forWrite(request),
});
const get = (container: Container, name: string, options = {}) =>
  store.objects.objects.get({ container, name }, options);
const has = async (container: Container, name: string, body: Buffer, options = {}) =>
  (await readAll(await get(container, name, options))).equals(body);

async function runFor(seconds: number) {
  await store.clock.advance(seconds * 1000);
  while ((await store.verifier.step(signal)) !== 'idle');
  return store.verifier.status();
}

async function putParts(container: Container, name: string, bodies: Buffer[], system = {}) {
  const { uploads } = store.objects;
  const { uploadId } = await uploads.create({ container, name }, { system });
  const ref = { container, name, uploadId };
  return await store.added(async () => {
    const parts = [];
    for (const [at, body] of bodies.entries())
      parts.push(await uploads.putPart({ ...ref, number: at + 1, body }));
    await uploads.complete({ ...ref, parts });
  });
}

test.each([
  ['one blob', (blobs: unknown[]) => [blobs.length - 1]],
  ['all blobs', (blobs: unknown[]) => [...blobs.keys()]],
])('every kind of object returns unchanged, after the loss of %s', async (_, choose) => {
  const [plain, coded] = [await bucket('plain'), await bucket('coded', { policy: 'cold' })];
  const [body, text] = [noise(), Buffer.alloc(2.5 * blobBytes, 'a line of text\n')];
  const halves = [body.subarray(0, 100_000), body.subarray(100_000)];
  const ofParts = (await keyed({ kind: 'AES256' })).encryption.fields;
  const written = [
    await put(plain, 'plain', body),
    await put(plain, 'text', text),
    await put(plain, 'sse', body, await keyed({ kind: 'AES256' })),
    await put(plain, 'sse-c', body, await keyed({ kind: 'SSE-C', customerKey })),
    await putParts(plain, 'parts', halves),
    await putParts(plain, 'sse-parts', halves, ofParts),
    await put(coded, 'coded', noise(2 * blobBytes).fill(body)),
  ];
  const before = await get(plain, 'text');
  expect(before.origin?.blobs.every((blob) => 'storedLength' in blob)).toBe(true);
  await backup.run();
  for (const blobs of written) for (const at of choose(blobs)) await store.destroy(blobs[at]);

  const { names, counts } = await store.verify();
  expect([names, counts.lost, counts.repaired]).toEqual([[], 0, 7]);
  for (const name of ['plain', 'sse', 'parts', 'sse-parts'])
    expect(await has(plain, name, body)).toBe(true);
  expect(await has(plain, 'text', text)).toBe(true);
  expect(await has(plain, 'sse-c', body, { customerKey })).toBe(true);
  expect(await has(coded, 'coded', body.subarray(0, 2 * blobBytes))).toBe(true);
  const after = await get(plain, 'text');
  expect([after.info, after.origin?.blobs]).toEqual([before.info, before.origin?.blobs]);
  expect((await store.verify({ deep: true })).counts).not.toHaveProperty('repaired');
});

test('a locked noncurrent version returns in the background, and status says from where', async () => {
  const system = { ...withVersioning({}, 'enabled'), [containerLockField]: '' };
  const [safe, body] = [await bucket('safe', { system }), noise()];
  const lock = { 'lock-mode': 'COMPLIANCE', 'lock-until': '9999999999' };
  const blobs = await put(safe, 'ledger', body, { system: lock });
  const { versionId } = (await get(safe, 'ledger')).info;
  await put(safe, 'ledger', noise());
  await backup.run();
  for (const { device, key } of blobs.flat()) store.world.memory(device).damageBlob(key);
  expect(await runFor(5)).toMatchObject({
    lost: 0,
    repairs: [{ key: 'ledger', versionId, from: 'the off-site backup' }],
  });
  expect(await has(safe, 'ledger', body, { versionId })).toBe(true);
});

test('an object in a corrupt row returns under the same version of that row', async () => {
  const [box, small] = [await bucket('box'), noise(500)];
  await put(box, 'small', small);
  await backup.run();
  const contents = new BucketContents(store.cluster.tables, store.clock);
  const find = () => contents.find(box, { kind: 'object', name: 'small', order: '' });
  const item = (await find()) ?? assert.fail();
  for (const ref of await contents.locate(box, item)) {
    const hash = store.world.hasher.ofPartition(ref.table, ref.partition);
    for (const device of store.world.memories) device.damageRow({ ...ref, hash });
  }
  await expect(get(box, 'small')).rejects.toThrow(Failure);
  expect(await runFor(5)).toMatchObject({ lost: 0, repairs: [{ key: 'small' }] });
  expect([await has(box, 'small', small), (await find())?.row]).toEqual([true, item.row]);
});

test('a deep check finds frames that were damaged before they were stored', async () => {
  const [box, text] = [await bucket('box'), Buffer.alloc(blobBytes, 'a line of text\n')];
  const damage = async (name: string) => {
    const [replicas = []] = await put(box, name, text);
    const id = replicas[0]?.key.id ?? '';
    return async () => {
      const bytes = Buffer.from(await store.cluster.blobs.read(id, 0, blobBytes)).fill(1, 20, 24);
      await store.destroy(replicas);
      await store.cluster.blobs.put([bytes], { id });
    };
  };
  const saved = await damage('saved');
  await backup.run();
  await saved();
  await (await damage('newer'))();
  const { names, counts } = await store.verify({ deep: true });
  expect([names, counts.repaired]).toEqual([['lost: object box/newer'], 1]);
  expect([await has(box, 'saved', text), (await runFor(5)).lost]).toEqual([true, 1]);
});

test('with too few devices for its code, an object gets other blobs', async () => {
  const system = withVersioning({}, 'enabled');
  const [coded, body] = [await bucket('coded', { policy: 'cold', system }), noise(2 * blobBytes)];
  await put(coded, 'k', body);
  const { info, origin } = await get(coded, 'k');
  await put(coded, 'k', noise(10));
  await backup.run();
  await store.cluster.blobs.delete(origin?.blobs[1]?.id ?? '');
  const { blobs } = store.objects.internals.context;
  const putReplicas = blobs.put.bind(blobs);
  blobs.put = (chunks) => putReplicas(chunks);
  expect((await store.verify()).counts).toMatchObject({ lost: 0, repaired: 1 });
  const { versionId } = info;
  expect(await has(coded, 'k', body, { versionId })).toBe(true);
  expect((await get(coded, 'k', { versionId })).info).toEqual(info);
});

test('a deletion is advised only once no place may have a copy', async () => {
  const [box, body] = [await bucket('box'), noise()];
  const kept = await put(box, 'kept', body);
  await put(box, 'newer', noise());
  await backup.run();
  await store.destroy([...kept, ...(await put(box, 'newer', noise()))].flat());
  const { list } = backup.files;
  backup.files.list = () =>
    Promise.reject(new Failure('unreachable', 'backup-target-away', 'Away'));
  const waiting = {
    obstacle: expect.stringContaining('Away'),
    remedy: expect.stringMatching(/^keep it/),
  };
  expect((await runFor(5)).findings).toMatchObject([waiting, waiting]);
  backup.files.list = list;
  expect(await runFor(5)).toMatchObject({
    repairs: [{ key: 'kept' }],
    findings: [
      {
        key: 'newer',
        noCopyIn: ['the off-site backup'],
        remedy: expect.stringContaining('delete'),
      },
    ],
  });
  expect(await has(box, 'kept', body)).toBe(true);
});

test('bytes that do not match the row are not stored, and the next place is tried', async () => {
  const [box, body] = [await bucket('box'), noise()];
  const [, middle] = await put(box, 'k', body);
  await store.destroy(middle);
  async function* read(_offset: number, length: number) {
    yield Buffer.alloc(length);
  }
  async function* copies() {
    yield { read };
  }
  store.sources.versions.unshift(async () => [{ name: 'region oslo', copies }]);
  const stored = await store.added(async () => {
    expect((await store.verify()).findings).toMatchObject([
      { copiesIn: ['region oslo'], obstacle: expect.stringContaining('does not match the ETag') },
    ]);
  });
  expect(stored).toEqual([]);
  await store.destroy((await put(box, 'k', body).finally(backup.run))[1]);
  expect((await store.verify()).counts).toMatchObject({ lost: 0, repaired: 1 });
});
