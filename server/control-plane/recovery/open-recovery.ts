/** Detects a restored database at the start, makes safe repairs, and advances the generation. */

import { type BackgroundWork, isFailure, noteActivity, startJob } from '#common';
import { unlessMissing } from '#core/operations';
import { AwaitedVolumes } from '#core/recovery/awaited-volumes';
import { Generation } from '#core/recovery/generation';
import { Recovery } from '#core/recovery/recovery';
import { StoredProjects } from '#core/recovery/stored-projects';
import { hasDataDisks } from '#membership/disks/data-disks';
import { fromDisksMarkerPath } from '#membership/folder/data-disk-markers';
import type { DataFolder } from '#membership/folder/data-folder';
import { restoreMarkerPath } from '#membership/folder/restore-marker';
import type { ServerContext } from '../../process/context.ts';
import type { ControlCore } from '../core.ts';
import { type CompareSources, compareAll } from './compare.ts';

export interface OpenRecoveryParts
  extends CompareSources,
    Pick<ControlCore, 'state' | 'events' | 'onAnswered' | 'onOperation'> {
  readonly folder: DataFolder;
  isRestoring(): Promise<boolean>;
  releaseLifecycle(): Promise<void>;
  /** The key manager's work; undefined while it is not running. */
  readonly copying: BackgroundWork | undefined;
}

const checkEveryMs = 1_000;
const copiesEveryMs = 5_000;
/** After this time the start proceeds, and the check and repairs continue in the background. */
const startWaitMs = 20_000;

/** Must be called after every service has registered its workflows. */
export async function openRecovery(
  parts: OpenRecoveryParts,
  context: ServerContext,
  opened: AsyncDisposableStack,
): Promise<Recovery> {
  const { tables } = parts;
  const { restore } = parts.operations;
  const log = context.log.child({ room: 'recovery' });
  const { observers } = context;
  const database = context.settings.state.url === '' ? `sqlite/${context.name}` : 'postgresql';
  const generation = new Generation({
    tables,
    restore,
    database,
    markerPath: restoreMarkerPath(parts.folder),
  });
  const projects = new StoredProjects(tables);
  const awaited = new AwaitedVolumes({
    restore,
    isRestoring: parts.isRestoring,
    recordedIds: () => parts.services().volumes.recordedIds(),
    isReady: async (id) => (await unlessMissing(parts.gateway.volumes.get(id)))?.state === 'ready',
  });
  const recovery = new Recovery({
    ...parts,
    isRestoring: () => awaited.check(),
    async *compare() {
      yield* compareAll(parts, await projects.list());
    },
  });
  for (const id of await parts.identity.projectIds()) projects.note(id);
  let isChanged = true;
  parts.onAnswered(() => {
    isChanged = true;
    noteActivity(observers);
  });
  parts.onOperation(({ projectId }) => {
    isChanged = true;
    if (projectId !== undefined) projects.note(projectId);
  });
  let needsRepair = (await restore.recovery()) !== undefined;
  let areFilesCopied = false;
  const fromDisks = fromDisksMarkerPath(parts.folder);
  let isFromDisks = parts.folder.files.existsSync(fromDisks);
  let areNamesStored = false;
  opened.defer(
    parts.identity.onRevoked(() => {
      areNamesStored = false;
    }),
  );
  const storeNames = async (): Promise<void> => {
    // A restored database does not know that newer projects exist.
    if (areNamesStored || !hasDataDisks(parts.folder) || (await restore.holdsDeletions())) return;
    areNamesStored = true;
    try {
      await projects.describe(await parts.identity.projectSummaries());
    } catch (error) {
      areNamesStored = false;
      throw error;
    }
  };
  const advance = async (): Promise<void> => {
    isChanged = false;
    try {
      if (await generation.check()) {
        log.warn('the database was restored: operations and automatic deletions are held');
        needsRepair = true;
      }
      await generation.advance();
    } catch (error) {
      isChanged = true;
      throw error;
    }
  };
  const poll = async (signal: AbortSignal): Promise<void> => {
    if (isChanged) await advance();
    const isRestoring = needsRepair && (await awaited.update());
    if (isFromDisks) {
      for (const { ok, ...line } of needsRepair
        ? await recovery.adoptVolumes({ userId: 'operator' })
        : [])
        log[ok ? 'info' : 'warn'](line, ok ? 'adopted' : 'a volume is left to the review');
      parts.folder.files.rmSync(fromDisks, { force: true });
      isFromDisks = false;
    }
    if (needsRepair && !isRestoring)
      for (const { ok, ...line } of await recovery.repair(signal))
        log[ok ? 'info' : 'warn'](line, ok ? 'repaired' : 'a recovery repair failed');
    needsRepair = isRestoring;
    await projects.write();
    await storeNames();
    if (!areFilesCopied) await parts.gateway.keys.copyFiles();
    areFilesCopied = true;
  };
  const first = Promise.withResolvers<void>();
  const deadline = context.clock.after(startWaitMs, first.resolve);
  const step = async (signal: AbortSignal) => {
    await poll(signal).finally(first.resolve);
    return 'idle' as const;
  };
  const job = startJob(
    { name: 'database-generation', step },
    { clock: context.clock, log, observers, restRatio: 1, idleMs: checkEveryMs, isPoll: true },
  );
  opened.defer(async () => {
    await job.stop();
    try {
      if (!restore.isChecked) return;
      if (isChanged) await advance();
      await projects.write();
      await storeNames();
    } catch (error) {
      if (!isFailure(error)) throw error;
      log.warn({ err: error }, 'the generation of the database could not be stored');
    }
  });
  await first.promise;
  deadline.cancel();
  if (parts.copying === undefined) return recovery;
  // Started here, so that the first start after an upgrade copies the existing keys at once.
  const copying = startJob(parts.copying, {
    clock: context.clock,
    log,
    observers,
    restRatio: 1,
    idleMs: copiesEveryMs,
    isPoll: true,
  });
  opened.defer(() => copying.stop());
  return recovery;
}
