/** Decides whether a migration has proven that it is complete (../DESIGN.md). */
import type { ImportStatus } from '#objects';
import type { Comparison } from './migration-records.ts';
import type { Census } from './minio-configuration.ts';

const differencesMax = 20;

/**
 * When the common last pass began. Undefined unless every active import has ended a verifying pass
 * without a difference, which began no earlier than that of the last one to be verified.
 */
export function lastPassUsOf(imports: readonly ImportStatus[], nowUs: number): number | undefined {
  let [verifiedUs, startedUs] = [0, nowUs];
  for (const one of imports) {
    if (one.state !== 'active') continue;
    if (one.follows || one.error !== '' || one.pass.differences + one.pass.failed > 0)
      return undefined;
    verifiedUs = Math.max(verifiedUs, one.verifiedUs ?? Infinity);
    startedUs = Math.min(startedUs, one.lastPass.startedUs ?? 0);
  }
  return startedUs >= verifiedUs ? startedUs : undefined;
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
    // A lower count is an old one, and proves nothing.
    if (count.keys !== keys) return [{ bucket, unit: 'keys', listed: keys, counted: count.keys }];
    // MinIO's count of versions can omit `null` versions and delete markers.
    if (count.versions <= objects) return [];
    return [{ bucket, unit: 'versions', listed: objects, counted: count.versions }];
  });
  const excess = ({ counted = 0, listed }: (typeof all)[number]) => counted - listed;
  const differences = all.sort((a, b) => excess(b) - excess(a)).slice(0, differencesMax);
  return { lastPassUs, differing: all.length, differences, ...(others && { others }) };
}
