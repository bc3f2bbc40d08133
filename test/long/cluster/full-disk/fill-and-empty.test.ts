/**
 * Disks of several sizes are filled and half emptied many times, with one and many workers.
 * `PILEUS_FILL_GIB` and `PILEUS_FILL_WORKERS` are lists, and `PILEUS_FILL_ROUNDS` is a number.
 */
// @covers storage-node/space storage-node/store/compaction
// @needs root e2fsprogs

import { test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { fillRounds } from '../../../cluster/full-disk/fill-rounds.ts';

const numbersOf = (list: string) => list.split(',').map(Number);

const rounds = Number(process.env.PILEUS_FILL_ROUNDS ?? casesOf({ usual: 2, all: 20 }));
const { PILEUS_FILL_GIB: sizes, PILEUS_FILL_WORKERS: counts } = process.env;
const allCases = numbersOf(sizes ?? '1,8').flatMap((gib) =>
  numbersOf(counts ?? '7,1').map((workers) => ({ gib, workers })),
);
/** The first three have each size and each number of workers. */
const cases = (sizes ?? counts) ? allCases : allCases.slice(0, casesOf({ usual: 3, all: 4 }));

test.for(cases)(
  'every deletion and restart succeeds on $gib GiB with $workers workers',
  { timeout: rounds * 900_000 },
  ({ gib, workers }) =>
    fillRounds({ diskBytes: gib * 2 ** 30, workers, rounds, report: console.log }),
);
