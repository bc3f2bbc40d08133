import { describe, expect, it } from 'vitest';
import type { StoreSpec } from './dataset.ts';
import type { FigureId } from './figures.ts';
import { calculateLargeServer, compareStores, summarizeReads } from './report.ts';

const specOf = (objects: number, replicas = 3): StoreSpec => ({
  objects,
  replicas,
  buckets: 20,
  workers: 1,
  mounts: [],
});

const measured = (objects: number, samples: [FigureId, number[]][]) => ({
  store: { spec: specOf(objects) },
  samples: new Map(samples),
  peaks: new Map(),
});

const compare = (id: FigureId, small: number[], large: number[], largeObjects = 10_000_000) =>
  compareStores(measured(1_000_000, [[id, small]]), measured(largeObjects, [[id, large]]));

describe('the report of bench scale', () => {
  it('takes the median of starts, and the mean of requests', () => {
    expect(compare('start_after_stop', [1, 1, 1], [1, 1, 4])).toMatchObject([
      { ratio: 1, met: true },
    ]);
    expect(compare('put_cpu', [1, 1, 1], [1, 1, 4])).toMatchObject([{ ratio: 2, met: false }]);
  });

  it('scales the limit of a round with the sizes', () => {
    expect(compare('scrub_cpu', [1], [11])).toMatchObject([{ limit: 12, met: true }]);
    expect(compare('scrub_cpu', [1], [4], 2_000_000)).toMatchObject([{ limit: 2.4, met: false }]);
  });

  it('does not count a figure that is too short to measure as met', () => {
    expect(compare('repair_cpu', [0], [0])).toMatchObject([{ ratio: null, met: false }]);
  });

  it('extends the slope to 1,500 million replicas, and the fixed part to twelve devices', () => {
    const rows = compare('start_after_stop', [1.1], [2]);
    const valueWith = (replicas: number) =>
      calculateLargeServer(rows, [specOf(1_000_000, replicas), specOf(10_000_000, replicas)])[0];
    expect(valueWith(3)).toMatchObject({ value: expect.closeTo(3 + 50), met: true });
    expect(valueWith(1)).toMatchObject({ value: expect.closeTo(3 + 150), met: false });
  });

  it('treats a negative slope as zero', () => {
    const rows = compare('start_after_kill', [3], [2]);
    const [row] = calculateLargeServer(rows, [specOf(1_000_000), specOf(10_000_000)]);
    expect(row?.value).toBe(6);
  });

  it('judges a GET by the disk that it reads most often', () => {
    const summaryOf = (...disks: number[]) =>
      summarizeReads({
        request: 'small GET',
        state: 'steady',
        samples: [disks.map((reads) => ({ reads, read_bytes: 4096 * reads, writes: 0 }))],
      });
    expect(summaryOf(2, 2, 0, 0)).toMatchObject({ disks_read: 2, reads: 4, met: true });
    expect(summaryOf(3, 1, 0, 0)).toMatchObject({ disks_read: 2, reads: 4, met: false });
  });
});
