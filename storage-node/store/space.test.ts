import { expect, it, vi } from 'vitest';
import { MemoryDisk, VirtualClock } from '#common';
import { Space } from './space.ts';

const mib = 1024 * 1024;

it('keeps most of the reserve when 32 stores fill one disk within a second', async () => {
  const [clock, disk, reserveBytes] = [new VirtualClock(), new MemoryDisk(), 512 * mib];
  let freeBytes = reserveBytes + 2048 * mib;
  vi.spyOn(disk, 'space').mockImplementation(async () => ({ totalBytes: 2 ** 40, freeBytes }));
  const options = { disk, clock, folder: '/', reserveBytes };
  const stores = Array.from({ length: 32 }, () => new Space(options));
  for (const store of stores) await store.refresh();
  for (let round = 0; round < 200; round++) {
    for (const store of stores.filter((one) => one.isOpen(mib))) {
      store.charge(mib);
      freeBytes -= mib;
    }
    await clock.advance(1);
  }
  expect(freeBytes).toBeLessThanOrEqual(reserveBytes + mib);
  expect(freeBytes).toBeGreaterThan(reserveBytes * 0.75);
});

it('a device that refused a write is no longer full once space is back, without another write', async () => {
  const [disk, clock] = [new MemoryDisk(), new VirtualClock()];
  const space = new Space({ disk, clock, folder: '/', reserveBytes: 1000 });
  disk.faults.capacityBytes = 1000;
  await expect(space.ensureOpen(5000, 'data')).rejects.toMatchObject({ kind: 'busy' });
  disk.faults.capacityBytes = 1_000_000;
  await space.refresh();
  expect(space.state).toBe('full');
  await clock.advance(11_000);
  await space.refresh();
  expect(space.state).toBe('ok');
});
