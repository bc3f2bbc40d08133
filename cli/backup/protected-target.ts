/** What the commands say about a target with versioning or Object Lock. */
import type { TargetTraits } from '#block-gateway/backup-stores/probe-target';
import type { S3Store } from '#block-gateway/backup-stores/s3-backups';
import { versionPages } from '#block-gateway/backup-stores/s3-versions';
import { Failure, isFailure } from '#common';

export function traitNotes({ keepsVersions, mayDeleteVersions, lockDays }: TargetTraits): string[] {
  if (!keepsVersions)
    return [
      "The target keeps no versions, so whoever gets the cloud's key can destroy the backups. To prevent that, enable versioning there.",
    ];
  const lock = `Object Lock holds each file for ${lockDays} ${lockDays === 1 ? 'day' : 'days'}, and nothing frees it earlier. That time counts from its upload, also while newer backups share the file.`;
  return [
    "The target keeps versions, so pruning frees no space there. Give the bucket a lifecycle rule that deletes noncurrent versions. Its days are the time that you have to notice an intruder's deletions, and to restore with --as-of.",
    ...(lockDays === undefined ? [] : [lock]),
    ...(mayDeleteVersions
      ? [
          'Warning: this key may also delete versions, and so destroy the backups. Deny it s3:DeleteObjectVersion.',
        ]
      : []),
  ];
}

/** For a place that seems to hold no backups. Fails if its noncurrent versions hold backups. */
export async function refuseDeleted(store: S3Store, place: string): Promise<void> {
  let lastMs = 0;
  try {
    for await (const { versions } of versionPages(store, { prefix: 'backups/' }))
      for (const { bytes, atMs } of versions) if (bytes) lastMs = Math.max(lastMs, atMs);
  } catch (error) {
    // The store has no versions, or the key may not list them.
    if (!isFailure(error) || error.code !== 'backup-target-refused') throw error;
  }
  if (lastMs === 0) return;
  const message = `The backups at ${place} were deleted, but the target has kept their versions. To read it as it was after the last backup, add --as-of ${new Date(lastMs).toISOString()}`;
  throw new Failure('missing', 'backup-missing', message);
}
