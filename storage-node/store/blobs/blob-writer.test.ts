import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { SimulatedDevice } from '../../testing/simulated-device.ts';

// A caller aborts the writer of a slow device, and may reuse the chunks once that returns.
test.each([100, 13_398, 300_000])(
  'a blob of %i bytes that is aborted at any point of its commit is complete or absent',
  async (length) => {
    const device = await new SimulatedDevice().open(seededRandom(1));
    let stored = 0;
    for (let turns = 0; turns < 100; turns++) {
      const key = { id: turns.toString(16).padStart(32, '0'), hash: 1 };
      const bytes = Buffer.alloc(length, 'whole');
      const writer = await device.openBlob(key, {});
      await writer.append([bytes]);
      const committing = Promise.allSettled([writer.commit()]);
      for (let turn = 0; turn < turns; turn++) await Promise.resolve();
      await writer.abort();
      bytes.fill(0);
      await committing;
      if ((await device.statBlob(key)) === undefined) continue;
      stored++;
      const found = await device.readBlob(key, 0, length);
      expect(found.equals(Buffer.alloc(length, 'whole'))).toBe(true);
    }
    expect(stored).toBeGreaterThan(0);
    await device.close();
  },
);
