/** The one-time step that ends the checks for handed-off rows (quorum/rows/DESIGN.md). */
import type { WorkObservers } from '#common';
import { openCursors } from '#membership/folder/cursor-files';
import type { DataFolder } from '#membership/folder/data-folder';
import { containerTable, type ObjectService } from '#objects';
import type { Replicator } from '#replicator';
import type { Verifier } from '#replicator/verify/index';

interface Parts {
  readonly folder: DataFolder;
  readonly objects: Pick<ObjectService, 'containers'>;
  readonly replicator: Pick<Replicator, 'handoffsEmptied'>;
  readonly verifier: Pick<Verifier, 'partitionKeys'>;
}

/** The cursor only saves listing the buckets at each start: their rows hold the result. */
const cursor = 'handoff-checks';

export function handoffChecks(
  { folder, objects, replicator, verifier }: Parts,
  observers: WorkObservers,
) {
  return {
    async endHandoffChecks(signal: AbortSignal): Promise<void> {
      await replicator.handoffsEmptied;
      signal.throwIfAborted();
      const cursors = await openCursors(folder, 'replicator', observers);
      if ((await cursors.load(cursor)) !== undefined) return;
      const accounts = verifier.partitionKeys(({ table }) => table === containerTable);
      for await (const { partition } of accounts)
        await objects.containers.endHandoffChecks(partition, signal);
      signal.throwIfAborted();
      await cursors.save(cursor, 'ended');
    },
  };
}
