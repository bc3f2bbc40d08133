import { expect, test } from 'vitest';
import { ReadQueue } from './read-queue.ts';

test('waiting reads run in the order of the disk, also after one has failed', async () => {
  const queue = new ReadQueue();
  const order: number[] = [];
  const read = (position: number) =>
    queue.within({ id: 'a'.repeat(32), position }, async () => {
      order.push(position);
      if (position === 2) throw new Error('failed');
    });
  await Promise.allSettled([5, 9, 2, 7].map(read));
  await read(1);
  expect(order).toEqual([5, 2, 7, 9, 1]);
});
