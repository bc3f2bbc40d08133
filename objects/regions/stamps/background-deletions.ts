/**
 * Deletions by lifecycle rules and by expiry in an asynchronous bucket. Each deletion ranks
 * directly after the state that it judged, so any client's write that the deletion has not seen
 * outranks it (replicator/regions/buckets/DESIGN.md).
 */
import { randomHex } from '#common';
import { checkDeletion } from '../../conditions.ts';
import type { CurrentContainer } from '../../containers/current-container.ts';
import type { ObjectContext } from '../../context.ts';
import { isExpired } from '../../live-rows.ts';
import type { DeleteOptions, DeleteOutcome, ObjectRef } from '../../object-service.ts';
import { publicVersionId } from '../../rows/version-block.ts';
import { changeVersions } from '../../versions/change-versions.ts';
import { checkDeletionRule } from '../../versions/deletion-rule.ts';
import { insertVersion } from '../../versions/insert-version.ts';
import type { NameVersions } from '../../versions/name-versions.ts';
import { isLocked } from '../../versions/version-lock.ts';
import { type Entry, entryWithoutBody } from '../../versions/version-rows.ts';
import { byRuleField, versioningOf } from '../../versions/versioning.ts';
import { deferredFailure } from '../bucket-regions.ts';
import { checkConfirmed, unconfirmed } from './confirmations.ts';
import { recordDeletion } from './deletion-records.ts';
import { stampNow, writableRegions } from './local-writes.ts';
import { lastUpdateWhileCurrentUs } from './revisions.ts';
import { justAfterRevision, stampOf, withStamp } from './stamp.ts';

/** An expired object counts as absent, so the expirer's condition protects any live object. */
const isExpiry = ({ conditions, leaves }: DeleteOptions): boolean =>
  leaves === 'nothing' && conditions?.ifNoneMatch?.includes('*') === true;

export const isBackground = (options: DeleteOptions): boolean =>
  options.onlyIf !== undefined || isExpiry(options);

/**
 * Deletes in a bucket that keeps versions. Without a version ID, the deletion hides the current
 * version.
 */
export function deleteInBackground(
  context: ObjectContext,
  target: ObjectRef & CurrentContainer,
  options: DeleteOptions,
): Promise<DeleteOutcome> {
  const { versionId, conditions } = options;
  const hides = versionId === undefined;
  return changeVersions<DeleteOutcome>(context, target, async (versions, top) => {
    const found = hides ? top : await versions.find(versionId);
    await checkDeletionRule(versions, options, { found, top });
    if (conditions !== undefined) checkDeletion(conditions, versions.live, false);
    if (found === undefined || (isExpiry(options) && !isExpired(context, found.info)))
      return { answer: { existed: false } };
    if (top?.version.restored === true)
      throw deferredFailure(`Object ${target.name} is being prepared for replication. Retry later`);
    const regions = writableRegions(target.container);
    const keepsNull = isExpiry(options)
      ? isLocked(found.info, context.clock)
      : versioningOf(target.container) === 'enabled';
    const remove = !hides || (found.version.isNull && !keepsNull) ? found : undefined;
    await checkPremises(versions, { found, top }, options);
    const add = hides && (await needsMarker(versions, remove, options)) && marker(versions, found);
    const change = await insertVersion(versions, top, { add: add || undefined, remove });
    if (change === undefined) return undefined;
    const prepare = async () => {
      if (remove === undefined) return;
      await recordDeletion(context, regions, {
        name: target.name,
        versionId: publicVersionId(remove.version),
        stamp: justAfterRevision(stampOf(remove.info)),
      });
    };
    const { version } = add || found;
    const answer = {
      existed: !isExpiry(options),
      versionId: publicVersionId(version),
      ...(version.kind === 'marker' && { deleteMarker: true }),
    };
    return { answer, change: { ...change, prepare, frees: true, isStamped: true, under: target } };
  });
}

/** Throws unless every copy has confirmed what ranking alone cannot protect. */
async function checkPremises(
  versions: NameVersions,
  { found, top }: { readonly found: Entry; readonly top: Entry | undefined },
  { confirmed, newerCountedMax = 0 }: DeleteOptions,
): Promise<void> {
  if (stampOf(found.info).revisedUs > 0) checkConfirmed(found.info, confirmed);
  if (found.version.order === top?.version.order) {
    if (found.version.kind !== 'marker') return;
    // Another region may still have a version that only this marker hides.
    if (confirmed?.size !== 1) throw unconfirmed();
    return checkConfirmed(found.info, confirmed);
  }
  if (newerCountedMax === 0) return;
  let counted = 0;
  // The count of newer versions falls if a rule's marker among them is withdrawn.
  for await (const newer of versions.all(found.version.order)) {
    if (judgementOf(newer) !== undefined) checkConfirmed(newer.info, confirmed);
    if (++counted > newerCountedMax) return;
  }
}

/** An expired `null` version leaves a marker only if an older version would become current. */
async function needsMarker(
  versions: NameVersions,
  removed: Entry | undefined,
  options: DeleteOptions,
): Promise<boolean> {
  if (removed === undefined || !isExpiry(options)) return true;
  const next = await versions.first(
    ({ version }) => version.kind !== 'absence' && version.order !== removed.version.order,
  );
  return next?.version.kind === 'object';
}

/**
 * A marker that is newer than the judged version and older than any other version. It has an ID of
 * its own even while versioning is suspended, because a `null` marker would compete with clients'
 * writes.
 */
function marker({ context, ref }: NameVersions, judged: Entry): Entry {
  const distance = BigInt(`0x${randomHex(context.random, 4)}`) + 1n;
  const order = (BigInt(`0x${judged.version.order}`) - distance).toString(16).padStart(32, '0');
  const system = { [byRuleField]: `${judged.version.order} ${stampOf(judged.info).revisedUs}` };
  const entry = entryWithoutBody(ref.name, { order, isNull: false, kind: 'marker' }, system);
  // The judged version is noncurrent from now on, not from the time in the marker's order.
  const info = { ...entry.info, modifiedUs: context.clock.latestUs() };
  const stamp = stampNow(context, writableRegions(ref.container), undefined);
  return { ...entry, info: withStamp(info, stamp) };
}

/** The version that a rule's marker hides, and the time of its last update that the rule saw. */
export function judgementOf({
  info,
}: Entry): { readonly order: string; readonly revisedUs: number } | undefined {
  const [order, revised] = info.system[byRuleField]?.split(' ') ?? [];
  return order === undefined || revised === undefined
    ? undefined
    : { order, revisedUs: Number(revised) };
}

/** True for a rule's marker whose version a client has updated without seeing the marker. */
export async function isOutranked(versions: NameVersions, entry: Entry): Promise<boolean> {
  const judgement = judgementOf(entry);
  if (judgement === undefined) return false;
  const judged = await versions.at(judgement.order);
  return judged !== undefined && lastUpdateWhileCurrentUs(judged.info) > judgement.revisedUs;
}
