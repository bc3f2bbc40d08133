/** What the deletion queue checks before it deletes, on rows that are written by hand. */
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  Failure,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
  WorkHealth,
} from '#common';
import { isReclaimingSpace } from '#quorum';
import { noEpoch } from '../rows/object-row.ts';
import { partRef, versionTable } from '../rows/tables.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { blobOf, objectRowOf, putObjectRow, rowRefOf } from '../testing/stored-rows.ts';
import { encodePart } from '../uploads/upload-rows.ts';
import { sharedHolds } from './blob-holds.ts';
import { BlobShares, oldLinkClaim } from './blob-shares.ts';
import { parseEntry, storedRef } from './deletion-entry.ts';
import { DeletionQueue, type DeletionQueueOptions } from './deletion-queue.ts';

const delayMs = 60_000;
const ref = rowRefOf('k');
const blobsOf = (...numbers: number[]) => numbers.map(blobOf);
const journaled = () => ({
  deletions: { disk: new MemoryDisk(), path: '/d' },
  random: seededRandom(1),
});
const others = { sole: { isActive: false } };

function start(options: Partial<DeletionQueueOptions> = {}) {
  const [clock, cluster] = [new VirtualClock(), createMemoryCluster()];
  const { tables } = cluster;
  const [deleted, calls]: [number[], string[]] = [[], []];
  const remove = vi.fn(async (id: string) => void deleted.push(Number.parseInt(id, 16)));
  const blobs = { ...cluster.blobs, delete: remove };
  const settings = { blobDeleteDelayMs: delayMs, blobDeletesMax: 9 };
  const queue = new DeletionQueue({
    tables,
    blobs,
    clock,
    settings,
    log: silentLogger,
    observers: noObservers,
    sole: { isActive: true },
    // That of the blobs in these tests, which name none.
    lossEpoch: () => 0,
    ...options,
  });
  onTestFinished(() => queue.close());
  cluster.fault = (operation, what) => void calls.push(`${operation} ${what.split('/')[0]}`);
  /** The blobs that are deleted in that time. */
  const deletedIn = async (ms = delayMs) => {
    calls.length = 0;
    await clock.advance(ms);
    return deleted.splice(0);
  };
  return { clock, cluster, tables, queue, remove, calls, deletedIn };
}

test('only the own blobs of a sole process get the short delay, and none while held', async () => {
  const { queue, deletedIn } = start({ holds: sharedHolds(new Int32Array(64)) });
  const release = queue.hold(blobsOf(3));
  queue.hold([])();
  queue.add(ref, blobsOf(1), { own: true });
  queue.add(ref, blobsOf(2));
  queue.add(ref, blobsOf(3), { own: true });
  expect([await deletedIn(2500), await deletedIn(), queue.isEmpty]).toEqual([[1], [2], false]);
  release();
  expect([await deletedIn(), queue.isEmpty]).toEqual([[3], true]);
});

test('nothing is queued without blobs, for shared ones without a claim, or after the end', async () => {
  const { queue } = start({ deletions: journaled().deletions });
  queue.add(ref, []);
  queue.add(ref, [{ ...blobOf(1), soleIn: noEpoch }]);
  await queue.close();
  queue.add(ref, blobsOf(1));
  expect([queue.length, queue.overflowed]).toEqual([0, 1]);
});

const [lease, object, share] = ['update blob-share', 'get object', 'get blob-share'];
const part = partRef('u', 1);

test.each<[Partial<DeletionQueueOptions>, Parameters<DeletionQueue['add']>, string[]]>([
  [{}, [ref, blobsOf(1), { own: true }], [object, share]],
  [others, [ref, blobsOf(1), { own: true }], [lease, object, share]],
  [others, [undefined, blobsOf(1), { uploadId: 'u' }], [share]],
  [{}, [[ref, part], blobsOf(1)], [object, 'get upload-part', 'list object-version', share]],
  [
    {},
    [ref, blobsOf(1), { uploadId: 'u' }],
    ['get upload', object, 'update object', object, 'list object-version', share],
  ],
])(
  'an entry reads only the rows that may keep its blobs, case %#',
  async (options, entry, reads) => {
    const { queue, deletedIn, calls } = start(options);
    queue.add(...entry);
    expect([await deletedIn(), calls]).toEqual([[1], reads]);
  },
);

test('the parts of an ended upload wait again for a completion in another process', async () => {
  const { queue, deletedIn } = start(others);
  queue.add(ref, blobsOf(1), { uploadId: 'u' });
  expect([await deletedIn(), await deletedIn()]).toEqual([[], [1]]);
});

test('a blob stays if an object, any of its versions or a part refers to it', async () => {
  const { tables, queue, deletedIn } = start();
  await putObjectRow(tables, ref, objectRowOf([1, 2]));
  for (const n of [3, 4])
    await putObjectRow(tables, rowRefOf(`other\0${n}`, versionTable), objectRowOf([n]));
  const uploaded = { number: 1, size: 1, etag: '', modifiedUs: 0, checksums: {} };
  await tables.put(part, encodePart({ part: uploaded, blobs: blobsOf(5) }));
  queue.add([ref, rowRefOf('other'), part], blobsOf(1, 2, 3, 4, 5, 6), { claim: '' });
  expect(await deletedIn()).toEqual([6]);
});

describe('a holder', () => {
  const [mine, other] = [
    { ...ref, claim: 'mine' },
    { ...rowRefOf('other'), claim: '' },
  ];
  const shared = [{ ...blobOf(1), soleIn: noEpoch }];

  async function asLastHolder() {
    const world = start();
    const shares = new BlobShares(world.tables);
    await shares.add(blobsOf(1), { lender: other, borrower: mine, frees: false });
    await shares.release(blobOf(1).id, other, noEpoch);
    return {
      ...world,
      isListed: async () => (await shares.findUnlisted(shared, mine)).length === 0,
    };
  }

  test.each([
    ['mine', true],
    ['a later copy', false],
  ])('whose row has the blob under the claim %s stays listed: %s', async (claim, stays) => {
    const { tables, queue, deletedIn, isListed } = await asLastHolder();
    await putObjectRow(tables, ref, objectRowOf([1], claim));
    queue.add(ref, shared, { claim: 'mine' });
    expect([await deletedIn(), await isListed()]).toEqual([[], stays]);
  });

  test('is not released by an entry without its row or its claim', async () => {
    const { tables, queue, deletedIn, calls } = await asLastHolder();
    queue.add(undefined, shared, { claim: 'mine' });
    queue.add(ref, blobsOf(1));
    expect([await deletedIn(), calls.includes(lease)]).toEqual([[], false]);
    await putObjectRow(tables, ref, objectRowOf([1], 'mine'));
    queue.add(ref, blobsOf(1));
    expect([await deletedIn(), calls.includes(share)]).toEqual([[], false]);
  });
});

test('a recovered entry sees a version that becomes current while it reads', async () => {
  const journal = journaled();
  const first = start(journal);
  first.queue.add({ ...ref, epoch: 3 }, blobsOf(1, 2), { own: true });
  await first.queue.close();
  const { tables, deletedIn } = start({ ...journal, random: seededRandom(2) });
  const { list } = tables;
  tables.list = (request) => putObjectRow(tables, ref, objectRowOf([1])).then(() => list(request));
  expect(await deletedIn()).toEqual([2]);
});

test("an entry keeps the epoch of its row, and an old link's is read as shared", () => {
  expect([{ ...ref, epoch: 3 }, ref].map(storedRef)).toStrictEqual([{ ...ref, epoch: 3 }, ref]);
  const entry = { blobs: [], refs: [], isShared: false };
  const old = parseEntry(JSON.stringify({ ...entry, borrower: ref }), false);
  expect(old).toEqual({ ...entry, refs: [ref], claim: oldLinkClaim, soleIn: noEpoch });
});

test.each([
  ['busy', true, 60],
  ['corrupt', true, 1],
  ['busy', false, 1],
] as const)(
  'a deletion that fails as %s (journal: %s) is tried %i times',
  async (kind, has, tries) => {
    const { queue, remove, deletedIn } = start(has ? journaled() : {});
    remove.mockRejectedValue(new Failure(kind, 'failed', 'Failed'));
    queue.add(undefined, blobsOf(1));
    await deletedIn(delayMs + 1000);
    expect(queue.isEmpty).toBe(tries === 1);
    for (let round = 0; round < 200 && !queue.isEmpty; round++) await deletedIn();
    expect([remove.mock.calls.length, queue.overflowed]).toEqual([tries, 0]);
  },
);

test.each([
  [true, 32],
  [false, 40],
])('a stop waits for the running deletions (journal: %s), which are %i', async (has, count) => {
  const { queue, remove, deletedIn } = start(has ? journaled() : {});
  let [ended, stopped] = [0, Promise.resolve(0)];
  remove.mockImplementation(async () => {
    await Promise.resolve();
    if (++ended === 1) stopped = queue.close().then(() => ended);
  });
  queue.add(
    undefined,
    Array.from({ length: 40 }, (_, n) => blobOf(n)),
  );
  await deletedIn();
  expect(await stopped).toBe(count);
});

test('only blobs that will certainly be freed make a full device a passing fault', () => {
  const { queue } = start();
  queue.add(undefined, blobsOf(1));
  queue.add(ref, [{ ...blobOf(2), soleIn: noEpoch }], { claim: '' });
  queue.add(ref, blobsOf(3));
  const full = new Failure('busy', 'device-full', 'Full');
  expect([99, 100].map((bytes) => isReclaimingSpace(queue.explainFull(full, bytes)))).toEqual([
    true,
    false,
  ]);
  for (const other of [new Failure('busy', 'other', 'Busy'), { code: 'device-full' }])
    expect(queue.explainFull(other)).toBe(other);
});

test('the progress starts over whenever the queue has been empty', async () => {
  const health = new WorkHealth(new VirtualClock());
  const report = vi.fn();
  vi.spyOn(health.jobs, 'track').mockReturnValue({
    report,
    close: () => undefined,
  });
  const { queue, deletedIn } = start({ observers: { work: health } });
  for (const delays of [[{ own: true }, {}], [{}]]) {
    for (const origin of delays) queue.add(ref, blobsOf(1), origin);
    await deletedIn(2 * delayMs);
  }
  const reported = report.mock.calls.map(
    ([progress]) => progress && `${progress.done}/${progress.total}`,
  );
  expect(reported).toEqual(['0/1', '0/2', '1/2', undefined, '0/1', undefined]);
});
