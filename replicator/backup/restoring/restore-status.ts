/** The state of this cloud's restores. */
import { shellWord } from '#common/system/environment';
import type { Restore } from '../backup-records.ts';
import type { CloudParts } from '../cloud-parts.ts';
import { listCancelledBuckets, listRestoringBuckets } from './source-name.ts';

export async function readRestoreStatus(parts: CloudParts, restore: Restore | undefined) {
  const buckets = await listRestoringBuckets(parts);
  const held = buckets.flatMap(
    ({ account, container, error, isOutage, failedPasses, lastPass }) => {
      const reason = error || (failedPasses > 1 && lastPass.failures[0]?.reason);
      return reason
        ? { account, container, reason, isWaiting: error !== '' && isOutage === true }
        : [];
    },
  );
  const stuck = held.filter(({ isWaiting }) => !isWaiting).length;
  const { volumesLeft = 0, error, isOutage = false } = restore ?? {};
  const cancelled = restore ? await listCancelledBuckets(parts) : [];
  return {
    problems: [
      ...held.map(({ account, container, reason, isWaiting }) =>
        isWaiting
          ? `the restore of bucket ${container} waits for the target: ${reason}`
          : `the restore of bucket ${container} is held up: ${reason}. To go on without the rest: pileus bucket import cancel ${shellWord(container)} --project ${shellWord(account)}`,
      ),
      ...cancelled.map((what) => `the restore has left out ${what}`),
    ],
    restoringBuckets: buckets.length,
    isRestoreStuck:
      stuck === buckets.length && (volumesLeft > 0 ? error !== undefined && !isOutage : stuck > 0),
  };
}
