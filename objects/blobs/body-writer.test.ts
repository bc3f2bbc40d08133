import { expect, test } from 'vitest';
import { defaultsOf, Shares, seededRandom, systemClock, unlimitedMemory } from '#common';
import { type Blobs, ReferenceClock } from '#quorum';
import { patterned } from '../object-service.contract.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { storeBody } from './body-writer.ts';

const mebibyte = 1024 * 1024;
const pieceBytes = 65_536;

async function* pieces(bytes: Buffer, breaksAt = bytes.length): AsyncIterable<Buffer> {
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    if (at >= breaksAt) throw new Error('the client left');
    yield bytes.subarray(at, at + pieceBytes);
  }
}

function world(spareBytes: number, isFast = false) {
  const cluster = createMemoryCluster(seededRandom(1));
  const open: Blobs['open'] = async (how) =>
    Object.assign(await cluster.blobs.open(how), { isFast });
  const spareBodyMemory = new Shares(spareBytes);
  const appends = { count: 0 };
  cluster.fault = (operation) => {
    if (operation === 'append') appends.count += 1;
  };
  const store = async (length: number, breaksAt?: number, account = 'a') => {
    const bytes = patterned(length);
    const parts = {
      blobs: { ...cluster.blobs, open },
      clock: systemClock,
      referenceClock: new ReferenceClock(systemClock),
      spareBodyMemory,
      memoryBudget: unlimitedMemory,
    };
    const request = { container: { account }, body: pieces(bytes, breaksAt), length };
    const { blobs } = await storeBody(parts, defaultsOf(objectSettings), request, () => {});
    const found: Buffer[] = [];
    for (const { id } of blobs)
      for await (const piece of cluster.blobs.stream(id, 0, length)) found.push(piece);
    expect(Buffer.concat(found).equals(bytes)).toBe(true);
  };
  return { store, appends, spareBodyMemory };
}

test.each([
  { spareMib: 8, bodyMib: 2, appends: 0 },
  { spareMib: 8, bodyMib: 5, appends: 5 },
  { spareMib: 1, bodyMib: 2, appends: 8 },
  { spareMib: 0, bodyMib: 5, appends: 20 },
])(
  'with $spareMib MiB of spare memory, $bodyMib MiB are written in $appends batches',
  async (row) => {
    const { store, appends, spareBodyMemory } = world(row.spareMib * mebibyte);
    await store(row.bodyMib * mebibyte);
    expect([appends.count, spareBodyMemory.inUse]).toEqual([row.appends, 0]);
  },
);

test.each([
  { spareMib: 64, appends: 3 },
  { spareMib: 12, appends: 6 },
])('fast devices get batches of 4 MiB while spare memory is plentiful', async (row) => {
  const { store, appends, spareBodyMemory } = world(row.spareMib * mebibyte, true);
  await store(6 * mebibyte);
  expect([appends.count, spareBodyMemory.inUse]).toEqual([row.appends, 0]);
});

test('one account cannot take all the spare memory', async () => {
  const { store, appends, spareBodyMemory } = world(8 * mebibyte);
  spareBodyMemory.tryTake('a', 6 * mebibyte);
  await store(2 * mebibyte, undefined, 'b');
  expect(appends.count).toBe(0);
  await store(2 * mebibyte);
  expect(appends.count).toBe(8);
});

test('bodies share the spare memory, and an aborted body releases its part', async () => {
  const { store, appends, spareBodyMemory } = world(3 * mebibyte);
  await Promise.all([store(2 * mebibyte), store(2 * mebibyte)]);
  // The second body is written in small batches until the first ends.
  expect(appends.count).toBeGreaterThan(2);
  await expect(store(2 * mebibyte, mebibyte)).rejects.toThrow('the client left');
  expect(spareBodyMemory.inUse).toBe(0);
});
