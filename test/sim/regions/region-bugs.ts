/** Bugs that `planted-bugs.ts` puts into asynchronous buckets and the change feed. */
import type { Bug } from '../bug.ts';

const bugs: readonly Bug[] = [
  {
    name: 'a stamp follows the clock alone',
    file: 'objects/regions/stamps/stamp.ts',
    from: 'Math.max(leastUs, replaced.timeUs + 2)',
    to: 'leastUs',
  },
  {
    name: 'the later of two updates replaces all fields',
    file: 'objects/regions/stamps/revisions.ts',
    from: 'const revisions = {',
    to: 'const revisions = higher ?? {',
  },
  {
    name: 'the later of two concurrent changes to access wins',
    file: 'objects/regions/stamps/revisions.ts',
    from: 'register.stricter !== undefined && values.length > 1',
    to: 'false',
  },
  {
    name: "a rule's marker ranks above later versions",
    file: 'objects/regions/stamps/background-deletions.ts',
    from: ' - distance)',
    to: ' - (BigInt(3_600_000_000) << 76n))',
  },
  {
    name: 'a background deletion outranks an update',
    file: 'objects/regions/stamps/stamp.ts',
    from: 'revisedUs: judged.revisedUs + 1,',
    to: 'timeUs: judged.timeUs + 1,',
  },
  {
    name: "a rule's marker is never withdrawn",
    file: 'objects/regions/stamps/background-deletions.ts',
    from: 'if (judgement === undefined) return false;',
    to: 'if (judgement === undefined || versions) return false;',
  },
  {
    name: 'a merge ignores deletion records',
    file: 'replicator/regions/buckets/shipping/merge-offer.ts',
    from: 'await findDeletion(context, regions, offer)',
    to: '(offer.isDeleted && (await findDeletion(context, regions, offer)))',
  },
  {
    name: 'a late offer revives a purged deletion',
    file: 'replicator/regions/buckets/shipping/merge-offer.ts',
    from: 'mayBePurged && !(await merging.isStillHeld())',
    to: 'false',
  },
  {
    name: 'the loser of a conflict is dropped',
    file: 'replicator/regions/buckets/shipping/merge-offer.ts',
    from: 'isOurs && !follows(winner, stamp)',
    to: 'false',
  },
  {
    name: 'each region decides conditions itself',
    file: 'replicator/regions/buckets/home-decisions.ts',
    from: 'if (isAtHome(container)) return await writeRowLocally',
    to: 'return await writeRowLocally',
  },
  {
    name: 'lag leaves out the backlog',
    file: 'replicator/feed/job.ts',
    from: 'this.backlog.sinceUs, scanUs',
    to: 'scanUs',
  },
  {
    name: 'the cursors pass names that are only in memory',
    file: 'replicator/feed/follower.ts',
    from: 'for (const job of jobs) await job.save();',
    to: '',
  },
  {
    name: 'a gap in the feed starts no scan',
    file: 'replicator/feed/follower.ts',
    from: 'if (pass.hasGap) this.epoch =',
    to: 'if (pass.hasGap) this.epoch ||=',
  },
  {
    name: 'a comparison skips what the peer wrote itself',
    file: 'replicator/regions/buckets/shipping/shipper.ts',
    from: 'const mayLackOwn = shipment.offersAll ||',
    to: 'const mayLackOwn =',
  },
  {
    name: 'a rollback revives purged deletions',
    file: 'replicator/regions/buckets/rollback/purged-deletions.ts',
    from: 'return answers.includes(true);',
    to: 'return false;',
  },
  {
    name: 'a restored home takes a lost bucket for a deleted one',
    file: 'replicator/regions/buckets/bucket-settings.ts',
    from: '(await listEnded(context, uid)).length === 0',
    to: 'false',
  },
];

export const regionBugs: readonly Bug[] = bugs.map((bug) => ({ ...bug, only: 'regions' }));
