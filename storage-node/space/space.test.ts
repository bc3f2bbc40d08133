import { expect, it, vi } from 'vitest';
import { Failure, MemoryDisk, seededRandom, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { accountWords, SpaceAccount } from './account.ts';
import { Admission } from './admission.ts';
import { Ballast } from './ballast.ts';
import type { WriteClass } from './reserve.ts';
import { Space } from './space.ts';

const mib = 1024 * 1024;
const reserveBytes = 512 * mib;
const full = { kind: 'busy', code: 'device-full' };

/** Stores that share the account's memory but no object, as in different threads. */
async function storesOn(count: number, freeBytes: number) {
  const [clock, disk] = [new VirtualClock(), new MemoryDisk()];
  const fileSystem = { totalBytes: 2 ** 40, freeBytes };
  vi.spyOn(disk, 'space').mockImplementation(async () => ({ ...fileSystem }));
  const memory = new SharedArrayBuffer(4 * accountWords);
  const open = () => {
    const account = new SpaceAccount(new Int32Array(memory));
    return new Space({ disk, clock, folder: '/', reserveBytes, account });
  };
  const first = open();
  const stores = [first, ...Array.from({ length: count - 1 }, open)];
  for (const store of stores) await store.refresh();
  return { clock, fileSystem, first, stores };
}

function writerOf(space: Space, clock: VirtualClock, rowBytes = () => 0) {
  const liveBytes = () => ({ 'freeing-row': rowBytes(), 'freeing-blob': 0 });
  const admission = new Admission({ space, clock, liveBytes, reclaim: async () => 'idle' });
  return (bytes: number, writeClass: WriteClass, write = async () => {}) =>
    admission.run({ bytes, classOf: () => writeClass, waitMsMax: 3000 }, write);
}

it('keeps the whole reserve when 32 stores fill one disk between two polls', async () => {
  const { fileSystem, stores } = await storesOn(32, reserveBytes + 100 * mib);
  for (let round = 0; round < 10; round++)
    for (const store of stores.filter((one) => one.tryHold(mib))) {
      fileSystem.freeBytes -= mib;
      store.release(mib);
    }
  expect(fileSystem.freeBytes).toBe(reserveBytes + mib);
});

it('gives compactions a quarter of the reserve, and does not take it from clients', async () => {
  const { first, stores } = await storesOn(28, reserveBytes + 2 * mib);
  const claims = [];
  for (const store of stores) claims.push(await store.claim(30 * mib));
  expect(claims.filter((claim) => claim !== undefined)).toHaveLength(4);
  expect(first.freeBytes).toBe(2 * mib);
  for (const claim of claims) claim?.end();
  expect(first.offerBytes).toBe(129 * mib);
});

it('lets only one compaction at a time use the last quarter of the reserve', async () => {
  const { first } = await storesOn(1, 10 * mib);
  expect(await first.claim(11 * mib)).toBeUndefined();
  const claim = await first.claim(2 * mib);
  expect(claim).toBeDefined();
  expect(await first.claim(mib)).toBeUndefined();
  claim?.spend(mib);
  claim?.end();
  expect(await first.claim(mib)).toBeDefined();
});

it('makes a write wait for the space that another store is freeing', async () => {
  const { clock, fileSystem, first, stores } = await storesOn(2, reserveBytes);
  const write = writerOf(first, clock);
  await expect(write(mib, 'data')).rejects.toMatchObject(full);
  for (const other of stores.slice(1)) other.canReclaim = true;
  const waiting = write(mib, 'data');
  await clock.advance(1000);
  fileSystem.freeBytes += 2 * mib;
  await clock.advance(100);
  await waiting;
  const late = { ...full, facts: { isReclaiming: true } };
  const refused = expect(write(4 * mib, 'data')).rejects.toMatchObject(late);
  await clock.advance(3100);
  await refused;
});

it('accepts rows marked `frees` without a reserve, until the live data grows', async () => {
  const { clock, first } = await storesOn(1, 8 * mib);
  let liveBytes = 100 * mib;
  const write = writerOf(first, clock, () => liveBytes);
  await write(1000, 'freeing-row');
  await expect(write(1000, 'replacement')).rejects.toMatchObject(full);
  liveBytes += 4 * mib;
  await expect(write(1000, 'freeing-row')).rejects.toMatchObject(full);
  await write(1000, 'deletion');
});

it('keeps a trim out of the space that a compaction has claimed', async () => {
  const { clock, first } = await storesOn(1, 120 * mib);
  first.account.noteLiveBytes({ before: 120 * mib, after: 0 });
  const claim = await first.claim(110 * mib);
  const write = writerOf(first, clock);
  await expect(write(8 * mib, 'freeing-blob')).rejects.toMatchObject(full);
  claim?.end();
  await write(8 * mib, 'freeing-blob');
});

it.each([
  { freeMib: 100, shrunkMib: -9, keptMib: -9 },
  { freeMib: 150, shrunkMib: -9, keptMib: 0 },
  { freeMib: 500, shrunkMib: 9, keptMib: 9 },
  { freeMib: 520, shrunkMib: 9, keptMib: 0 },
])('raises the peak only above the floors, and forgets it after the shortage: %j', async (one) => {
  const { first } = await storesOn(1, one.freeMib * mib);
  first.account.noteLiveBytes({ before: (50 + one.shrunkMib) * mib, after: 50 * mib });
  await first.refresh();
  expect(first.account.shrunkBytes).toBe(one.keptMib * mib);
});

it('is no longer full once space is back, without another write', async () => {
  const { clock, fileSystem, first } = await storesOn(1, reserveBytes);
  await expect(writerOf(first, clock)(5000, 'data')).rejects.toMatchObject(full);
  fileSystem.freeBytes += 100 * mib;
  await first.refresh();
  expect(first.state).toBe('full');
  await clock.advance(11_000);
  await first.refresh();
  expect(first.state).toBe('ok');
});

it('counts a quota as full, and refills the ballast before it accepts data again', async () => {
  const [clock, disk] = [new VirtualClock(), new MemoryDisk()];
  await disk.makeDirectory('/d/blobs');
  const ballast = new Ballast({ disk, random: seededRandom(1), device: '/d', store: '/d' });
  const account = new SpaceAccount();
  const space = new Space({ disk, clock, folder: '/d', reserveBytes, account, ballast });
  await space.refresh();
  while (await space.growBallast());
  disk.faults.quotaBytes = 3 * mib;
  const file = await disk.open('/d/log', 'create');
  const append = async () => file.write([Buffer.alloc(1000)], await file.size());
  const write = writerOf(space, clock);

  await expect(write(1000, 'data', append)).rejects.toMatchObject(full);
  await write(1000, 'deletion', append);
  await clock.advance(60_000);
  await expect(write(1000, 'data', append)).rejects.toMatchObject(full);
  expect([space.state, space.freeBytes]).toEqual(['full', 0]);

  disk.faults.quotaBytes = 10 * mib;
  await clock.advance(1000);
  await write(1000, 'data', append);
  expect(space.state).toBe('ok');
  expect(await disk.list('/d/ballast')).toHaveLength(3);
});

it('holds nothing after a write has failed', async () => {
  const { clock, first } = await storesOn(1, reserveBytes + 10 * mib);
  const fail = () => Promise.reject(new Failure('conflict', 'fenced', 'The write is fenced'));
  await expect(writerOf(first, clock)(mib + 1, 'data', fail)).rejects.toThrow(withCode('fenced'));
  await first.refreshAnew();
  expect(first.freeBytes).toBe(10 * mib);
});

it.each([true, false])('repeats a deletion if another released ballast: %s', async (isReleased) => {
  const { first, clock } = await storesOn(1, 0);
  const write = vi.fn(async () => {});
  write.mockImplementationOnce(async () => {
    if (isReleased) first.account.countRelease();
    throw new Failure('busy', 'disk-full', 'The disk is full');
  });
  const [result] = await Promise.allSettled([writerOf(first, clock)(1, 'deletion', write)]);
  expect(result.status).toBe(isReleased ? 'fulfilled' : 'rejected');
});
