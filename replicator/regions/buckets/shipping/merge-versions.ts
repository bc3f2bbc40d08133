/** The changes that a merge makes to a name with versions, and the expiry of what it stores. */
import { createRecords, noteExpiry, type ObjectContext, type ObjectRef } from '#objects';
import {
  type CurrentContainer,
  changeVersions,
  type Decision,
  type Entry,
  getRegions,
  insertVersion,
  isOutranked,
  judgementOf,
  justAfter,
  type NameVersions,
  publicVersionId,
  recordDeletion,
  type Stamp,
  stampOf,
  type VersionRow,
  withActiveExpiry,
} from '#objects/for-replicator';

export type MergeTarget = ObjectRef & CurrentContainer;

/**
 * Every region notes the expiry of an object, since any other region may be lost before the expiry
 * is due.
 */
export async function notingExpiry<T>(
  context: ObjectContext,
  { container, name }: ObjectRef,
  write: (willStore: (current: Entry | undefined) => Promise<void>) => Promise<T>,
): Promise<T> {
  const { clock } = context;
  const address = { account: container.account, container: container.name, object: name };
  const note = (atS: number) =>
    noteExpiry({ records: createRecords(context), clock }, address, atS, { frees: true });
  let dueS = Number.POSITIVE_INFINITY;
  const outcome = await write(async (current) => {
    dueS = current?.info.deleteAtS ?? Number.POSITIVE_INFINITY;
    if (Number.isFinite(dueS)) await note(dueS);
  });
  // The expirer may have dropped the note before the row was written.
  const nowS = Math.floor(clock.latestUs() / 1_000_000);
  if (nowS > dueS) await note(nowS);
  return outcome;
}

/** Like `changeVersions`, for entries that have their stamps. */
export function mergeVersions<T>(
  context: ObjectContext,
  target: MergeTarget,
  decide: (versions: NameVersions, top: VersionRow | undefined) => Promise<Decision<T> | undefined>,
): Promise<T> {
  return notingExpiry(context, target, (willStore) =>
    changeVersions<T>(context, target, async (versions, present) => {
      const decision = await decide(versions, present);
      if (decision?.change === undefined) return decision;
      const { answer, change } = decision;
      const top = change.top && { ...change.top, info: withActiveExpiry(change.top) };
      await willStore(top);
      return {
        answer,
        change: { ...change, top, under: target, isStamped: true, override: 'region' },
      };
    }),
  );
}

/** Records the deletion of a rule's marker that a client's update outranks. */
export async function recordWithdrawal(
  { context, ref }: NameVersions,
  { info, version }: Entry,
): Promise<Stamp> {
  const regions = getRegions(ref.container);
  const stamp = justAfter(stampOf(info), regions.self);
  const versionId = publicVersionId(version);
  await recordDeletion(context, regions, { name: ref.name, versionId, stamp });
  return stamp;
}

/** Deletes the markers that rules put on a version without seeing its last update. */
export async function withdrawMarkers(
  context: ObjectContext,
  target: MergeTarget,
  versionId: string,
): Promise<void> {
  for (let isDone = false; !isDone;)
    isDone = await mergeVersions<boolean>(context, target, async (versions, top) => {
      const marker = await findOutranked(versions, versionId);
      if (marker === undefined) return { answer: true };
      await recordWithdrawal(versions, marker);
      const change = await insertVersion(versions, top, { remove: marker });
      return change && { answer: false, change };
    });
}

async function findOutranked(
  versions: NameVersions,
  versionId: string,
): Promise<VersionRow | undefined> {
  const judged = await versions.find(versionId);
  if (judged === undefined || judged === versions.head) return undefined;
  const { order } = judged.version;
  for await (const newer of versions.all(order)) {
    if (judgementOf(newer)?.order !== order) break;
    if (await isOutranked(versions, newer)) return newer;
  }
  return undefined;
}
