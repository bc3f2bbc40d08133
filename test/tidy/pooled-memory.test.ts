/** Pooled memory is taken as a `Filling`, which passes on only filled bytes (common/DESIGN.md). */
import { expect, test } from 'vitest';
import { sources } from './sources.ts';

const product = sources().filter(
  ({ path, isTest }) => !isTest && !/(^|\/)(test|testing|bench|tools)\//.test(path),
);
const namesPool = /\b(alignedPool|AlignedPool|LentBuffers|ReadMemory|readMemory|IoBuffers)\b/;
/** Any receiver counts as a pool, except these names, which are none. */
const takes =
  /(?<!\b(this|parts|pending|page|slots|turns|cutter))\.(take|tryTake|takeExactly)\(|(?<!const )\btakeFragmentMemory[(,)]/g;

const staysHere = 'is never sent';
const checksummed = 'is lent only after a checksum of its bytes matched';

/** How often a file takes bare memory, and what keeps its old data in the process. */
const bare: Record<string, readonly [number, string]> = {
  'block-gateway/engine/cleaning/mover.ts': [1, 'the volume reader counts its bytes'],
  'block-gateway/nbd/payload.ts': [2, 'is used once the whole payload has arrived'],
  'block-gateway/nbd/reply-writer.ts': [3, 'has canaries'],
  'block-gateway/nbd/transmission.ts': [1, 'is a whole copy of a payload'],
  'common/memory/filling.ts': [2, 'counts the filled bytes'],
  'quorum/erasure/segment-read.ts': [1, 'is cleared'],
  'quorum/erasure/segments.ts': [2, 'is parity, which the kernel writes whole'],
  'storage-node/blobs/block-image.ts': [1, 'is cleared after the copy'],
  'storage-node/blobs/is-intact.ts': [1, staysHere],
  'storage-node/blobs/read-cache.ts': [1, checksummed],
  'storage-node/blobs/read-memory.ts': [2, checksummed],
  'storage-node/health/disk-measurements.ts': [1, staysHere],
  'storage-node/log/group-buffer.ts': [1, 'is written to the local log'],
  'storage-node/log/tail-writer.ts': [1, 'is cleared'],
  'storage-node/log/walk-log.ts': [1, checksummed],
  'storage-node/store/bad-sectors.ts': [1, staysHere],
  'storage-node/store/blobs/blobs.ts': [1, checksummed],
  'storage-node/store/rows/row-records.ts': [1, checksummed],
  'storage-node/store/salvaged-file.ts': [1, checksummed],
};

test('no other code takes bare memory from a pool', () => {
  const counts = product
    .filter(({ text }) => namesPool.test(text) || text.includes('takeFragmentMemory'))
    .map(({ path, text }) => [path, [...text.matchAll(takes)].length] as const)
    .filter(([, count]) => count > 0);
  const allowed = Object.entries(bare).map(([path, [count]]) => [path, count]);
  expect(Object.fromEntries(counts)).toEqual(Object.fromEntries(allowed));
});
