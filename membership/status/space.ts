/** Divides the space that the devices take into what it is used for. Pure. */
import { sumOf } from '#common';
import type { StoredBytes } from '#objects';
import type { CloudStatus } from './cloud-status.ts';
import type { SpaceStatus } from './machine-types.ts';

/**
 * The buckets' sizes and the devices' files are counted separately. What the files have beyond the
 * buckets is other data, and what they lack is saved by sharing and compression. Undefined while a
 * device is away or incomplete, since that would look like a saving.
 */
export function spaceOf(
  { devices, replicas }: Pick<CloudStatus, 'devices' | 'replicas'>,
  { objectBytes, versionBytes, uploadBytes, codedBytes, parityBytes }: StoredBytes,
  suspectBytes: number,
): SpaceStatus | undefined {
  if (devices.some(({ state, refilled }) => state === 'failed' || refilled !== undefined))
    return undefined;
  const sum = (field: 'usedBytes' | 'deadBytes' | 'overheadBytes') =>
    sumOf(devices.map((device) => device[field] ?? 0));
  const [freeingBytes, overheadBytes] = [sum('deadBytes'), sum('overheadBytes')];
  const bucketBytes = objectBytes + versionBytes + uploadBytes;
  const copiesBytes = Math.round((bucketBytes - codedBytes) * (replicas - 1)) + parityBytes;
  const restBytes = sum('usedBytes') - freeingBytes - bucketBytes - copiesBytes;
  // Some blobs that the last pass suspected may have been deleted since.
  const unreferencedBytes = Math.min(suspectBytes, Math.max(0, restBytes));
  const otherRawBytes = Math.max(0, restBytes) - unreferencedBytes;
  const otherBytes = Math.round(otherRawBytes / replicas);
  return {
    totalBytes: sum('usedBytes') + overheadBytes,
    ...{ objectBytes, versionBytes, uploadBytes, otherBytes },
    redundancyBytes: copiesBytes + otherRawBytes - otherBytes,
    ...{ freeingBytes, unreferencedBytes, overheadBytes },
    savedBytes: Math.max(0, -restBytes),
  };
}
