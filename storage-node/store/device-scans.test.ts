import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import {
  createMetrics,
  defaultsOf,
  MemoryDisk,
  noObservers,
  seededRandom,
  silentLogger,
  VirtualClock,
} from '#common';
import { MemoryIndex } from '../index/memory-index.ts';
import { storageNodeSettings } from '../settings.ts';
import { openDevice } from './open-device.ts';

/** Like LevelDB, it answers in a later turn of the event loop. */
class SlowIndex extends MemoryIndex {
  override async scan(...args: Parameters<MemoryIndex['scan']>) {
    await setImmediate();
    return super.scan(...args);
  }
}

test('a listing does not wait for all the surveys of a repair pass', async () => {
  const device = await openDevice({
    folder: '/device',
    settings: { ...defaultsOf(storageNodeSettings), logAheadBytes: 0, reserveBytes: 0 },
    disk: new MemoryDisk(),
    index: new SlowIndex(),
    random: seededRandom(1),
    clock: new VirtualClock(),
    log: silentLogger,
    observers: noObservers,
    metrics: createMetrics(),
  });
  let surveyed = 0;
  const surveys = Array.from({ length: 32 }, () =>
    device.survey({ what: 'digests', power: 4, first: 0, count: 16 }).then(() => surveyed++),
  );
  await surveys[0];
  await device.scanRows({ table: 'objects', partition: 'p', hash: 1, limit: 1000 });
  expect(surveyed).toBeLessThan(8);
  await Promise.all(surveys);
  await device.close();
});
