/** Opens this machine's guard against rollbacks, before its devices. */
import { loadMap } from '#membership/cluster-map';
import type { DataFolder } from '#membership/folder/data-folder';
import { meterGuard } from '#membership/witness/guard-metrics';
import { openGuardStore } from '#membership/witness/guard-store';
import { RollbackGuard } from '#membership/witness/rollback-guard';
import type { ServerContext } from '../process/context.ts';
import { isReplicated } from '../workers/create-stores.ts';

export async function openGuard(
  { folder, expectsWitnesses }: { readonly folder: DataFolder; readonly expectsWitnesses: boolean },
  { clock, random, log, observers, settings, metrics }: ServerContext,
  opened: AsyncDisposableStack,
): Promise<RollbackGuard> {
  const guard = new RollbackGuard({
    clock,
    random,
    log,
    observers,
    expectsWitnesses,
    store: await openGuardStore(folder),
    waitMs: settings.cloud.witnessWaitMs,
    refillableMax: () => {
      const map = loadMap(folder);
      if (!isReplicated(map)) return 0;
      if (map === undefined || map.nodes.length > 0) return Number.POSITIVE_INFINITY;
      return Math.floor((map.ring.replicaCount - 1) / 2);
    },
  });
  opened.defer(() => guard.close());
  meterGuard(guard, metrics);
  return guard;
}
