/** Finds out what a key may do at a backup target, and what the target keeps. */
import { Failure, isFailure, type Random, randomHex } from '#common';
import { s3ErrorField } from '#common/http/s3-client';
import { expectStatus } from './backup-requests.ts';
import { objectPath, type S3Store } from './s3-backups.ts';

export interface TargetTraits {
  readonly keepsVersions: boolean;
  readonly mayDeleteVersions: boolean;
  /** The default retention of Object Lock. Undefined for none, or if the key may not ask. */
  readonly lockDays?: number | undefined;
}

export const isBucketMissing = async ({ send }: S3Store): Promise<boolean> =>
  (await send('HEAD', '')).status === 404;

/**
 * Writes and deletes an empty file. Fails if the key may not do that, but not if the target is
 * full.
 */
export async function probeTarget(store: S3Store, random: Random): Promise<TargetTraits> {
  const name = `probe-${randomHex(random, 8)}`;
  const remove = (query = '') => store.send('DELETE', objectPath(store.root + name) + query);
  // The deletion comes first, so that a key which may only add files leaves no file.
  await store.delete(name).catch((cause: unknown) => {
    if (!isDenied(cause)) throw cause;
    const message = `The access key may not delete at the backup target (AccessDenied), so no backup could be pruned. Allow s3:DeleteObject. Against an intruder, enable versioning there instead, and deny s3:DeleteObjectVersion`;
    throw new Failure('denied', 'backup-target-refused', message, { cause });
  });
  await store.put(name, []).catch((error: unknown) => {
    if (!isFailure(error) || !/Quota|StorageFull/.test(String(error.facts.s3Code))) throw error;
  });
  const deleted = await remove();
  expectStatus(deleted, [200, 204, 404]);
  const marker = deleted.headers['x-amz-version-id']?.toString() ?? 'null';
  if (marker === 'null') return { keepsVersions: false, mayDeleteVersions: true };
  // No lock covers a delete marker, so only the key's permissions decide.
  const mayDeleteVersions = (await remove(`?versionId=${encodeURIComponent(marker)}`)).status < 300;
  if (mayDeleteVersions) await store.delete(name);
  const lock = await store.send('GET', '?object-lock=');
  const numberOf = (field: string) => Number(s3ErrorField(lock, field) ?? 0);
  const lockDays = numberOf('Days') + 365 * numberOf('Years') || undefined;
  return { keepsVersions: true, mayDeleteVersions, lockDays };
}

const isDenied = (error: unknown) => isFailure(error) && error.facts.s3Code === 'AccessDenied';
