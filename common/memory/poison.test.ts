import { expect, test } from 'vitest';
import { giveBack, LentBuffers } from '../lent-buffers.ts';
import { AlignedPool } from './aligned-pool.ts';

const bytes = 65_536;
const lent = new LentBuffers(bytes);

test.each([
  { pool: 'AlignedPool', take: () => new AlignedPool(64 * bytes).take(bytes) },
  { pool: 'LentBuffers', take: () => lent.lend(lent.take(bytes), 0, bytes) },
])('in tests, memory that returns to $pool loses its content', ({ take }) => {
  const view = take().fill('tenant');
  giveBack(view);
  expect(view).toEqual(Buffer.alloc(bytes, 0xdb));
});
