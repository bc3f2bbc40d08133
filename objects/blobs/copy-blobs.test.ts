/** Copies share blobs, which live exactly as long as a reference. A fault can only leak one. */

import { hash } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  Failure,
  isFailure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { settingsWith } from '#common/testing/settings';
import type { Container } from '../containers/container-service.ts';
import { createObjectService } from '../create-service.ts';
import type { EncryptionRequest } from '../encryption/object-encryption.ts';
import { patterned, readAll } from '../object-service.contract.ts';
import type { CopyObject, ObjectRef, StoredObject } from '../object-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';

const blobBytes = 65_536;
const settings = settingsWith(objectSettings, {
  inlineBytesMax: 100,
  blobBytesMax: blobBytes,
  bodyBufferBytes: blobBytes,
  partBytesMin: 1,
  containerCacheMs: 0,
  blobDeleteDelayMs: 0,
  erasurePolicies: 'cold=2+1',
});
const body = patterned(3 * blobBytes, 7);

async function start(own: Partial<typeof settings> = {}) {
  const clock = new VirtualClock();
  const cluster = createMemoryCluster(seededRandom(1));
  const service = createObjectService({
    ...{
      tables: cluster.tables,
      blobs: cluster.blobs,
      clock,
      log: silentLogger,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    },
    ...{ settings: { ...settings, ...own }, random: seededRandom(2), soleCoordinator: true },
    deviceCount: () => 3,
  });
  onTestFinished(() => service.close());
  const { objects, uploads } = service;
  const make = async (name: string, more = {}) =>
    (await service.containers.create({ account: 'AUTH_a', name, ...more })).container;
  const plain = await make('plain');
  const at = (name: string, container: Container = plain) => ({ container, name });
  const copyParts = async (object: StoredObject, target: ObjectRef, ends: readonly number[]) => {
    const { uploadId } = await uploads.create(target, {});
    const parts = [];
    for (const [index, end] of ends.entries()) {
      const offset = ends[index - 1] ?? 0;
      const range = { body: object.read(offset, end - offset), length: end - offset };
      const part = { ...target, uploadId, number: index + 1 };
      parts.push(await uploads.putPart({ ...part, ...range }));
    }
    return { ...target, uploadId, parts };
  };
  return {
    ...{ clock, cluster, service, objects, uploads, make, at, copyParts },
    copy: async (source: ObjectRef, target: ObjectRef, more: Partial<CopyObject> = {}) =>
      (await objects.copy({ source: await objects.get(source), target, ...more })).info,
    read: async (ref: ObjectRef, choice = {}) => await readAll(await objects.get(ref, choice)),
    /** The number of blobs once the deletion queue is empty. */
    settled: async () => {
      await clock.advance(60_000);
      return cluster.stored.size;
    },
    shareRows: () =>
      [...cluster.rows].filter(([key, rows]) => key.startsWith('blob-share') && rows.size > 0)
        .length,
  };
}

test('renames and metadata changes store no blob, and the last deletion frees all', async () => {
  const { objects, at, copy, read, settled, shareRows } = await start();
  const { info } = await objects.put({ ...at('0'), body });
  for (let turn = 1; turn <= 3; turn++) {
    const name = at(String(turn));
    await copy(at(String(turn - 1)), name);
    await objects.delete(at(String(turn - 1)));
    const changed = await copy(name, name, { fields: { metadata: { turn: String(turn) } } });
    await objects.update(name, () => ({ system: {} }));
    expect([changed.etag, await settled(), shareRows()]).toEqual([info.etag, 3, 3]);
    expect((await read(name)).equals(body)).toBe(true);
  }
  await objects.delete(at('3'));
  expect([await settled(), shareRows()]).toEqual([0, 0]);
});

test('a copy onto itself shares nothing, unless its source has been replaced', async () => {
  const { objects, at, copy, read, settled, shareRows } = await start();
  await objects.put({ ...at('a'), body, metadata: { old: '1' } });
  await copy(at('a'), at('a'), { fields: { metadata: { new: '1' } } });
  expect([shareRows(), await settled()]).toEqual([0, 3]);
  const source = await objects.get(at('a'));
  expect(source.info.metadata).toEqual({ new: '1' });
  await objects.put({ ...at('a'), body: patterned(blobBytes, 8) });
  await objects.copy({ source, target: at('a') });
  expect(await settled()).toBe(3);
  expect((await read(at('a'))).equals(body)).toBe(true);
  await objects.delete(at('a'));
  expect(await settled()).toBe(0);
});

test('a refused copy leaves the blobs to its source', async () => {
  const { objects, at, copy, read, settled } = await start();
  await objects.put({ ...at('a'), body });
  const source = await objects.get(at('a'));
  const put = { ...at('b'), body, length: body.length, copyOf: { object: source } };
  await expect(objects.put({ ...put, expectedMd5: '0' })).rejects.toMatchObject({
    code: 'md5-mismatch',
  });
  await expect(copy(at('a'), at('b'), { conditions: { ifMatch: ['x'] } })).rejects.toThrow(Failure);
  expect(await settled()).toBe(3);
  expect((await read(at('a'))).equals(body)).toBe(true);
  await objects.delete(at('a'));
  expect(await settled()).toBe(0);
});

test('a source that is deleted after it was opened is copied as bytes', async () => {
  const { objects, at, read, settled, cluster } = await start();
  await objects.put({ ...at('a'), body });
  const source = await objects.get(at('a'));
  await objects.delete(at('a'));
  await objects.copy({ source, target: at('b') });
  expect([cluster.stored.size, await settled()]).toEqual([6, 3]);
  expect((await read(at('b'))).equals(body)).toBe(true);
});

test('a copied part has blobs of its own, which outlive its source', async () => {
  const { objects, uploads, at, copy, copyParts, read, settled } = await start();
  await objects.put({ ...at('a'), body });
  const source = await objects.get(at('a'));
  await uploads.abort(await copyParts(source, at('b'), [body.length]));
  const upload = await copyParts(source, at('b'), [10, body.length]);
  expect(upload.parts[1]?.etag).toBe(hash('md5', body.subarray(10)));
  await objects.delete(at('a'));
  expect(await settled()).toBe(4);
  await uploads.complete(upload);
  expect((await copy(at('b'), at('c'))).etag).toBe(hash('md5', body));
  await objects.delete(at('b'));
  expect(await settled()).toBe(4);
  expect((await read(at('c'))).equals(body)).toBe(true);
  await objects.delete(at('c'));
  expect(await settled()).toBe(0);
});

describe('encryption', () => {
  const customer = (fill: number) =>
    ({ kind: 'SSE-C', customerKey: Buffer.alloc(32, fill) }) as const;
  const master = { kind: 'AES256', metadata: true } as const;
  test.for<[string, EncryptionRequest | undefined, EncryptionRequest | undefined, number]>([
    ['the same master key', master, master, 3],
    ['the same customer key', customer(1), customer(1), 3],
    ['another customer key', customer(1), customer(2), 6],
    ['a key for a plain source', undefined, master, 6],
    ['no key for an encrypted source', master, undefined, 6],
  ])('with %s', async ([, from, to, blobs]) => {
    const { service, objects, at, settled } = await start();
    const keyed = async (how?: EncryptionRequest) =>
      how ? { encryption: await service.encryption.forWrite(how) } : {};
    const open = (name: string, how?: EncryptionRequest) =>
      objects.get(at(name), how?.kind === 'SSE-C' ? { customerKey: how.customerKey } : {});
    await objects.put({ ...at('a'), body, metadata: { a: '1' }, ...(await keyed(from)) });
    await objects.copy({ source: await open('a', from), target: at('b'), ...(await keyed(to)) });
    expect(await settled()).toBe(blobs);
    const copied = await open('b', to);
    expect(copied.info.metadata).toEqual({ a: '1' });
    expect((await readAll(copied)).equals(body)).toBe(true);
  });
});

test('a copy into another storage policy gets blobs of its own', async () => {
  const { objects, make, at, copy, settled } = await start({ blobBytesMax: 65_536 });
  await objects.put({ ...at('a'), body: patterned(65_536, 1) });
  await copy(at('a'), at('b', await make('cold', { policy: 'cold' })));
  expect(await settled()).toBe(2);
});

test('a share row stays small however often a blob is copied', async () => {
  const { objects, at, copy, settled } = await start();
  await objects.put({ ...at('a'), body });
  const names = Array.from({ length: 20 }, (_, index) => at(String(index).padEnd(1000, '.')));
  for (const name of names) await copy(at('a'), name);
  expect(await settled()).toBeGreaterThan(3);
  for (const name of [at('a'), ...names]) await objects.delete(name);
  expect(await settled()).toBe(0);
});

test.for([1, 2, 3, 4, 24, 40])(
  'concurrent operations keep every version, seed %i',
  async (seed) => {
    const { service, objects, uploads, cluster, make, at, copy, copyParts, read, settled } =
      await start();
    const random = seededRandom(seed);
    const hasFaults = seed > 2;
    const versioned = await make('versioned', { system: { versioning: 'enabled' } });
    const refs = [at('a'), at('b'), at('a', versioned), at('b', versioned)];
    const pick = <T>(items: readonly T[]) => items[random.below(items.length)] as T;
    const versionsOf = async (ref: ObjectRef) => {
      const versions = [];
      for await (const version of service.versions.list(ref)) versions.push(version);
      return versions;
    };
    const dropVersion = (
      ref: ObjectRef,
      { info: { versionId } }: { info: { versionId?: string } },
    ) => objects.delete(ref, versionId === undefined ? {} : { versionId });
    const steps = [
      () => objects.put({ ...pick(refs), body }),
      () => copy(pick(refs), pick(refs)),
      () => copy(pick(refs), pick(refs)),
      async () => {
        const ends = [pick([10, blobBytes]), body.length];
        await uploads.complete(await copyParts(await objects.get(pick(refs)), pick(refs), ends));
      },
      async (ref = pick(refs)) => {
        const versions = await versionsOf(ref);
        if (versions.length > 0) await dropVersion(ref, pick(versions));
      },
    ];
    for (let round = 0; round < 25; round++) {
      cluster.fault = () => {
        if (hasFaults && random.below(60) === 0)
          throw new Failure('unreachable', 'no-quorum', 'Down');
      };
      const step = () =>
        pick(steps)().catch((error: unknown) => {
          if (!isFailure(error, hasFaults ? undefined : 'missing')) throw error;
        });
      await Promise.all([step(), step(), step()]);
      await settled();
      cluster.fault = () => undefined;
      for (const ref of refs)
        for (const { info } of await versionsOf(ref))
          expect((await read(ref, { versionId: info.versionId })).equals(body)).toBe(true);
    }
    for (const ref of refs)
      for (const version of await versionsOf(ref)) await dropVersion(ref, version);
    if (!hasFaults) expect(await settled()).toBe(0);
  },
);
