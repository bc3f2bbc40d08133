import { checkHandoffs } from './check-handoffs.ts';
import { checkDeletion, ruleNoLongerApplies } from './conditions.ts';
import { type CurrentContainer, withCurrentContainer } from './containers/current-container.ts';
import type { ObjectContext } from './context.ts';
import { discardReplaced } from './discard-replaced.ts';
import { checkName } from './live-rows.ts';
import type {
  DeleteOptions,
  DeleteOutcome,
  DeletionCandidate,
  ObjectInfo,
  ObjectRef,
} from './object-service.ts';
import { regionsOf } from './regions/bucket-regions.ts';
import { deleteInBackground, isBackground } from './regions/stamps/background-deletions.ts';
import { replaceUnversioned } from './replace-unversioned.ts';
import { objectRef } from './rows/tables.ts';
import { NameVersions } from './versions/name-versions.ts';
import { putReplicaMarker } from './versions/put-replica.ts';
import { putMarker } from './versions/put-version.ts';
import { versioningOf } from './versions/versioning.ts';

type DeletionTarget = ObjectRef & CurrentContainer;

export async function deleteObject(
  context: ObjectContext,
  target: ObjectRef,
  options: DeleteOptions,
): Promise<DeleteOutcome> {
  checkName(target.name);
  const { container, isOwner } = target;
  const needsVersions = options.versionId !== undefined;
  return await withCurrentContainer(
    context,
    { container, followsName: true, needsVersions, isOwner },
    async (present) => {
      const now = { ...target, ...present };
      if (versioningOf(now.container) === 'off') return await deleteOnly(context, now, options);
      if (isBackground(options) && now.container.strictOnly !== true) {
        // A write from before versioning may have been handed off.
        const { head } = await NameVersions.read(context, now, false);
        if (head?.version.legacy === true) await checkHandoffs(context, now);
      }
      const makesMarker = options.versionId === undefined && options.leaves === undefined;
      return await context.cache.writing(now.container, () => {
        if (isBackground(options) && regionsOf(now.container) !== undefined)
          return deleteInBackground(context, now, options);
        if (!makesMarker) return context.deletions.delete(context, now, options);
        return options.replicaOf === undefined
          ? putMarker(context, { ...options, ...now })
          : putReplicaMarker(context, { ...options, ...now }, options.replicaOf);
      });
    },
  );
}

async function deleteOnly(
  context: ObjectContext,
  target: DeletionTarget,
  options: DeleteOptions,
): Promise<DeleteOutcome> {
  const { conditions, onlyIf, versionId } = options;
  if (versionId !== undefined && versionId !== 'null') return { existed: false, versionId };
  const ref = objectRef(target.container, target.name);
  const isConditional = conditions !== undefined || onlyIf !== undefined;
  const background = isBackground(options) ? options : undefined;
  if (background && target.container.strictOnly !== true) await checkHandoffs(context, target);
  const request = { ...target, isConditional, background };
  const outcome = await replaceUnversioned(context, request, ref, (live) => {
    if (conditions !== undefined) checkDeletion(conditions, live?.info, false);
    if (onlyIf !== undefined && (live === undefined || !onlyIf(candidateOf(target, live.info))))
      throw ruleNoLongerApplies();
    return 'delete';
  });
  const existed = discardReplaced(context, target, outcome);
  return { existed, ...(versionId === undefined ? {} : { versionId }) };
}

function candidateOf({ container }: ObjectRef, info: ObjectInfo): DeletionCandidate {
  return {
    container,
    info,
    isLatest: true,
    isDeleteMarker: false,
    isExpiredMarker: false,
    noncurrentSinceUs: undefined,
    newerNoncurrent: 0,
  };
}
