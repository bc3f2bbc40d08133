import { expect, test } from 'vitest';
import { alignedPool, giveBack, seededRandom } from '#common';
import { SimulatedDevice } from '../../testing/simulated-device.ts';

const key = { table: 't', partition: 'p', sort: 's', hash: 1 };

function writeOf(timeUs: number, bodyBytes: number) {
  const random = seededRandom(timeUs);
  const content = { meta: random.bytes(9000), body: random.bytes(bodyBytes) };
  return { key, version: { timeUs, coordinator: 0 }, deleted: false, bytes: 0, ...content };
}

test('no request reads the log with a blocking call', async () => {
  const world = new SimulatedDevice();
  world.forbidBlockingReads();
  const device = await world.open(seededRandom(1), { rowCacheBytes: 0 });
  const first = writeOf(1, 65_536);
  await device.acceptRow(first);
  const row = await device.readRow(key, { body: true });
  expect(row?.meta.equals(first.meta) && row.body?.equals(first.body)).toBe(true);
  const { rows } = await device.scanRows({ table: 't', partition: 'p', hash: 1, limit: 10 });
  expect(rows.map(({ meta }) => meta)).toEqual([first.meta]);
  const outcome = await device.acceptRow(writeOf(2, 10));
  expect(outcome.outcome === 'ok' && outcome.previous?.meta).toEqual(first.meta);
  await device.close();
});

test.each([100, 16_384, 16_385, 65_536])(
  'a body of %i bytes can be returned to its pool, and reads the same afterwards',
  async (bodyBytes) => {
    const device = await new SimulatedDevice().open(seededRandom(1), { rowCacheBytes: 2 ** 24 });
    const write = writeOf(1, bodyBytes);
    await device.acceptRow(write);
    let allocatedBytes: number | undefined;
    for (let count = 0; count < 200; count++) {
      const body = (await device.readRow(key, { body: true }))?.body ?? Buffer.alloc(0);
      expect(body.equals(write.body)).toBe(true);
      giveBack(body);
      allocatedBytes ??= alignedPool.allocatedBytes;
      expect(alignedPool.allocatedBytes).toBeLessThanOrEqual(allocatedBytes);
    }
    await device.close();
  },
);
