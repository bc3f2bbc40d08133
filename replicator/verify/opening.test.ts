/** Verification names the objects whose own data is intact, but which a GET cannot open. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Container, type EncryptionRequest, manifestField, type ObjectInfo } from '#objects';
import { blobBytes, type VerifiedStore, verifiedStore } from './testing/verified-store.ts';

let store: VerifiedStore;
beforeEach(async () => {
  store = await verifiedStore();
});
afterEach(() => store.close());

const bucket = async (name: string, more: object = {}) =>
  (await store.objects.containers.create({ account: 'AUTH_p', name, ...more })).container;

async function put(container: Container, name: string, bytes: number, by?: EncryptionRequest) {
  const encryption = by && (await store.objects.encryption.forWrite(by));
  const body = Buffer.alloc(bytes, name);
  return (
    await store.objects.objects.put({ container, name, body, ...(encryption && { encryption }) })
  ).info;
}

async function loseKey(partition: string) {
  const { tables } = store.cluster;
  for (const { version } of await store.objects.keys.list(partition))
    await tables.update({ table: 'object-key', partition, sort: `${version}` }, () => 'delete');
}

/** The segments are in the container `parts`. */
async function putManifest(container: Container, name: string, segments: readonly ObjectInfo[]) {
  const listed = segments.map(({ name, etag, size, system }) => ({
    name: `/parts/${name}`,
    hash: system['slo-etag'] ?? etag,
    bytes: Number(system['slo-size'] ?? size),
  }));
  const size = listed.reduce((sum, { bytes }) => sum + bytes, 0);
  const system = { 'slo-size': `${size}`, 'slo-etag': 'ab'.repeat(16) };
  const body = Buffer.from(JSON.stringify(listed));
  return (await store.objects.objects.put({ container, name, body, kind: 'slo', system })).info;
}

test('objects, versions and parts whose data key is lost are named, though it is still cached', async () => {
  const container = await bucket('box');
  const versioned = await bucket('history', { system: { versioning: 'enabled' } });
  await put(container, 'small', 10, { kind: 'AES256' });
  await put(container, 'swift', 10, { kind: 'AES256', metadata: true });
  await put(container, 'kms', blobBytes, { kind: 'aws:kms', keyName: 'gone' });
  await put(container, 'kept', blobBytes, { kind: 'aws:kms', keyName: 'kept' });
  await put(container, 'customer', 10, { kind: 'SSE-C', customerKey: Buffer.alloc(32) });
  const { versionId } = await put(versioned, 'k', 10, { kind: 'AES256' });
  await put(versioned, 'k', 10);
  const { fields: system } = await store.objects.encryption.forWrite({ kind: 'AES256' });
  const ref = { container, name: 'open' };
  const { uploadId } = await store.objects.uploads.create(ref, { system });
  await store.objects.uploads.putPart({ ...ref, uploadId, number: 1, body: Buffer.alloc(200) });
  expect(await store.verify()).toMatchObject({ names: [], counts: { objects: 8, unopened: 1 } });

  for (const name of ['default', 'gone']) await loseKey(name);
  const { names, findings } = await store.verify();
  expect(names).toEqual([
    'lost: object box/kms',
    'lost: object box/small',
    'lost: object box/swift',
    `lost: part 1 of the upload ${uploadId} to box/open`,
    `lost: version ${versionId} of history/k`,
  ]);
  expect(findings.find(({ key }) => key === 'kms')).toMatchObject({
    lacks: 'key',
    cause: expect.stringContaining('of the data key gone is missing'),
    remedy: expect.stringMatching(/secrets\/salt.*upload it again/),
  });
  expect(store.verifier.status()).toMatchObject({ lost: 5 });
  expect((await store.verify({ assumeLost: true })).names).toEqual(names);
  store.world.away.add(0);
  expect((await store.verify()).counts).toMatchObject({ lost: 0, unavailable: 5 });
});

test('a large object is named if any segment is missing, changed, destroyed or without its key', async () => {
  const [container, parts] = [await bucket('box'), await bucket('parts')];
  const good = await put(parts, 'good', blobBytes);
  const segments = new Map([
    ['deleted', await put(parts, 'deleted', 10)],
    ['changed', await put(parts, 'changed', 10)],
    ['keyless', await put(parts, 'keyless', 10, { kind: 'AES256' })],
  ]);
  const copies = await store.added(async () =>
    segments.set('destroyed', await put(parts, 'destroyed', blobBytes)),
  );
  await putManifest(container, 'whole', [good, good]);
  for (const [name, segment] of segments) await putManifest(container, name, [good, segment]);
  await putManifest(container, 'nested', [
    await putManifest(parts, 'inner', [...segments.values()]),
  ]);
  for (const prefix of ['parts/go', 'parts/des', 'nowhere/a'])
    await store.objects.objects.put({
      container,
      name: `of ${prefix}`,
      body: Buffer.alloc(0),
      kind: 'dlo',
      system: { [manifestField]: prefix },
    });
  expect((await store.verify()).names).toEqual([]);

  await store.objects.objects.delete({ container: parts, name: 'deleted' });
  await put(parts, 'changed', 11);
  await loseKey('default');
  await store.destroy(copies.flat());
  const { findings } = await store.verify({ name: 'box' });
  expect(new Set(findings.map(({ state, lacks }) => `${state} ${lacks}`))).toEqual(
    new Set(['lost segment']),
  );
  expect(Object.fromEntries(findings.map(({ key, cause }) => [key, cause]))).toEqual({
    changed: 'The segment /parts/changed is missing or has changed',
    deleted: 'The segment /parts/deleted is missing or has changed',
    destroyed: 'The segment /parts/destroyed lacks some of its data',
    keyless: expect.stringContaining('The segment /parts/keyless lacks its key'),
    nested: 'The segment /parts/deleted is missing or has changed',
  });

  await put(parts, 'deleted', 10);
  const after = await store.verify({ name: 'box' });
  expect(after.names).not.toContain('lost: object box/deleted');
});

test("a segment that its owner deleted affects the cloud's health only after an accepted loss", async () => {
  const [container, parts] = [await bucket('box'), await bucket('parts')];
  await putManifest(container, 'large', [await put(parts, 'segment', 10)]);
  await store.objects.objects.delete({ container: parts, name: 'segment' });
  const checkInBackground = async () => {
    const { signal } = new AbortController();
    await store.clock.advance(60_000);
    while ((await store.verifier.step(signal)) !== 'idle');
    return store.verifier.status().lost;
  };
  expect(await checkInBackground()).toBe(0);
  expect((await store.verify()).names).toEqual(['lost: object box/large']);
  expect(store.verifier.status().lost).toBe(0);
  await store.verifier.noteAcceptedLoss();
  expect(await checkInBackground()).toBe(1);
});
