/** Changes an object's fields or blob references, but never its content. */
import { isDeepStrictEqual } from 'node:util';
import type { RowChange } from '#quorum';
import { borrowedField } from './blobs/blob-shares.ts';
import {
  type CurrentContainer,
  containerChanged,
  withCurrentContainer,
} from './containers/current-container.ts';
import type { ObjectContext } from './context.ts';
import { decryptMetadata, encryptedMetadataField } from './encryption/encrypted-metadata.ts';
import { encryptionField, encryptionFields } from './encryption/object-encryption.ts';
import { objectFailure } from './failures.ts';
import { checkName, infoOf, isRemovedByExpiry, liveRow, missing } from './live-rows.ts';
import type { ObjectFields, ObjectInfo, ObjectRef, UpdateOptions } from './object-service.ts';
import { stampRevision } from './regions/stamps/local-writes.ts';
import { type BodyBlob, decodeRowVersion, type ObjectRow, sameBlobs } from './rows/object-row.ts';
import { objectValue } from './rows/object-value.ts';
import { objectRef } from './rows/tables.ts';
import { overrideOf } from './versions/check-locks.ts';
import { changeVersion, versionMissing } from './versions/find-version.ts';
import type { VersionChange } from './versions/version-change.ts';
import { versioningOf } from './versions/versioning.ts';

/** New blobs with the same content. */
export interface ChangedBlobs {
  readonly from: readonly BodyBlob[];
  readonly to: readonly BodyBlob[];
}

export async function updateObject(
  context: ObjectContext,
  ref: ObjectRef,
  change: (present: ObjectInfo) => ObjectFields,
  options: UpdateOptions & { readonly blobs?: ChangedBlobs },
): Promise<ObjectInfo> {
  const { versionId, keepModified, sets, blobs, frees = false } = options;
  checkName(ref.name);
  let info: ObjectInfo | undefined;
  let locked: ObjectInfo | undefined;
  const decide = (
    old: ObjectRow,
    container: ObjectRef['container'],
    isCurrent = true,
  ): ObjectRow => {
    if (isRemovedByExpiry(context, old.info)) throw missing(ref);
    if (blobs !== undefined && !sameBlobs(old.blobs, blobs.from)) throw changedMeanwhile(ref);
    const key = context.encryption.cachedMetadataKey(old.info);
    if (key === 'not-cached') {
      locked = old.info;
      const message = "The key of the object's metadata is not loaded. Retry the request";
      throw objectFailure('encryption-key-missing', message);
    }
    const opened = key === undefined ? old.info : decryptMetadata(old.info, key);
    const { size, etag, kind, parts, versionId: id } = opened;
    const modifiedUs = keepModified === true ? opened.modifiedUs : context.clock.latestUs();
    info = {
      ...infoOf(ref.name, { size, etag, kind }, keepStorage(opened, change(opened)), modifiedUs),
      ...(parts === undefined ? {} : { parts }),
      ...(id === undefined ? {} : { versionId: id }),
    };
    const after =
      key === undefined
        ? info
        : isDeepStrictEqual(info.metadata, opened.metadata)
          ? withMetadataOf(old.info, info)
          : context.encryption.encryptFields(info, key);
    const stamped = stampRevision(context, container, {
      before: old.info,
      after,
      decrypted: { before: opened, after: info },
      sets,
      isCurrent,
    });
    return {
      ...old,
      info: blobs === undefined ? stamped : ownBytes(stamped),
      blobs: blobs?.to ?? old.blobs,
    };
  };
  const takeLocked = () => {
    const current = locked;
    locked = undefined;
    return current;
  };
  const choice = { versionId, frees, override: overrideOf(options) };
  await withCachedKey(context, () => changeRow(context, ref, choice, decide), takeLocked);
  if (info === undefined) throw missing(ref);
  return info;
}

interface RowChoice extends Pick<VersionChange, 'override'> {
  readonly versionId: string | undefined;
  readonly frees: boolean;
}

/** Changes an object or a version by compare-and-set. `decide` may run again. */
export function changeRow(
  context: ObjectContext,
  ref: ObjectRef,
  choice: RowChoice,
  decide: (old: ObjectRow, container: ObjectRef['container'], isCurrent?: boolean) => ObjectRow,
): Promise<void> {
  const { versionId, frees } = choice;
  const write = async ({ container, isPresent }: CurrentContainer) => {
    if (versioningOf(container) !== 'off')
      return await changeVersion(context, { container, name: ref.name, ...choice }, (old, isTop) =>
        decide(old, container, isTop),
      );
    if (versionId !== undefined && versionId !== 'null')
      throw versionMissing({ ...ref, versionId });
    const decideRow: RowChange = (present, _deletedAs, ballot) => {
      if (!isPresent(ballot) || (present !== undefined && decodeRowVersion(present) !== undefined))
        throw containerChanged();
      const next = decide(liveRow(context, ref, present), container);
      return objectValue(next, present?.body ?? Buffer.alloc(0));
    };
    await context.tables.update(objectRef(container, ref.name), decideRow, { frees });
  };
  const target = {
    container: ref.container,
    followsName: true,
    needsVersions: versionId !== undefined,
  };
  return withCurrentContainer(context, target, (present) =>
    context.cache.writing(present.container, () => write(present)),
  );
}

/** Unchanged metadata keeps its ciphertext, so that the row shows that it is unchanged. */
function withMetadataOf({ metadata, system }: ObjectInfo, info: ObjectInfo): ObjectInfo {
  const encrypted = system[encryptedMetadataField] ?? '';
  return { ...info, metadata, system: { ...info.system, [encryptedMetadataField]: encrypted } };
}

function changedMeanwhile({ name }: ObjectRef): Error {
  const message = 'Another request changed the object. Retry the request';
  return objectFailure('condition-failed', message, { facts: { object: name } });
}

/** Rewritten data is no longer shared with another object. */
function ownBytes(info: ObjectInfo): ObjectInfo {
  const { [borrowedField]: _, ...system } = info.system;
  return { ...info, system };
}

/** How often the object may change its data key between fetching a key and using it. */
const keyTriesMax = 5;

/** Row updates are decided synchronously, so a missing key is fetched and the update retried. */
async function withCachedKey(
  { encryption }: ObjectContext,
  write: () => Promise<void>,
  takeLocked: () => ObjectInfo | undefined,
): Promise<void> {
  for (let tries = 1; ; tries++)
    try {
      await write();
      return;
    } catch (error) {
      const locked = takeLocked();
      if (locked === undefined || tries === keyTriesMax) throw error;
      await encryption.open(locked);
    }
}

/** Preserves the fields without which the body would be unreadable, or never deleted. */
function keepStorage(present: ObjectInfo, next: ObjectFields): ObjectFields {
  if (!(encryptionField in present.system || borrowedField in present.system)) return next;
  const retained = [...encryptionFields, borrowedField].flatMap((name) => {
    const value = present.system[name];
    return value === undefined ? [] : [[name, value] as const];
  });
  return { ...next, system: { ...next.system, ...Object.fromEntries(retained) } };
}
