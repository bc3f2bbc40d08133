/**
 * What `replicator/` may use of this module beyond `index.ts`. No other module imports this file.
 *
 * The replicator writes copies of versions that were created elsewhere, with their IDs, times and
 * stamps, so it works below the client operations. These functions do not authorize and do not
 * check quotas. The calls in the other direction are the hooks in `replication/DESIGN.md`.
 */

export { layoutFor } from './blobs/blob-layout.ts';
export { borrowedField } from './blobs/blob-shares.ts';
export { uploadDeadline } from './blobs/body-writer.ts';
export { codeForLength } from './blobs/coding-policies.ts';
export { disksForLength } from './blobs/layout-disks.ts';
export { readBlobs } from './blobs/stored-object.ts';
export { checkHandoffsIfNeeded } from './check-handoffs.ts';
export { mayCompress } from './compression/may-compress.ts';
export { packFrames, putCompressed } from './compression/write-frames.ts';
export { findNameOwner } from './containers/bucket-names.ts';
export { containerMissing, leaseWaitMs } from './containers/change-container.ts';
export { checkBucketChange } from './containers/check-bucket-change.ts';
export { defaultPolicy } from './containers/containers.ts';
export { countContainer, isEmpty } from './containers/count-container.ts';
export { type CurrentContainer, withCurrentContainer } from './containers/current-container.ts';
export { indexDuties } from './containers/index-duties.ts';
export { isInternal } from './containers/internal-container.ts';
export { readContainer } from './containers/read-container-row.ts';
export { deleteObject } from './delete-object.ts';
export { discardReplaced } from './discard-replaced.ts';
export { encryptionField } from './encryption/object-encryption.ts';
export { ActiveImport, type ImportParts } from './import/active-import.ts';
export {
  namesWithDeletions,
  possibleDeleteMarker,
  recordImportDeletion,
} from './import/deletion-records.ts';
export type { Throttle } from './import/download.ts';
export {
  configOf,
  emptyPassCounts,
  type ImportConfig,
  type ImportProgress,
  type PassCounts,
  progressOf,
  progressRef,
  progressRow,
  progressRows,
} from './import/import-rows.ts';
export { restoreIdPrefix } from './import/origin.ts';
export { reconcileKey } from './import/reconcile-key.ts';
export { historyMax, type SourceKey, sourceKeys } from './import/source-keys.ts';
export { sourcePages, walkedPages } from './import/source-pages.ts';
export { checkName, infoOf } from './live-rows.ts';
export { rewriteBlobs } from './move-object.ts';
export { createObjects } from './objects.ts';
export {
  type BucketRegions,
  checkCreated,
  compareRevisions,
  copyOf,
  deferredFailure,
  getRegions,
  isBeingCreated,
  localField,
  peersOf,
  type RegionCopy,
  type SharedRegionState,
  sharedField,
  sharedOf,
  withRegions,
} from './regions/bucket-regions.ts';
export type { ContainerUpdate, Proposal } from './regions/region-hooks.ts';
export { isBackground, isOutranked, judgementOf } from './regions/stamps/background-deletions.ts';
export { confirmationOf, isUnconfirmed } from './regions/stamps/confirmations.ts';
export {
  type Deletion,
  decodeDeletion,
  deletionsOf,
  findDeletion,
  recordDeletion,
  type VersionSlot,
} from './regions/stamps/deletion-records.ts';
export { withActiveExpiry, withDormantExpiry } from './regions/stamps/dormant-expiry.ts';
export { stampNow, writableRegions } from './regions/stamps/local-writes.ts';
export { mergeRevisions } from './regions/stamps/revisions.ts';
export {
  compareStamps,
  compareWrites,
  decodeStamp,
  encodeStamp,
  follows,
  impliedOrder,
  isBackgroundDeletion,
  justAfter,
  proposalField,
  type Stamp,
  stampField,
  stampFields,
  stampOf,
  withStamp,
  writtenUs,
} from './regions/stamps/stamp.ts';
export { swapRow } from './regions/stamps/swap-row.ts';
export { isCompressed } from './rows/blob-entries.ts';
export { deleteRows } from './rows/delete-rows.ts';
export { listAll } from './rows/list-all.ts';
export {
  type BodyBlob,
  decodeObjectRow,
  decodeRowVersion,
  decodeSummary,
  encodeObjectRow,
  holdsObject,
  type ObjectRow,
} from './rows/object-row.ts';
export { held, objectValue } from './rows/object-value.ts';
export { retryUnknownOutcome } from './rows/retry-unknown-outcome.ts';
export {
  conflictPrefix,
  conflictRows,
  containerTable,
  heldTable,
  objectRef,
  objectTable,
  versionTable,
} from './rows/tables.ts';
export { typedRow } from './rows/typed-row.ts';
export { publicVersionId } from './rows/version-block.ts';
export { containerAt } from './shards/shard-map.ts';
export { updateObject } from './update-object.ts';
export { changeVersions, type Decision, discardVersion } from './versions/change-versions.ts';
export { checkLock, findLockViolation, overrideOf } from './versions/check-locks.ts';
export { type VersionedRef, versionMissing } from './versions/find-version.ts';
export { createdUs } from './versions/history.ts';
export { insertVersion, reviseVersion } from './versions/insert-version.ts';
export { isLeftover } from './versions/legacy-versions.ts';
export { listVersionRows, listVersions } from './versions/list-versions.ts';
export { NameVersions } from './versions/name-versions.ts';
export type { VersionChange } from './versions/version-change.ts';
export {
  applyPendingChange,
  type Entry,
  entryWithoutBody,
  toVersionRow,
  type VersionRow,
} from './versions/version-rows.ts';
export { writePending } from './versions/version-table.ts';
export { writeRow, writeRowLocally } from './write-row.ts';
