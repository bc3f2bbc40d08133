/** One round of a background job on request, for `pileus bench scale`. */
import { Failure } from '#common';
import type { Handlers } from '#core/control/calls/call-table';
import type { Replicator, ReplicatorSettings } from '#replicator';

export function roundCalls(
  replicator: Replicator,
  { enabled }: Pick<ReplicatorSettings, 'enabled'>,
): Handlers<'replicator-'> {
  const jobs = {
    garbage: async () => {
      await replicator.reclaimOnce();
      return replicator.status().reclaim.blocked === undefined;
    },
    repair: async () => {
      await replicator.repairOnce();
      await replicator.rebuildOnce();
      return replicator.status().lagMs !== undefined;
    },
    scrub: async () => {
      await replicator.scrubOnce();
      return true;
    },
  };
  let isRunning = false;
  return {
    'replicator-round': async ({ job }) => {
      // Garbage collection relies on its passes following each other.
      if (enabled || isRunning) {
        const message =
          'The replicator is running its own rounds or another requested one. Set replicator.enabled to false, and request one round at a time';
        throw new Failure('conflict', 'replicator-running', message);
      }
      isRunning = true;
      const before = replicator.status();
      const isComplete = await jobs[job]().finally(() => {
        isRunning = false;
      });
      const after = replicator.status();
      return {
        isComplete,
        unreferencedBlobs: after.reclaim.suspects,
        scrubbedBytes: after.scrubbedBytes - before.scrubbedBytes,
        corruptRecords: after.foundBad - before.foundBad,
      };
    },
  };
}
