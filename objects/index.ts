/** The object service, on which the S3 and Swift APIs are built. */

export * from './accounts/account-service.ts';
export * from './accounts/census.ts';
export { containerNames } from './accounts/count-account.ts';
export { holdLifecycle, isLifecycleHeld, releaseLifecycle } from './backup/lifecycle-hold.ts';
export { hasSettings } from './backup/settings-rows.ts';
export { builtInPolicyOf, findBuiltInPolicy } from './blobs/coding-policies.ts';
export { ContainerRows } from './blobs/container-rows.ts';
export { objectReferrers, sharedBlobCheck } from './blobs/references.ts';
export type { CompressionSaving } from './compression/count-saving.ts';
export * from './conditions.ts';
export { replicationField, syncToField } from './containers/check-bucket-change.ts';
export type { ContainerName } from './containers/container-name.ts';
export * from './containers/container-service.ts';
export * from './containers/ended-links.ts';
export {
  type FolderUsage,
  readFolderUsage,
  type UsagePosition,
} from './containers/folder-usage.ts';
export { isInternal } from './containers/internal-container.ts';
export { partitionKeysOf } from './containers/partition-keys.ts';
export {
  isPublicGrant,
  newBucketFields,
  privateObjects,
  privateObjectsField,
  publicAccessField,
  publicAccessFlags,
  withoutBlockedGrants,
  withStrangersBlocked,
} from './containers/public-access.ts';
export type { ObjectContext } from './context.ts';
export * from './create-service.ts';
export { encryptedMetadataField } from './encryption/encrypted-metadata.ts';
export * from './encryption/key-store.ts';
export * from './encryption/object-encryption.ts';
export { retireVersions } from './encryption/retire-versions.ts';
export type { Invalidation } from './epochs/cache-invalidations.ts';
export * from './expiry-queue.ts';
export * from './failures.ts';
export * from './fields.ts';
export { importField } from './import/import-rows.ts';
export * from './import/import-service.ts';
export { importedTimeUs, originOf as importOriginOf } from './import/origin.ts';
export { mayBeImported, withdrawnAtSource } from './import/send-back.ts';
export * from './large-objects.ts';
export * from './object-service.ts';
export type * from './object-store.ts';
export { quotaField } from './quotas/quota-limits.ts';
export * from './quotas/quota-service.ts';
export * from './quotas/rate-limits.ts';
export { withQuotas } from './quotas/with-quotas.ts';
export type { ConversionState } from './recoding/conversions.ts';
export * from './records.ts';
export { isAtHome, regionsOf } from './regions/bucket-regions.ts';
export * from './replication/replication-service.ts';
export type { ListedVersion } from './replication/version-copies.ts';
export * from './resolve-content.ts';
export type { RestoreChange, RestoreScope, Unrestorable } from './restore/plan-restore.ts';
export { lastingFields } from './restore/reinstate-version.ts';
export { countsOf, type RestoreTask } from './restore/restore-tasks.ts';
export { listAll } from './rows/list-all.ts';
export { ownerField } from './rows/owner.ts';
export * from './rows/s3-acl.ts';
export * from './rows/s3-fields.ts';
export { storageClassField } from './rows/storage-class.ts';
export { containerTable } from './rows/tables.ts';
export type { CodingPolicy } from './settings.ts';
export * from './settings.ts';
export type { ContainerShards, ShardState } from './shards/container-shards.ts';
export type { StageBody, StagedBody } from './stage-body.ts';
export * from './symlinks.ts';
export { canClone } from './tasks/clone-object.ts';
export * from './tasks/object-task.ts';
export type { TaskVisit } from './tasks/object-tasks.ts';
export { OrphanUploads } from './uploads/orphan-uploads.ts';
export * from './uploads/stale-uploads.ts';
export * from './uploads/upload-service.ts';
export * from './verify/bucket-contents.ts';
export * from './verify/item-opener.ts';
export * from './verify/version-copy.ts';
export * from './versions/exclusions.ts';
export { forgottenRollbackEndUs, versionTimeUs } from './versions/history.ts';
export { replicaField, replicaOfField } from './versions/put-replica.ts';
export * from './versions/version-lock.ts';
export * from './versions/versioning.ts';
export type { Skipped, Visit } from './walker/bucket-walker.ts';
export { type Marker, type RecurringWalker, walkBuckets } from './walker/walk-buckets.ts';
export * from './work-index.ts';
