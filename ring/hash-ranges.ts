/**
 * The hashes of each partition. Bulk partitions follow the ordinary partitions, and share the last
 * 2^16 hashes, so a higher partition always has higher hashes.
 */
import type { DiskClass } from './device.ts';

export interface Partitioning {
  readonly partPower: number;
  /** Present if the ring has bulk partitions: the classes that their partitions are limited to. */
  readonly classes?: readonly DiskClass[] | undefined;
}

export const bulkBits = 16;
export const firstBulkHash = 2 ** 32 - 2 ** bulkBits;
/** With a higher power, the last ordinary partition would have no hash. */
export const bulkPartPowerMax = bulkBits - 1;

export const bulkHashOf = (hash: number): number =>
  hash >= firstBulkHash ? hash : firstBulkHash + (hash >>> (32 - bulkBits));

export const partitionCountOf = ({ partPower, classes }: Partitioning): number =>
  2 ** partPower * (classes === undefined ? 1 : 2);

export function partitionOfHash({ partPower, classes }: Partitioning, hash: number): number {
  if (classes !== undefined && hash >= firstBulkHash)
    return 2 ** partPower + ((hash - firstBulkHash) >>> (bulkBits - partPower));
  // JavaScript takes shift counts modulo 32, so a ring of one partition is a special case.
  return partPower === 0 ? 0 : hash >>> (32 - partPower);
}

export function hashesOfPartition(
  { partPower, classes }: Partitioning,
  partition: number,
): readonly [from: number, until: number] {
  const bulk = partition - 2 ** partPower;
  const width = 2 ** ((bulk < 0 ? 32 : bulkBits) - partPower);
  const from = bulk < 0 ? partition * width : firstBulkHash + bulk * width;
  return [from, bulk === -1 && classes !== undefined ? firstBulkHash : from + width];
}
