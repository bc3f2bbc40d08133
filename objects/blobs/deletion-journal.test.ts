/** The deletion queue survives restarts, absorbs bursts, and is harmless when stale. */
import { Buffer } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import {
  defaultsOf,
  Failure,
  MemoryDisk,
  noObservers,
  replaceWhole,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { createObjectService } from '../create-service.ts';
import { objectRef, partRef, uploadOf } from '../rows/tables.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster, type MemoryCluster } from '../testing/memory-cluster.ts';
import { DeletionJournal } from './deletion-journal.ts';
import { DeletionQueue } from './deletion-queue.ts';

const settings = { ...defaultsOf(objectSettings), inlineBytesMax: 0, partBytesMin: 1 };
const random = seededRandom(1);
const path = '/deletions';

let clock: VirtualClock;
let cluster: MemoryCluster;
let disk: MemoryDisk;

beforeEach(() => {
  clock = new VirtualClock();
  cluster = createMemoryCluster(seededRandom(3));
  disk = new MemoryDisk();
});

function parts(blobDeletesMax = 1000) {
  const { tables, blobs } = cluster;
  const own = {
    settings: { ...settings, blobDeletesMax },
    deletions: { disk, path },
    memoryBudget: unlimitedMemory,
    observers: noObservers,
  };
  return { tables, blobs, clock, random, log: silentLogger, lossEpoch: () => 1, ...own };
}

const queueOf = (
  blobDeletesMax?: number,
  workers?: { threads: { self: number }; processId: string },
) =>
  new DeletionQueue({
    ...parts(blobDeletesMax),
    sole: { isActive: false },
    workers,
    observers: noObservers,
  });
const worker = (self: number, processId: string) => ({ threads: { self }, processId });

/** The timers of the killed process never fire. */
function restartWith(next: MemoryDisk): void {
  disk = next;
  clock = new VirtualClock(clock.nowUs());
}

async function addBlobs(queue: DeletionQueue, count: number): Promise<void> {
  for (let n = 0; n < count; n++)
    queue.add(undefined, [{ ...(await cluster.blobs.put([Buffer.alloc(1)])), soleIn: 1 }]);
  await clock.advance(0);
}

async function withObjects() {
  const service = createObjectService({
    ...parts(),
    soleCoordinator: true,
    memoryBudget: unlimitedMemory,
    observers: noObservers,
  });
  const { container } = await service.containers.create({ account: 'a', name: 'box' });
  const ref = { container, name: 'k' };
  const { uploadId } = await service.uploads.create(ref, {});
  const putPart = (number: number) =>
    service.uploads.putPart({ ...ref, uploadId, number, body: Buffer.alloc(9) });
  return { service, ref, uploadId, putPart };
}

test.each(['a stop', 'kill -9', 'a power loss'])(
  'deleted objects are freed after %s',
  async (how) => {
    const { service, ref, uploadId, putPart } = await withObjects();
    const uploaded = [await putPart(1), await putPart(2)];
    await service.uploads.complete({ ...ref, uploadId, parts: uploaded });
    await service.objects.delete(ref);
    await clock.advance(how === 'a power loss' ? 5000 : 0);
    if (how === 'a stop') await service.close();
    restartWith(how === 'kill -9' ? disk.survivors() : disk.crash(random));
    expect(cluster.stored.size).toBe(2);
    const next = createObjectService({
      ...parts(),
      soleCoordinator: true,
      memoryBudget: unlimitedMemory,
      observers: noObservers,
    });
    await clock.advance(2000);
    await next.close();
    expect([cluster.stored.size, await disk.list(path)]).toEqual([0, []]);
  },
);

test('a burst that overflows memory is freed after one delay, and not before', async () => {
  const queue = queueOf(10);
  await addBlobs(queue, 2500);
  await clock.advance(59_000);
  expect([queue.length, queue.overflowed, cluster.stored.size]).toEqual([10, 0, 2500]);
  await clock.advance(2000);
  await queue.close();
  expect([cluster.stored.size, await disk.list(path)]).toEqual([0, []]);
});

test.each([1, 3, 8])(
  'the entries of four workers are taken over once with %i workers',
  async (count) => {
    for (let self = 0; self < 4; self++) await addBlobs(queueOf(1, worker(self, 'aaaaaaaa')), 2);
    restartWith(disk.survivors());
    let deletions = 0;
    cluster.fault = (operation) => {
      if (operation === 'delete-blob') deletions += 1;
    };
    for (let self = 0; self < count; self++) queueOf(1, worker(self, 'bbbbbbbb'));
    await clock.advance(59_000);
    expect(deletions).toBe(0);
    await clock.advance(1000);
    expect([deletions, cluster.stored.size]).toEqual([8, 0]);
  },
);

test('deletions are retried after an outage', async () => {
  await addBlobs(queueOf(), 3);
  cluster.fault = () => {
    throw new Failure('unreachable', 'no-quorum', 'Too few answered');
  };
  await clock.advance(600_000);
  cluster.fault = () => {};
  await clock.advance(70_000);
  expect(cluster.stored.size).toBe(0);
});

test('with a full disk the entries in memory are still handled', async () => {
  disk.faults.capacityBytes = 0;
  await addBlobs(queueOf(), 3);
  await clock.advance(61_000);
  expect(cluster.stored.size).toBe(0);
});

function refuse(refused: string): void {
  disk.faults.before = (operation) => {
    if (operation === refused) throw new Failure('busy', 'disk-full', 'The disk is full');
  };
}

function fillDevices(): void {
  cluster.fault = (operation) => {
    if (operation === 'delete-blob') throw new Failure('busy', 'device-full', 'The device is full');
  };
}

async function expectFreedAfterRestart(next: MemoryDisk): Promise<void> {
  restartWith(next);
  cluster.fault = () => {};
  const queue = queueOf();
  await clock.advance(61_000);
  await queue.close();
  expect([cluster.stored.size, await disk.list(path)]).toEqual([0, []]);
}

test.each(
  ['makeDirectory', 'open', 'write'].flatMap((operation) =>
    ['the next entry', 'a timer', 'a stop'].map((trigger) => [operation, trigger]),
  ),
)('entries that met a full disk at %s are written with %s', async (operation, trigger) => {
  refuse(operation);
  const queue = queueOf(2);
  await addBlobs(queue, trigger === 'the next entry' ? 1 : 4);
  refuse('nothing');
  if (trigger === 'the next entry') await addBlobs(queue, 1);
  else if (trigger === 'a timer') await clock.advance(100);
  else await queue.close();
  await expectFreedAfterRestart(disk.survivors());
});

test.each([3, 12, 40, 150])('a write that was cut off at byte %i is completed', async (bytes) => {
  disk.faults.capacityBytes = bytes;
  await addBlobs(queueOf(), 5);
  disk.faults.capacityBytes = Infinity;
  await clock.advance(100);
  await expectFreedAfterRestart(disk.survivors());
});

test.each(['open', 'write', 'sync', 'syncDirectory'])(
  'a sealed file that failed at %s becomes durable',
  async (operation) => {
    refuse(operation);
    await addBlobs(queueOf(10), 20);
    await clock.advance(20_000);
    refuse('nothing');
    await clock.advance(500);
    for (const next of Array.from({ length: 8 }, () => disk.crash(random)))
      expect((await next.space()).freeBytes).toBe((await disk.space()).freeBytes);
    await expectFreedAfterRestart(disk.crash(random));
  },
);

test.each(['memory', 'backlog', 'recovered'])(
  'a handled %s file leaves a full disk, and the entries that it queued again are kept',
  async (kind) => {
    await addBlobs(queueOf(kind === 'backlog' ? 0 : 10), 3);
    if (kind === 'recovered') restartWith(disk.survivors());
    const old = await disk.list(path);
    if (kind === 'recovered') queueOf();
    refuse('write');
    fillDevices();
    await clock.advance(200_000);
    expect(await disk.list(path)).not.toContainEqual(old.at(-1));
    refuse('nothing');
    await clock.advance(500);
    await expectFreedAfterRestart(disk.survivors());
  },
);

test('a deletion that a full device refused is retried after one delay, on a full disk', async () => {
  disk.faults.capacityBytes = 0;
  fillDevices();
  const queue = queueOf();
  await addBlobs(queue, 3);
  await clock.advance(61_000);
  cluster.fault = () => {};
  await clock.advance(60_000);
  await queue.close();
  expect([cluster.stored.size, await disk.list(path)]).toEqual([0, []]);
});

test('unwritten entries are limited, and their retries end with a stop', async () => {
  refuse('open');
  const options = {
    folder: { disk, path },
    clock,
    log: silentLogger,
    observers: noObservers,
    worker: 0,
  };
  const idle = { recoveryDelayMs: () => 0, handle: async () => {}, onBacklog: () => {} };
  const journal = new DeletionJournal({ ...options, ...idle, startId: 'a'.repeat(16) });
  const line = 'x'.repeat(1024 ** 2);
  for (let n = 0; n < 64; n++) journal.defer(line, 100);
  await clock.advance(0);
  expect(journal.defer('x', 100)).toBe(false);
  await clock.advance(100);
  expect(journal.defer('x', 100)).toBe(true);
  await journal.stop();
  await journal.close();
  refuse('nothing');
  await clock.advance(10_000);
  expect(await disk.list(path)).toEqual([]);
});

test('a stale queue keeps blobs that an object, a noncurrent version or a part refers to', async () => {
  const { service, ref, uploadId, putPart } = await withObjects();
  const queue = queueOf();
  const newest = () => [{ id: [...cluster.stored.keys()].at(-1) ?? '', length: 9, soleIn: 1 }];
  const row = objectRef(ref.container, ref.name);
  await putPart(1);
  queue.add([row, partRef(uploadId, 1)], newest());
  await putPart(2);
  queue.add(row, newest(), { uploadId });
  await service.objects.put({ ...ref, body: Buffer.alloc(9) });
  queue.add(row, newest(), { own: true });
  const enabling = service.containers.update(ref.container, () => ({
    system: { versioning: 'enabled' },
  }));
  await clock.advance(0);
  const container = await enabling;
  await service.objects.put({ container, name: 'k', body: Buffer.alloc(9) });
  queue.add(row, newest(), { own: true });
  await addBlobs(queue, 1);
  restartWith(disk.survivors());
  createObjectService(parts());
  await clock.advance(200_000);
  expect(cluster.stored.size).toBe(4);
});

test("an entry in which release 0.5.0 queued a part copy's source deletes nothing", async () => {
  const { service, ref } = await withObjects();
  await service.objects.put({ ...ref, name: 'source', body: Buffer.alloc(9) });
  const object = objectRef(ref.container, 'copy');
  const upload = { row: uploadOf(object, 'u1'), object, hasEnded: false, waits: true };
  const entry = { blobs: [...cluster.stored.keys()], refs: [object], isShared: true, claim: 'u1' };
  const options = {
    folder: { disk, path },
    clock,
    log: silentLogger,
    observers: noObservers,
    worker: 0,
  };
  const idle = { recoveryDelayMs: () => 1e9, handle: async () => {}, onBacklog: () => {} };
  const journal = new DeletionJournal({ ...options, ...idle, startId: 'a'.repeat(16) });
  journal.record(JSON.stringify({ ...entry, upload }));
  await clock.advance(6_000);
  restartWith(disk.survivors());
  expect((await disk.list(path)).some(({ name }) => name.includes('aaaa'))).toBe(true);
  const queue = queueOf();
  await clock.advance(300_000);
  await queue.close();
  expect([cluster.stored.size, await disk.list(path)]).toEqual([1, []]);
});

test('the golden file of version 1 is read up to a torn end', async () => {
  const checked: string[] = [];
  const { id } = await cluster.blobs.put([Buffer.alloc(1)]);
  cluster.fault = (_, what) => void checked.push(what);
  const golden = readFileSync(join(import.meta.dirname, 'golden/deletions-1/0-0123456789abcdef-1'));
  await disk.makeDirectory(path);
  const torn = Buffer.concat([golden, golden.subarray(8, 30)]);
  await replaceWhole(disk, `${path}/0-0123456789abcdef-1`, torn);
  const queue = queueOf();
  await clock.advance(130_000);
  await queue.close();
  // Its last entry names that blob, and states nothing about it.
  expect(checked).toContain(`blob-share/${id}/`);
  expect([cluster.stored.size, await disk.list(path)]).toEqual([1, []]);
});
