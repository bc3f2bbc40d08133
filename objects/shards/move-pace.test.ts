import { expect, test } from 'vitest';
import { nextPace, paceAlone } from './move-pace.ts';

/** A row takes as long as two requests, and the move rests for half of the time. */
function settledBeside(clients: number): number {
  let pace = nextPace(paceAlone, { requests: clients, rows: 0 });
  for (let turn = 0; turn < 9; turn++)
    pace = nextPace(pace, { requests: 4 * clients, rows: pace.atOnceMax });
  return pace.atOnceMax;
}

test('a move yields to a few clients, and keeps up with many', () => {
  expect([0, 1, 20, 100, 2000].map(settledBeside)).toEqual([128, 16, 16, 64, 128]);
});

test('the steps before the first row do not raise the pace', () => {
  const first = nextPace(paceAlone, { requests: 900, rows: 0 });
  expect(nextPace(first, { requests: 900, rows: 0 })).toEqual({ limit: 64, atOnceMax: 16 });
});
