/** The disk model, and the selection and verdict of `bench disks`. */
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { DiskModel, noCounts } from './disk-model.ts';
import type { DiskRow } from './disks-bench.ts';
import { judgeDisks, selectSteps } from './disks-command.ts';
import { storeNames } from './steps.ts';

const select = (...only: string[]) => selectSteps({ only, scale: 1, stores: storeNames });

test('a read pays for its bytes, for a short gap, and for a seek back or far ahead', () => {
  const disk = new DiskModel();
  for (const start of [0, 180_000, 540_000, 0, 1e9]) disk.read(start, 180_000);
  expect(disk.counts).toMatchObject({ seeks: 2, busy_s: expect.closeTo(0.022, 6) });
});

test('cached writes are sorted, and a flush of nothing is free', () => {
  const disk = new DiskModel();
  for (const start of [1e9 + 180_000, 2e9, 1e9]) disk.write(start, 180_000);
  disk.flush();
  disk.flush();
  expect(disk.counts).toMatchObject({ seeks: 2, flushes: 2, busy_s: expect.closeTo(0.015, 6) });
  disk.write(0, 64 * 2 ** 20);
  expect(disk.counts.seeks).toBe(3);
});

test('a selected row brings the rows that write its data', () => {
  expect(select('download 48MiB', 'volume read').map(({ name }) => name)).toEqual([
    'upload 8 of 48MiB',
    'volume write 512MiB',
    'download 8 of 48MiB',
    'volume read 512MiB',
  ]);
  expect(select('crowd').at(-1)?.name).toBe('crowd of 400 clients');
  expect(() => select('volume', 'uplaod')).toThrow(withCode('bench-empty'));
});

test.each<[Partial<DiskRow>, boolean]>([
  [{ busy_s: 7 }, true],
  [{ busy_s: 7.1 }, false],
  [{ busy_s: 3, bytes_alone_s: 2 }, true],
  [{ busy_s: 3.1, bytes_alone_s: 2 }, false],
  [{ busy_s: 1, error: 'SlowDown' }, false],
])('beside 10 s of MinIO, a download of %o meets its limits: %s', (own, isMet) => {
  const row = { ...noCounts, name: 'download 8 of 48MiB', elapsed_s: 1, busiest_s: 1 };
  const rows: DiskRow[] = [
    { ...row, store: 'coded', ...own },
    { ...row, store: 'minio', busy_s: 10 },
  ];
  expect(judgeDisks(select(), rows).isMet).toBe(isMet);
});
