/** Decides whether imports have proven that they are complete (../DESIGN.md). */
import type { ImportStatus } from '#objects';
import type { Comparison } from './migration-records.ts';
import type { Census } from './minio-configuration.ts';

const differencesMax = 20;

type Origin = Pick<ImportStatus, 'account' | 'source' | 'bucket'>;

const stemOf = ({ bucket }: Origin): string => bucket.replace(/[_+]segments$/, '');

/** Whether two Swift containers are named like those of the same large objects. */
export const areCompanions = (a: Origin, b: Origin): boolean =>
  a.account === b.account &&
  a.source === b.source &&
  a.bucket !== b.bucket &&
  stemOf(a) === stemOf(b);

/** The earliest start of a common last pass. Infinite while an import is not verified. */
export const dueUsOf = (imports: readonly ImportStatus[]): number =>
  imports.reduce((us, one) => Math.max(us, one.verifiedUs ?? Infinity, one.finishedUs ?? 0), 0);

/**
 * When the common last pass began. Undefined unless every active import has ended a verifying pass
 * without a difference, which began no earlier than `finish` and the pass of the last import to be
 * verified.
 */
export function lastPassUsOf(imports: readonly ImportStatus[], nowUs: number): number | undefined {
  const active = imports.filter(({ state }) => state === 'active');
  let startedUs = nowUs;
  for (const one of active) {
    if (one.follows || one.error !== '' || one.pass.differences + one.pass.failed > 0)
      return undefined;
    startedUs = Math.min(startedUs, one.lastPass.startedUs ?? 0);
  }
  return startedUs >= dueUsOf(active) ? startedUs : undefined;
}

/** Compares what the active imports listed with the source's own counts. */
export function compareCounts(
  imports: readonly ImportStatus[],
  { buckets, others, omitsUnversioned }: Census,
  lastPassUs: number,
): Comparison {
  const all = imports.flatMap((one): Comparison['differences'] => {
    const { state, bucket, lastPass, hasVersions } = one;
    if (state !== 'active') return [];
    const { keys = 0, objects } = lastPass;
    const count = buckets.get(bucket);
    if (count === undefined) return [{ bucket, unit: 'keys', listed: keys }];
    if (omitsUnversioned && !hasVersions && count.versions > 0)
      return [{ bucket, unit: 'versions', listed: 0, counted: count.versions }];
    // A lower count is outdated, and proves nothing.
    if (count.keys !== keys) return [{ bucket, unit: 'keys', listed: keys, counted: count.keys }];
    // MinIO's count of versions can omit `null` versions and delete markers.
    if (count.versions <= objects) return [];
    return [{ bucket, unit: 'versions', listed: objects, counted: count.versions }];
  });
  const excess = ({ counted = 0, listed }: (typeof all)[number]) => counted - listed;
  const differences = all.sort((a, b) => excess(b) - excess(a)).slice(0, differencesMax);
  return { lastPassUs, differing: all.length, differences, ...(others && { others }) };
}
