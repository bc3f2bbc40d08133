/**
 * A failed write on one device can take effect later. After a change of the versioning state, that
 * write would replace a version that a reader has seen. So for an hour after the change, which is
 * ample for repair, the first read of a name rewrites its head. The rewrite adopts or supersedes
 * the write.
 */
import { isFailure } from '#common';
import { containerLeaseMs } from '../containers/container-cache.ts';
import { containerEpochOf } from '../epochs/row-epoch.ts';
import { retryUnknownOutcome } from '../rows/retry-unknown-outcome.ts';
import { rewriteRow } from '../rows/rewrite-row.ts';
import { objectRef } from '../rows/tables.ts';
import type { NameVersions } from './name-versions.ts';

const settlingUs = 3_600_000_000;

export function isUnsettled({ context, ref, stamp }: NameVersions): boolean {
  const { versioningSinceUs: sinceUs, epoch } = ref.container;
  if (sinceUs === undefined) return false;
  if (context.clock.earliestUs() - sinceUs >= settlingUs) return false;
  if (epoch !== undefined) return containerEpochOf(stamp) < epoch;
  const ageUs = context.clock.latestUs() - sinceUs;
  return (stamp?.timeUs ?? 0) <= sinceUs && ageUs >= -containerLeaseMs * 1000;
}

export async function settleHead({ context, ref }: NameVersions): Promise<void> {
  try {
    await retryUnknownOutcome(() => rewriteRow(context.tables, objectRef(ref.container, ref.name)));
  } catch (error) {
    // Completely full devices must still serve reads.
    if (!isFailure(error) || error.code !== 'device-full') throw error;
  }
}
