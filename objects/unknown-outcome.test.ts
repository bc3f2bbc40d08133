/** After a write with an unknown outcome, no blob that the row may refer to is deleted. */

import { Buffer } from 'node:buffer';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { settingsWith } from '#common/testing/settings';
import type { Tables } from '#quorum';
import type { Container } from './containers/container-service.ts';
import { createObjectService } from './create-service.ts';
import { readAll } from './object-service.contract.ts';
import type { ObjectService } from './object-store.ts';
import { storageClassField } from './rows/storage-class.ts';
import { objectRef, partTable } from './rows/tables.ts';
import { objectSettings } from './settings.ts';
import { firstPartition } from './shards/shard-map.ts';
import { createMemoryCluster, type MemoryCluster } from './testing/memory-cluster.ts';
import type { UploadRef } from './uploads/upload-service.ts';
import { withVersioning } from './versions/versioning.ts';

/** Long enough for the deletion queue to drain, including the blobs of uploads. */
const garbageMs = 60_000;

let clock: VirtualClock;
let cluster: MemoryCluster;
let one: ObjectService;
let other: ObjectService;
/** Runs once after an object's row is changed; the outcome is then reported as unknown. */
let afterwards: (() => Promise<void>) | undefined;
/** Thrown instead of changing an object's row. */
let instead: Failure | undefined;
/** Runs once, before an object's row is changed. */
let before: (() => Promise<void>) | undefined;

const contended = () =>
  new Failure('conflict', 'update-contended', 'It cannot be known whether this took effect');

function start(seed: number): ObjectService {
  const update: Tables['update'] = async (ref, change, want) => {
    if (ref.table === 'object' && instead !== undefined) throw instead;
    if (ref.table === 'object' && before !== undefined) {
      const run = before;
      before = undefined;
      await run();
    }
    const outcome = await cluster.tables.update(ref, change, want);
    if (ref.table !== 'object' || !outcome.changed || afterwards === undefined) return outcome;
    const run = afterwards;
    afterwards = undefined;
    await run();
    throw contended();
  };
  return createObjectService({
    tables: { ...cluster.tables, update },
    blobs: cluster.blobs,
    clock,
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
    random: seededRandom(seed),
    deviceCount: () => 3,
    settings: settingsWith(objectSettings, {
      inlineBytesMax: 10,
      partBytesMin: 1,
      blobDeleteDelayMs: 100,
      erasurePolicies: 'cold=2+1',
      classPolicies: 'GLACIER_IR=cold',
    }),
  });
}

beforeEach(() => {
  clock = new VirtualClock();
  cluster = createMemoryCluster(seededRandom(3));
  afterwards = undefined;
  instead = undefined;
  before = undefined;
  [one, other] = [start(4), start(5)];
});

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'fine',
    (error: Failure) => error.code,
  );

const bytesOf = async (container: Container, versionId?: string) =>
  (
    await readAll(
      await other.objects.get(
        { container, name: 'k' },
        versionId === undefined ? {} : { versionId },
      ),
    )
  ).toString();

test('an object keeps its data if its transition has an unknown outcome', async () => {
  const { container } = await one.containers.create({ account: 'a', name: 'box' });
  const ref = { container, name: 'k' };
  const body = Buffer.alloc(300_000, 'the very same bytes ');
  await one.objects.put({ ...ref, body });
  afterwards = async () => {
    await other.objects.update(ref, (present) => ({ ...present, metadata: { tagged: 'yes' } }));
  };
  const moved = one.objects.move(ref, (present) => ({
    ...present,
    system: { ...present.system, [storageClassField]: 'GLACIER_IR' },
  }));
  expect(await codeOf(moved)).toBe('update-contended');
  await clock.advance(garbageMs);
  expect(await bytesOf(container)).toBe(body.toString());
});

test.each(['enabled', 'suspended'] as const)(
  'an interrupted deletion neither creates nor hides a version, with versioning %s',
  async (state) => {
    const enabled = withVersioning({}, 'enabled');
    const made = await one.containers.create({ account: 'a', name: 'box', system: enabled });
    let { container } = made;
    const ref = () => ({ container, name: 'k' });
    const put = async (text: string) =>
      (await one.objects.put({ ...ref(), body: Buffer.from(text) })).info.versionId ?? '';
    const breakOff = async () => {
      instead = contended();
      expect(await codeOf(one.objects.delete(ref()))).toBe('update-contended');
      instead = undefined;
    };
    const listed = async () => {
      const { entries } = await one.containers.listVersions(container, { limit: 10 });
      return entries.flatMap((entry) => (entry.prefix === undefined ? [entry.versionId] : []));
    };
    const first = await put('first');
    const change = one.containers.update(container, ({ system }) => ({
      system: withVersioning(system, state),
    }));
    await clock.advance(garbageMs);
    container = await change;
    const second = await put('second');
    await breakOff();
    expect(await listed()).toEqual([second, first]);
    const third = await put('third');
    expect(await listed()).toEqual(state === 'enabled' ? [third, second, first] : [third, first]);
    await breakOff();
    await one.objects.delete(ref(), { versionId: third });
    expect(await bytesOf(container)).toBe(state === 'enabled' ? 'second' : 'first');
    expect(await listed()).toEqual(state === 'enabled' ? [second, first] : [first]);
  },
);

describe('an upload whose completion has an unknown outcome', () => {
  let container: Container;
  let at: UploadRef;
  let complete: (service?: ObjectService) => Promise<string>;

  beforeEach(async () => {
    const system = withVersioning({}, 'enabled');
    ({ container } = await one.containers.create({ account: 'a', name: 'box', system }));
    const ref = { container, name: 'k' };
    at = { ...ref, uploadId: (await one.uploads.create(ref, {})).uploadId };
    const part = await one.uploads.putPart({ ...at, number: 1, body: Buffer.from('part') });
    const parts = [{ number: 1, etag: part.etag }];
    complete = (service = one) => codeOf(service.uploads.complete({ ...at, parts }));
  });

  const uploads = async () => (await one.uploads.list(container, { limit: 10 })).entries.length;
  const newest = () =>
    other.objects.put({ container, name: 'k', body: Buffer.alloc(100, 'newer') });
  const oldest = async () => {
    const { entries } = await one.containers.listVersions(container, { limit: 10 });
    const last = entries.at(-1);
    return last?.prefix === undefined ? last?.versionId : undefined;
  };

  test('keeps its data as a noncurrent version when it is aborted', async () => {
    afterwards = async () => {
      await newest();
    };
    expect(await complete()).toBe('update-contended');
    expect(await codeOf(one.uploads.abort(at))).toBe('upload-missing');
    await clock.advance(garbageMs);
    expect(await bytesOf(container, await oldest())).toBe('part');
    expect(await uploads()).toBe(0);
  });

  test('is found as a noncurrent version when it is completed again', async () => {
    afterwards = async () => {
      await newest();
    };
    expect(await complete()).toBe('update-contended');
    expect(await complete()).toBe('fine');
    await clock.advance(garbageMs);
    const { entries } = await one.containers.listVersions(container, { limit: 10 });
    expect(entries.length).toBe(2);
    expect(await bytesOf(container, await oldest())).toBe('part');
    expect(await uploads()).toBe(0);
  });

  const deleteForGood = async () => {
    await other.objects.delete(at, { versionId: (await oldest()) ?? '' });
    await clock.advance(garbageMs);
  };

  test('is intact when it is completed again after its object was deleted', async () => {
    afterwards = deleteForGood;
    expect(await complete()).toBe('update-contended');
    expect(await complete()).toBe('fine');
    expect(await bytesOf(container)).toBe('part');
  });

  test('is not written by a process that stalled while another completed it', async () => {
    before = async () => {
      await clock.advance(31_000);
      expect(await complete(other)).toBe('fine');
      await deleteForGood();
    };
    expect(await complete()).toBe('version-contended');
    expect(await oldest()).toBeUndefined();
    expect(await complete()).toBe('upload-missing');
  });

  test('supersedes a write on a single device when it is aborted', async () => {
    instead = contended();
    expect(await complete()).toBe('update-contended');
    instead = undefined;
    const row = objectRef(container, 'k');
    expect(await codeOf(one.uploads.abort(at))).toBe('fine');
    const found = await cluster.tables.lookUp({ ...row, partition: firstPartition(row.partition) });
    expect(found.deletedAs).toBeDefined();
  });

  test('can be aborted if it had failed, and leaves possibly referenced blobs to garbage collection', async () => {
    instead = contended();
    expect(await complete()).toBe('update-contended');
    instead = undefined;
    expect(await codeOf(other.uploads.abort(at))).toBe('upload-completing');
    await clock.advance(31_000);
    expect(await codeOf(other.uploads.abort(at))).toBe('fine');
    await clock.advance(garbageMs);
    expect(await uploads()).toBe(0);
    expect(cluster.stored.size).toBe(1);
  });

  test('can be completed again if it had failed', async () => {
    instead = contended();
    expect(await complete()).toBe('update-contended');
    instead = undefined;
    expect(await complete()).toBe('fine');
    expect(await bytesOf(container)).toBe('part');
  });

  test('keeps no part that arrives after it was aborted', async () => {
    async function* body() {
      yield Buffer.from('late');
      await other.uploads.abort(at);
    }
    expect(await codeOf(one.uploads.putPart({ ...at, number: 2, body: body() }))).toBe(
      'upload-missing',
    );
    expect(await cluster.tables.totals(partTable, at.uploadId)).toEqual({ rows: 0, bytes: 0 });
  });

  test('is open again when its row is too large', async () => {
    instead = new Failure('invalid', 'row-too-large', 'No row has room for this');
    expect(await complete()).toBe('row-too-large');
    instead = undefined;
    expect(await codeOf(one.uploads.abort(at))).toBe('fine');
    await clock.advance(garbageMs);
    expect(cluster.stored.size).toBe(0);
  });
});
