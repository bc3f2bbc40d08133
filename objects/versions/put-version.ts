/** Adds a new top entry: an object, a delete marker, or a restored version. */
import type { WriteOptions } from '#quorum';
import { checkConditions, checkDeletion, ruleNoLongerApplies } from '../conditions.ts';
import type { CurrentContainer } from '../containers/current-container.ts';
import type { ObjectContext } from '../context.ts';
import type {
  DeleteOptions,
  DeleteOutcome,
  ObjectInfo,
  ObjectRef,
  PutOutcome,
} from '../object-service.ts';
import type { ObjectRow } from '../rows/object-row.ts';
import { publicVersionId, type RowVersion } from '../rows/version-block.ts';
import { changeVersions } from './change-versions.ts';
import { checkDeletionRule } from './deletion-rule.ts';
import { versioningOfName } from './exclusions.ts';
import { type VersionedRef, versionMissing } from './find-version.ts';
import type { NameVersions } from './name-versions.ts';
import type { VersionChange } from './version-change.ts';
import { type Entry, entryWithoutBody, nullOrderOf } from './version-rows.ts';
import { byRuleField } from './versioning.ts';

export interface NewVersion
  extends ObjectRef,
    CurrentContainer,
    Pick<WriteOptions, 'allow' | 'frees'>,
    Pick<DeleteOptions, 'conditions' | 'onlyIf' | 'admitMarker' | 'ifCurrent'> {
  /** An earlier completion of the same upload may have taken effect. */
  readonly isRepeat?: boolean;
}

export function putVersion(
  context: ObjectContext,
  request: NewVersion,
  row: ObjectRow,
  body: Buffer,
): Promise<PutOutcome> {
  return changeVersions<PutOutcome>(context, request, async (versions, top) => {
    const created =
      request.isRepeat && (await versions.first(({ uploadId }) => uploadId === row.uploadId));
    if (created) return { answer: { info: created.info, replaced: false } };
    if (request.conditions !== undefined) checkConditions(request.conditions, versions.live);
    const { version, ...change } = await addVersion(versions, top, request, 'object');
    const info = { ...row.info, versionId: publicVersionId(version) };
    return {
      answer: { info, replaced: versions.live !== undefined },
      change: { ...change, top: { ...row, info, version, body }, frees: request.frees === true },
    };
  });
}

export function putMarker(context: ObjectContext, request: NewVersion): Promise<DeleteOutcome> {
  return changeVersions<DeleteOutcome>(context, request, async (versions, top) => {
    const { conditions } = request;
    await checkDeletionRule(versions, request, { found: top, top });
    if (conditions !== undefined)
      checkDeletion(conditions, versions.live, top?.version.kind === 'marker');
    if (conditions !== undefined && top === undefined) return { answer: { existed: false } };
    const { version, ...change } = await addVersion(versions, top, request, 'marker');
    // Markers that hide nothing could use up the reserve of full devices.
    const frees = top?.version.kind === 'object' || change.deleted.length > 0;
    if (!frees) await request.admitMarker?.();
    return {
      answer: {
        existed: versions.live !== undefined,
        versionId: publicVersionId(version),
        deleteMarker: true,
      },
      change: {
        ...change,
        top: entryWithoutBody(request.name, version, request.onlyIf && { [byRuleField]: '1' }),
        frees,
      },
    };
  });
}

/** While versioning is suspended, the new version replaces the `null` version. */
async function addVersion(
  versions: NameVersions,
  top: Entry | undefined,
  request: NewVersion,
  kind: 'object' | 'marker',
): Promise<Required<Pick<VersionChange, 'deleted' | 'under'>> & { readonly version: RowVersion }> {
  const isNull = versioningOfName(request.container, request.name) !== 'enabled';
  if (request.ifCurrent !== undefined) {
    const current = top === undefined || top.version.kind === 'absence' ? '' : top.version.order;
    if (isNull || current !== request.ifCurrent) throw ruleNoLongerApplies();
  }
  const nullOrder = isNull ? nullOrderOf(top) : undefined;
  const replaced = nullOrder === undefined ? undefined : await versions.at(nullOrder);
  const version = { order: await versions.nextOrder(), isNull, kind };
  return { version, deleted: replaced === undefined ? [] : [replaced], under: request };
}

/** Makes a noncurrent version current under its own id; newer versions stay where they are. */
export function restoreVersion(context: ObjectContext, request: VersionedRef): Promise<ObjectInfo> {
  return changeVersions<ObjectInfo>(context, request, async (versions) => {
    const row = await versions.find(request.versionId);
    if (row?.version.kind !== 'object') throw versionMissing(request);
    if (row === versions.head) return { answer: row.info };
    return {
      answer: row.info,
      change: { top: { ...row, version: { ...row.version, restored: true } } },
    };
  });
}
