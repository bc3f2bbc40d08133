/** Cleaning under a schedule of snapshots, and after space was freed at once. */
import { expect, test } from 'vitest';
import { AgedVolume, page } from '../../testing/aged-volume.ts';
import { changePin, type Pin } from '../points/pin-rows.ts';

const pages = 1024;

async function release({ world, volume }: AgedVolume, pin: Pin): Promise<void> {
  await changePin(world.store.tables, pin.volume, pin.id, (now) => ({ ...now, state: 'ending' }));
  await volume.releasePin(pin);
}

/** Each round takes a snapshot, and then overwrites 3 % of the pages. */
async function schedule(kept: number, rounds: number) {
  const aged = await AgedVolume.filled(pages, { leaseMs: 600_000 });
  const [pins, changed] = [[] as Pin[], Math.floor(0.03 * pages)];
  for (let round = 0; round < rounds; round++) {
    pins.push(await aged.volume.pin({ id: `s${round}`, name: '', state: 'live' }));
    for (const pin of pins.splice(0, pins.length - kept)) await release(aged, pin);
    const picked = new Set<number>();
    while (picked.size < changed) picked.add(aged.random.below(pages));
    for (const at of picked) await aged.write(at);
    await aged.idle(10);
  }
  await aged.idle(600);
  expect((await aged.scan()).wrong).toEqual([]);
  return { space: aged.space / (1 + (kept * changed) / pages), ...aged.volume.stats() };
}

test('a volume with one rolling snapshot stays small and in order', async () => {
  const { space, extents } = await schedule(1, 16);
  expect(space).toBeLessThan(1.5);
  expect(extents).toBeLessThan(pages / 6);
});

test('the fragments that one rolling snapshot leaves take one read for each range', async () => {
  const segmentBytes = 256 * page;
  const aged = await AgedVolume.filled(2 * pages, {
    leaseMs: 600_000,
    segmentBytes,
  });
  let pin: Pin | undefined;
  for (let round = 0; round < 8; round++) {
    const older = pin;
    pin = await aged.volume.pin({ id: `s${round}`, name: '', state: 'live' });
    if (older !== undefined) await release(aged, older);
    await aged.overwrite(60);
    await aged.idle(20);
  }
  await aged.reopen();
  for (let at = 0; at < aged.sizeBytes; at += segmentBytes) {
    const before = aged.io.reads;
    await aged.volume.read(at, segmentBytes, Buffer.alloc(segmentBytes), 0);
    // With its checksums, the rest of the range is too long for one read.
    expect(aged.io.reads - before).toBeLessThanOrEqual(1 + 2);
  }
  expect(aged.space).toBeLessThan(1.5 * 1.03);
  expect((await aged.scan()).wrong).toEqual([]);
});

test('a volume with 24 rolling snapshots is not rewritten for order', async () => {
  const { rewrittenBytes } = await schedule(24, 28);
  expect(rewrittenBytes).toBeLessThan(0.05 * pages * page);
});

test.each(['trim', 'release'])('a guest is not slowed for a %s', async (event) => {
  const aged = await AgedVolume.filled(2 * pages);
  const { volume, world } = aged;
  const pin = await volume.pin({ id: 's', name: '', state: 'live' });
  if (event === 'trim') await release(aged, pin);
  aged.readMs = 500;
  for (let at = 0; at < 2 * pages; at += 16) await volume.zero(at * page, 11 * page);
  await aged.settled(volume.settle());
  if (event === 'release') await release(aged, pin);
  await world.clock.advance(1);
  const sinceMs = world.clock.monotonicMs();
  for (let at = 0; at < 2 * pages; at += 16) await aged.write(at);
  expect(world.clock.monotonicMs()).toBe(sinceMs);
  expect(await volume.isCleaning()).toBe(true);
});
