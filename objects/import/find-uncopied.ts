/** Decides whether a request is about a version that only the source has. */
import { isFailure, messageOf } from '#common';
import { checkName } from '../live-rows.ts';
import { NameVersions } from '../versions/name-versions.ts';
import type { ActiveImport } from './active-import.ts';
import { deletedVersions } from './deletion-records.ts';
import { sourceFailure } from './import-service.ts';
import { originOf } from './origin.ts';
import { type ReconcileOptions, reconcileKey } from './reconcile-key.ts';
import { historyOf, type OrderedVersion, type SourceKey } from './source-keys.ts';

export interface UncopiedVersion extends SourceKey {
  readonly version: OrderedVersion;
}

export function readLocal(
  { context, container }: ActiveImport,
  name: string,
): Promise<NameVersions> {
  checkName(name);
  return NameVersions.read(context, { container, name }, false);
}

/** Undefined if the local rows can serve the request. */
export async function findUncopied(
  active: ActiveImport,
  local: NameVersions,
  versionId?: string,
): Promise<UncopiedVersion | undefined> {
  const { name } = local.ref;
  const localVersion = await (versionId === undefined ? local.top() : local.find(versionId));
  // The source may have written a version above a delete marker that was copied.
  const mayBeOutdated =
    versionId === undefined &&
    localVersion?.version.kind === 'marker' &&
    originOf(localVersion.info);
  if (localVersion !== undefined && !mayBeOutdated) return undefined;
  return await active.ifActive(async () => {
    const deleted = await deletedVersions(active, name);
    const onlyId = versionId ?? (active.config.hasVersions ? undefined : 'null');
    if (onlyId !== undefined && deleted.has(onlyId)) return undefined;
    const history = await historyOf(active, name);
    // A deletion may leave a record without removing the marker, which then still hides older
    // versions.
    const markerId = localVersion?.info.versionId;
    const version = history.find(
      ({ versionId: id }) => id === markerId || (!deleted.has(id) && id === (versionId ?? id)),
    );
    return version && !deleted.has(version.versionId) ? { name, history, version } : undefined;
  });
}

/** Copies a key for a client's request, outside the bandwidth limit. */
export async function copyNow(
  active: ActiveImport,
  key: SourceKey,
  options: ReconcileOptions,
): Promise<void> {
  const lock = `import ${active.container.id}/${key.name}`;
  try {
    await active.context.locks.within(lock, () => reconcileKey(active, key, options));
  } catch (cause) {
    // The source's data is invalid, not the client's request.
    throw isFailure(cause, 'invalid') ? sourceFailure(messageOf(cause), { cause }) : cause;
  }
}
