/** Counts the requests that use a blob, so that it is not deleted while in use. */
import { crc32c } from '#common';

export interface BlobHolds {
  add(id: string, change: 1 | -1): void;
  has(id: string): boolean;
}

export function localHolds(): BlobHolds {
  const counts = new Map<string, number>();
  return {
    add: (id, change) => {
      const count = (counts.get(id) ?? 0) + change;
      if (count === 0) counts.delete(id);
      else counts.set(id, count);
    },
    has: (id) => counts.has(id),
  };
}

/** Counts in shared memory, for all workers. A hash collision only delays a deletion. */
export function sharedHolds(counts: Int32Array): BlobHolds {
  const at = (id: string) => crc32c(id) % counts.length;
  return {
    add: (id, change) => Atomics.add(counts, at(id), change),
    has: (id) => Atomics.load(counts, at(id)) > 0,
  };
}
