/** The volume model accepts exactly the reads that the guarantees allow. */
import { expect, test } from 'vitest';
import { Content } from './content.ts';

/** Writes 1 to 3 go to sector 0, and 4 to sector 1. The last is never acknowledged. */
function written(): Content {
  const content = new Content(2);
  content.write(0, 1, { stamp: 1, requested: 10, answered: 11 });
  content.write(0, 1, { stamp: 2, requested: 20, answered: 21 });
  content.write(1, 1, { stamp: 4, requested: 30, answered: 31 });
  content.write(0, 1, { stamp: 3, requested: 40, answered: Infinity });
  return content;
}

test.each([
  ['what was answered last, or is under way', [2, 4], { from: 50, until: 60 }, true],
  ['a write that nobody heard of again', [3, 4], { from: 50, until: 60 }, true],
  ['an answered write that is gone', [1, 4], { from: 50, until: 60 }, false],
  ['a prefix of the writes after a loss of power', [1, 0], { from: 0, until: 60 }, true],
  ['a later write without the one before', [1, 4], { from: 0, until: 60 }, false],
  ['what was flushed', [2, 0], { from: 25, until: 60 }, true],
  ['less than was flushed', [1, 0], { from: 25, until: 60 }, false],
  ['what nobody wrote', [2, undefined], { from: 0, until: 60 }, false],
] as const)('%s', (_what, seen, within, isRight) => {
  const wrong = written().settle(seen, within);
  expect(wrong === undefined).toBe(isRight);
});

test('content that was read once cannot change', () => {
  const content = written();
  expect(content.settle([2, 0], { from: 0, until: 60 })).toBeUndefined();
  expect(content.settle([2, 0], { from: 0, until: 60 })).toBeUndefined();
  expect(content.settle([3, 4], { from: 0, until: 60 })).toBeDefined();
});

test('the first read defines unknown content', () => {
  const content = written().unknown();
  expect(content.settle([7, 8], { from: 50, until: 60 })).toBeUndefined();
  expect(content.settle([7, 4], { from: 50, until: 60 })).toBeDefined();
});

test('a read sees each sector as it was at some time during the read', () => {
  const content = written();
  expect(content.misread(0, [1], { from: 20.5, until: 22 })).toBeUndefined();
  expect(content.misread(0, [1], { from: 22, until: 23 })).toBeDefined();
  expect(content.misread(0, [2], { from: 15, until: 19 })).toBeDefined();
});
