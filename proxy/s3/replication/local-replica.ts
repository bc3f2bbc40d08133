/** Replicates a version, with its ID, to a local bucket, whose project owns the replica. */
import type { Clock } from '#common';
import {
  aclField,
  type Container,
  defaultLock,
  encryptionField,
  type Fields,
  importOriginOf,
  keepsLocks,
  type ListedVersion,
  legalHoldField,
  lockFields,
  lockInForce,
  lockModeField,
  lockUntilField,
  type ObjectInfo,
  objectOfSize,
  ownerField,
  receiptPrefix,
  replicaField,
  storageClassField,
  tagsField,
  unlimitedClaim,
  withClaim,
} from '#objects';
import { withChanges } from '../config/bucket-document.ts';
import { standardClass, storageClassOf } from '../storage-class.ts';
import { checkMayCopyFields, getDestination } from './destination-bucket.ts';
import type { ReplicaSource, ReplicationParts } from './replica-source.ts';

/** Returns the replica's version ID. */
export async function writeLocalReplica(
  parts: ReplicationParts,
  source: ReplicaSource,
): Promise<string> {
  const { objects, clock } = parts;
  const { ref, rule, info, isDeleteMarker, order } = source;
  const request = {
    source: ref.container,
    rule,
    key: ref.name,
    clock,
    isDeleteMarker,
  };
  const target = await getDestination(objects, request);
  if (!isDeleteMarker) checkMayCopyFields(request, target, info.system);
  const fields = await fieldsOfReplica(parts, source, target);
  const isNew = source.replicaId === '' && !isDeleteMarker;
  const claiming = isNew
    ? objects.quotas.claim(target, objectOfSize(info.size))
    : Promise.resolve(unlimitedClaim);
  await withClaim(claiming, () =>
    objects.versions.copy({
      source: ref,
      target,
      system: (present) => (present === undefined ? fields : updated(present, info.system, clock)),
    }),
  );
  parts.stored?.(target.account);
  return order;
}

/** Whether the destination has the version under the same ID, as the source of an import has. */
export async function hasLocalVersion(
  { objects, clock }: ReplicationParts,
  { ref, rule, info, isDeleteMarker }: ReplicaSource,
): Promise<boolean> {
  const request = { source: ref.container, rule, key: ref.name, clock, isDeleteMarker };
  const container = await getDestination(objects, request);
  const isSame = (there: Omit<ListedVersion, 'order'> | undefined) =>
    there?.isDeleteMarker === isDeleteMarker && there.info.etag === info.etag;
  if (isSame(await objects.versions.find({ ...ref, container }))) return true;
  // An import without versions takes the current version.
  if (ref.versionId === 'null' && importOriginOf(info) !== undefined)
    for await (const current of objects.versions.list({ ...ref, container }))
      return isSame(current);
  return false;
}

async function fieldsOfReplica(
  { objects: { encryption }, clock }: ReplicationParts,
  { info, rule, order, isDeleteMarker }: ReplicaSource,
  target: Container,
): Promise<Fields> {
  if (isDeleteMarker) return { [replicaField]: order };
  const dropped = [aclField, ownerField, ...(keepsLocks(target.system) ? [] : lockFields)];
  const retained = Object.entries(info.system).filter(
    ([name]) => !dropped.includes(name) && !name.startsWith(receiptPrefix),
  );
  const storageClass = rule.storageClass ?? storageClassOf(info.system);
  const fields = withChanges(
    { ...defaultLock(target, clock), ...Object.fromEntries(retained) },
    {
      [replicaField]: order,
      [storageClassField]: storageClass === standardClass ? undefined : storageClass,
    },
  );
  if (fields[encryptionField] !== 'aws:kms') return fields;
  return await encryption.wrap(await encryption.unwrap(fields), rule.kmsKey);
}

/** The source cannot release a legal hold or weaken a retention at the destination. */
function updated(present: ObjectInfo, source: Fields, clock: Clock): Fields {
  if (present.system[replicaField] !== present.versionId) return present.system;
  const mode = lockInForce(present, clock);
  const hold = present.system[legalHoldField];
  const isLonger =
    Number(source[lockUntilField] ?? 0) >= Number(present.system[lockUntilField] ?? 1);
  const retention = {
    [lockUntilField]: source[lockUntilField],
    [lockModeField]: mode === 'COMPLIANCE' ? mode : source[lockModeField],
  };
  return withChanges(present.system, {
    [tagsField]: source[tagsField],
    [legalHoldField]: hold === 'ON' ? hold : (source[legalHoldField] ?? hold),
    ...(isLonger ? retention : {}),
  });
}
