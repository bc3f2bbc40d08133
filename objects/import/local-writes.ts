/** Writes during an import. A write that depends on an object copies that object first. */
import { checkConditions, checkDeletion, ruleNoLongerApplies } from '../conditions.ts';
import { readInContainer } from '../containers/read-container.ts';
import type { DeleteOptions, DeleteOutcome, WriteConditions } from '../object-service.ts';
import { checkLock, overrideOf } from '../versions/check-locks.ts';
import { keepsLocks } from '../versions/version-lock.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { ActiveImport } from './active-import.ts';
import { deletedVersions, possibleDeleteMarker, recordImportDeletion } from './deletion-records.ts';
import { copyNow, findUncopied, readLocal } from './find-uncopied.ts';
import { findAtSource, historyOf } from './source-keys.ts';

interface Needed {
  readonly versionId?: string | undefined;
  /** The source's object is not downloaded if it fails these conditions. */
  readonly conditions?: WriteConditions | undefined;
}

export async function ensureCopied(
  active: ActiveImport,
  name: string,
  { versionId, conditions }: Needed = {},
): Promise<void> {
  const uncopied = await findUncopied(active, await readLocal(active, name), versionId);
  if (uncopied === undefined) return;
  const { version } = uncopied;
  const remote = version.isDeleteMarker ? undefined : await findAtSource(active, version);
  if (remote === undefined && !active.config.hasVersions) return;
  if (remote && conditions) checkConditions(conditions, remote.info);
  await copyNow(active, uncopied, { through: version.versionId, ...(remote && { found: remote }) });
}

/** Precedes Swift's changes of the current version, which depend on all other versions. */
export async function copyHistory(active: ActiveImport, name: string): Promise<void> {
  const history = await active.ifActive(() => historyOf(active, name));
  if (history !== undefined) await copyNow(active, { name, history }, {});
}

export async function deleteImported(
  active: ActiveImport,
  { name, ...options }: DeleteOptions & { readonly name: string },
  deleteLocal: () => Promise<DeleteOutcome>,
): Promise<DeleteOutcome> {
  const { versionId, conditions, leaves } = options;
  // A lifecycle rule must not be evaluated against an incomplete history.
  if (options.onlyIf !== undefined) throw ruleNoLongerApplies();
  const container = await readInContainer(
    active.context,
    active.container,
    async (now) => now,
    true,
  );
  const versioning = versioningOf(container);
  if (versioning !== 'off' && leaves !== undefined) await copyHistory(active, name);
  else if (conditions !== undefined || (versionId !== undefined && keepsLocks(container.system)))
    await ensureCopied(active, name, options);
  const local = await readLocal(active, name);
  // A refused deletion should leave no record, which would stop updates from the source.
  if (conditions !== undefined && versionId === undefined)
    checkDeletion(conditions, local.live, false);
  const chosen = versionId === undefined ? undefined : await local.find(versionId);
  if (chosen)
    checkLock(chosen.info, undefined, {
      clock: active.context.clock,
      override: overrideOf(options),
    });
  const uncopied = await findUncopied(active, local, versionId);
  if (versionId !== undefined && active.config.hasVersions)
    await copyUncovered(active, name, versionId);
  const onlyHides = versioning === 'enabled' && leaves === undefined;
  await recordImportDeletion(
    active,
    name,
    versionId ?? (onlyHides ? possibleDeleteMarker : 'null'),
  );
  const outcome = await deleteLocal();
  if (uncopied === undefined) return outcome;
  if (!uncopied.version.isDeleteMarker) return { ...outcome, existed: true };
  return versionId === undefined ? outcome : { ...outcome, existed: true, deleteMarker: true };
}

/**
 * The source's object listing omits a key that is deleted there, so the version that may become
 * current here is copied first.
 */
async function copyUncovered(active: ActiveImport, name: string, versionId: string): Promise<void> {
  const history = (await active.ifActive(() => historyOf(active, name))) ?? [];
  const at = history.findIndex((version) => version.versionId === versionId);
  if (at < 0 || !history[0]?.isDeleteMarker) return;
  const deleted = await deletedVersions(active, name);
  const next = history
    .slice(at + 1)
    .find((older) => !older.isDeleteMarker && !deleted.has(older.versionId));
  if (next !== undefined) await copyNow(active, { name, history }, { through: next.versionId });
}
