import { expect, test } from 'vitest';
import { giveBack, seededRandom, VirtualClock } from '#common';
import { SimulatedDevice } from '../testing/simulated-device.ts';
import { ReadCache } from './read-cache.ts';

const mebibyte = 1024 * 1024;

/** Reads as a store does. */
function read(cache: ReadCache, name: string): { isHit: boolean; view: Buffer | undefined } {
  const cached = cache.borrow(name);
  if (cached !== undefined) return { isHit: true, view: cached };
  const view = cache.admit(name, mebibyte)?.fill(name);
  if (view !== undefined) cache.keep(name, view);
  return { isHit: false, view };
}

function isHit(cache: ReadCache, name: string): boolean {
  const result = read(cache, name);
  if (result.view !== undefined) giveBack(result.view);
  return result.isHit;
}

test('the third read is a hit, and a scan of other data displaces nothing', () => {
  const cache = new ReadCache({ bytesMax: 4 * mebibyte, clock: new VirtualClock() });
  expect([1, 2, 3].map(() => isHit(cache, 'hot'))).toEqual([false, false, true]);
  for (let at = 0; at < 100; at++) expect(isHit(cache, `cold ${at % 50}`)).toBe(false);
  expect(isHit(cache, 'hot')).toBe(true);
});

test('an evicted entry keeps its bytes while it is lent, within the memory limit', () => {
  const cache = new ReadCache({ bytesMax: 4 * mebibyte, clock: new VirtualClock() });
  isHit(cache, 'lent');
  const { view } = read(cache, 'lent');
  for (let at = 0; at < 60; at++) expect(isHit(cache, `${Math.floor(at / 3)}`)).toBe(at % 3 === 2);
  expect(cache.borrow('lent')).toBeUndefined();
  expect(view?.equals(Buffer.alloc(mebibyte, 'lent'))).toBe(true);
  expect(cache.allocatedBytes).toBe(4 * mebibyte);
});

test('memory is freed when its entries are unused for a minute, and only then', async () => {
  const clock = new VirtualClock();
  const cache = new ReadCache({ bytesMax: 4 * mebibyte, clock });
  for (let at = 0; at < 10; at++) {
    expect(isHit(cache, 'used')).toBe(at >= 2);
    await clock.advance(15_000);
  }
  await clock.advance(60_000);
  expect(cache.allocatedBytes).toBe(0);
});

test('a store verifies cached bytes at every read, and its scrub reads the disk', async () => {
  const world = new SimulatedDevice();
  const device = await world.open(seededRandom(1));
  const key = { id: 'a'.repeat(32), hash: 1 };
  const content = seededRandom(2).bytes(300_000);
  const readAll = () => device.readBlob(key, 0, mebibyte);
  await device.putBlob(key, [content], {});
  await readAll();
  (await readAll()).fill(0, 70_000, 70_010);
  for (let count = 0; count < 2; count++) expect((await readAll()).equals(content)).toBe(true);

  await world.overwrite('/device/blobs/000000/0000000001.blob', 100_000);
  expect((await readAll()).equals(content)).toBe(true);
  const scrubbed = await device.survey({ what: 'scrub', after: 'b', bytesMax: mebibyte });
  expect(scrubbed.bad).toBe(1);
  await device.raiseFence({ scope: 'behind the note of the damage', epoch: 1 });
  await expect(readAll()).rejects.toMatchObject({ kind: 'corrupt' });
  await device.close();
});
