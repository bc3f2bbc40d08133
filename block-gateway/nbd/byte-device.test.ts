import { expect, it } from 'vitest';
import { EngineFixture, volumeId } from '../testing/engine-fixture.ts';
import { ByteDevice, trimRuns } from './byte-device.ts';

it('concurrent partial writes to one sector all take effect, whether it is cached or not', async () => {
  const world = new EngineFixture();
  await world.addVolume(64 * 1024);
  const engine = await world.engine();
  const before = await engine.open(volumeId);
  await before.write(0, Buffer.alloc(1024, 0xee), 0, 1024);
  await before.close();
  // After reopening, each write has to fetch the sector.
  const volume = await engine.open(volumeId);
  const device = new ByteDevice(volume);
  const writes = Array.from({ length: 68 }, (_, at) =>
    device.write(at * 15, Buffer.alloc(15, at + 1), 0, 15),
  );
  await world.clock.advance(1000);
  await Promise.all(writes);
  const seen = Buffer.alloc(1024);
  await device.read(0, 1024, seen, 0);
  const expected = Buffer.alloc(1024, 0xee);
  for (let at = 0; at < 68; at++) expected.fill(at + 1, at * 15, at * 15 + 15);
  expect(seen.equals(expected)).toBe(true);
  await volume.close();
  await engine.close();
});

it('trims status runs to the requested range', () => {
  const runs = [{ bytes: 512 }, { bytes: 1024 }, { bytes: 512 }];
  expect(trimRuns(runs, 100, 1500)).toEqual([{ bytes: 412 }, { bytes: 1024 }, { bytes: 64 }]);
  expect(trimRuns(runs, 512, 10)).toEqual([{ bytes: 10 }]);
});
