/** All regions take the newest version as current, so Swift's restore adds a copy instead. */
import { type ObjectContext, type ObjectInfo, type ObjectRef, versioningOf } from '#objects';
import {
  borrowedField,
  changeVersions,
  type Entry,
  entryWithoutBody,
  layoutFor,
  type NameVersions,
  rewriteBlobs,
  type VersionChange,
  type VersionedRef,
  versionMissing,
  withCurrentContainer,
} from '#objects/for-replicator';

export function restoreAsCopy(context: ObjectContext, ref: VersionedRef): Promise<ObjectInfo> {
  return withCurrentContainer(context, ref, (under) =>
    changeVersions<ObjectInfo>(context, { ...ref, ...under }, async (versions) => {
      const row = await versions.find(ref.versionId);
      if (versioningOf(under.container) === 'off' || row?.version.kind !== 'object')
        throw versionMissing(ref);
      if (row === versions.head) return { answer: row.info };
      const top = await copyOnTop(versions, row);
      return { answer: top.info, change: { top, under } };
    }),
  );
}

/** Makes the newest version current in a name that Swift changed before the bucket had copies. */
export function makeNewestCurrent(context: ObjectContext, ref: ObjectRef): Promise<void> {
  return changeVersions<void>(context, ref, async (versions, top) => {
    if (top?.version.restored !== true && top?.version.kind !== 'absence')
      return { answer: undefined };
    const change: VersionChange = { top: await copyOnTop(versions, top) };
    return { answer: undefined, change };
  });
}

async function copyOnTop(
  versions: NameVersions,
  { info, version, blobs, body }: Entry,
): Promise<Entry> {
  const { context, ref } = versions;
  const next = { order: await versions.nextOrder(), isNull: false, kind: version.kind };
  if (version.kind !== 'object') return entryWithoutBody(ref.name, next);
  const { [borrowedField]: _, ...system } = info.system;
  const layout = layoutFor(context, ref.container, system);
  const copied = await rewriteBlobs(context, blobs, layout, async (written) => written);
  // Lifecycle rules and restores take this as the time at which the copy replaced other versions.
  const modifiedUs = context.clock.latestUs();
  return {
    info: { ...info, system, modifiedUs, versionId: next.order },
    version: next,
    blobs: copied,
    body,
  };
}
