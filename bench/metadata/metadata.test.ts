/** The checks and the verdict of `bench metadata`. */
import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import type { MetadataRow } from './metadata-bench.ts';
import { judgeMetadata } from './metadata-command.ts';
import { checkListing } from './workloads.ts';

const row = (name: string, store: MetadataRow['store'], cpu_ms: number): MetadataRow => {
  return { name, store, cpu_ms, rounds_cpu_ms: [cpu_ms] };
};

test('a queue is compared with a new bucket, and folders with MinIO', () => {
  const { text, isMet } = judgeMetadata([
    row('queue head, new bucket', 'Pileus', 2),
    row('queue head after deletions', 'Pileus', 3),
    row('queue head after deletions', 'MinIO', 1),
    row('page of folders of 70 objects', 'Pileus', 8),
    row('page of folders of 70 objects', 'MinIO', 10),
  ]);
  expect(text).toMatch(/a new bucket +1.50 +2\n.*MinIO +0.800 +0.7 +MISSED$/);
  expect(isMet).toBe(false);
});

test.each([[['a']], [['b', 'a']], [['a', 'b', 'b']]])('the listing %j is wrong', (listed) => {
  expect(() => checkListing('bucket', listed, ['a', 'b'])).toThrow(withCode('bench-wrong-listing'));
});
