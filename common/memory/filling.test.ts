import { expect, test } from 'vitest';
import { giveBack, isLent, LentBuffers } from '../lent-buffers.ts';
import { withCode } from '../testing/failures.ts';
import { AlignedPool } from './aligned-pool.ts';
import { Filling } from './filling.ts';

const bytes = 65_536;

test.each([
  ['aligned', () => Filling.aligned(new AlignedPool(2 ** 22), bytes)],
  ['spare', () => Filling.spare(new LentBuffers(2 ** 22), bytes)],
])('%s memory is passed on only as far as it was filled', (_name, start) => {
  const filling = start();
  filling.space().fill('stale');
  filling.append(Buffer.from('-one'), 1);
  filling.appendText(' twö');
  filling.noteRead(filling.space().write(' three'));
  const space = filling.lendSpace(100);
  filling.append(space.subarray(0, space.write(' four')));
  giveBack(space);
  expect(String(filling.finish())).toBe('one twö three four');
});

test('the count never passes the end of the memory', () => {
  const filling = new Filling(Buffer.alloc(4));
  expect(() => filling.noteRead(5)).toThrow(withCode('invariant-broken'));
  expect([filling.append(Buffer.from('abcdef')), String(filling.finish())]).toEqual([4, 'abcd']);
});

test('memory returns to its pool through the finished view', () => {
  const pool = new LentBuffers(2 ** 22);
  const filling = Filling.spare(pool, bytes);
  filling.appendText('short');
  const view = pool.lendView(filling.finish());
  expect([isLent(view), view.length]).toEqual([true, 5]);
  giveBack(view);
  expect(pool.unusedBytes).toBe(bytes);
});
