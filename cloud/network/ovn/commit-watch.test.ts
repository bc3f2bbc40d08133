import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { CommitWatch, commitMaxMs } from './commit-watch.ts';

test('reports changes that northd has not committed in time, until it commits them', async () => {
  const clock = new VirtualClock();
  let row = { nb_cfg: 4, sb_cfg: 4 };
  const watch = new CommitWatch({ rows: () => new Map([['global', row]]) }, clock);
  const later = async (ms: number) => {
    await clock.advance(ms);
    return watch.findProblem();
  };
  expect(await later(commitMaxMs)).toBeUndefined();
  row = { nb_cfg: 6, sb_cfg: 4 };
  expect(watch.findProblem()).toBeUndefined();
  // Slow, but not stuck.
  row = { nb_cfg: 7, sb_cfg: 5 };
  expect(await later(commitMaxMs)).toBeUndefined();
  expect(await later(commitMaxMs)).toContain('ovn-northd is not applying changes');
  row = { nb_cfg: 7, sb_cfg: 7 };
  expect(watch.findProblem()).toBeUndefined();
});
