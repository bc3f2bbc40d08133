/** Looks for volumes whose write log went with the data folder, and reports them. */
import { type LostLog, volumeTable } from '#block-gateway';
import { ifReachable, startJob, unlessLate } from '#common';
import { type DataFolder, writePrivate } from '#membership/folder/data-folder';
import type { Finding, Verifier } from '#replicator/verify/index';
import type { Gateway } from '../../interfaces/gateway.ts';
import type { ServerContext } from '../../process/context.ts';

interface SearchParts {
  readonly folder: DataFolder;
  readonly gateway: Gateway;
  readonly verifier: Verifier;
}

const listMsMax = 1_000;

/** A new `gateway/` does not know which volumes were open, so all heads are read once. */
export function searchLostLogs(
  { folder, gateway, verifier }: SearchParts,
  { clock, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): void {
  const marker = folder.path('gateway', 'searched');
  let isDone = folder.files.existsSync(marker);
  if (isDone) return;
  const search = async (signal: AbortSignal) => {
    for await (const { partition } of verifier.partitionKeys((key) => key.table === volumeTable)) {
      signal.throwIfAborted();
      await gateway.volumes.closeIfLeft(partition);
    }
    writePrivate(folder.files, marker, '');
    isDone = true;
  };
  const step = async (signal: AbortSignal) => {
    if (!isDone) await ifReachable(search(signal));
    return 'idle' as const;
  };
  const pace = { restRatio: 1, idleMs: 5_000, isPoll: true };
  const job = startJob({ name: 'lost-write-logs', step }, { clock, log, observers, ...pace });
  opened.defer(() => job.stop());
}

/** `status` must answer while the storage does not, and then repeats what it last knew. */
export function watchLostLogs({ volumes }: Gateway, { clock }: ServerContext) {
  let known: Finding[] = [];
  return async (): Promise<Finding[]> => {
    const listed = await unlessLate(clock, listMsMax, ifReachable(volumes.lostLogs.list()));
    known = listed?.map(lostLogFinding) ?? known;
    return known;
  };
}

export function lostLogFinding({ volumeId, name, project, foundUs }: LostLog): Finding {
  return {
    state: 'lost',
    kind: 'volume',
    volumeId,
    volume: name,
    projectId: project,
    what: `the last flushed writes, if any, of volume ${name === volumeId ? name : `${name} (${volumeId})`}`,
    cause: `it was not closed cleanly, and the only copy of its write log was damaged or gone at ${new Date(foundUs / 1000).toISOString()}`,
    remedy: `check the data of its client, which sees an earlier state. Then run \`pileus backup review adopt ${volumeId}\``,
  };
}
