import { hash } from 'node:crypto';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { giveBack, LentBuffers } from '../lent-buffers.ts';
import { seededRandom } from '../random.ts';
import { loadKoffi } from '../system/koffi.ts';
import { startMd5, startOffloadedMd5 } from './md5.ts';

test.each([startMd5, startOffloadedMd5])(
  '%o sums concurrent bodies whose chunks are reused at once',
  async (start) => {
    const pool = new LentBuffers(64 << 20);
    const sum = async (seed: number) => {
      const random = seededRandom(seed);
      const block = Buffer.from(random.bytes(4099));
      const lengths = [300_000, 1, 1 << 20, 63, 262_144, 262_143, 700_001].slice(seed);
      const body = Buffer.alloc(
        lengths.reduce((all, length) => all + length, 0),
        block,
      );
      const md5 = start();
      let at = 0;
      for (const length of lengths) {
        const chunk = pool.lend(pool.take(length), 0, length);
        at += body.copy(chunk, 0, at);
        await md5.update(chunk);
        giveBack(chunk);
      }
      expect(await md5.digest()).toBe(hash('md5', body));
    };
    await Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(sum));
  },
);

test('a chunk that is not lent may be changed or freed at once', async () => {
  const chunk = Buffer.alloc(8 << 20, 1);
  const expected = hash('md5', chunk);
  const md5 = startOffloadedMd5();
  await md5.update(chunk);
  chunk.fill(2, chunk.length - 1);
  expect(await md5.digest()).toBe(expected);
});

test('a chunk is hashed while other calls fill the queue of koffi', async () => {
  const pool = new LentBuffers(0);
  const chunk = pool.lend(pool.take(1 << 20).fill(1), 0, 1 << 20);
  const call = promisify(loadKoffi().load(null).func('int getpid()').async);
  const others = Promise.allSettled(Array.from({ length: 300 }, () => call()));
  const md5 = startOffloadedMd5();
  await md5.update(chunk);
  expect(await md5.digest()).toBe(hash('md5', chunk));
  expect((await others).at(-1)?.status).toBe('rejected');
});
