# The files that decide each subject, for `pileus test --mutate`. A file's mutants are tried against
# the test file of its own name, and then against those of its group, which lack `.test.ts` here.
# A group that names a file's own test gives it that place in the order.

- subject: quorums
  files:
    - quorum/quorum.ts
    - quorum/failure-domains.ts
    - quorum/rows/row-register.ts
    - quorum/rows/row-reader.ts
    - quorum/rows/row-writer.ts
    - quorum/blobs/blob-writer.ts
    - quorum/erasure/put-fragments.ts
    - storage-node/register.ts
  tests:
    - quorum/fences
    - quorum/rows/body-readers
    - quorum/tables
    - quorum/blobs
    - quorum/rows/row-fences
    - quorum/erasure/erasure-blobs
    - quorum/machines
    - quorum/spread/row-mover
    - storage-node/memory/memory-device
- subject: quorums
  files:
    - quorum/gather.ts
    - quorum/rows/sparse-pages.ts
    - quorum/blobs/blob-reader.ts
    - quorum/erasure/erasure-writer.ts
  tests: []

- subject: fences
  files:
    - quorum/fences.ts
    - quorum/rows/row-fences.ts
    - quorum/rows/held-references.ts
    - quorum/blobs/fenced-lookup.ts
  tests:
    - quorum/fences
    - quorum/rows/row-fences
    - quorum/blobs/replicated-fenced-blobs
    - quorum/tables
- subject: fences
  files:
    - storage-node/store/fences.ts
  tests:
    - storage-node/store/device-store
- subject: fences
  files:
    - block-gateway/engine/head/lease.ts
    - block-gateway/engine/head/raise-epoch.ts
    - objects/epochs/container-fences.ts
  tests:
    - block-gateway/engine/head/holder
    - objects/epochs/fence-counter

- subject: locks
  files:
    - objects/versions/check-locks.ts
    - objects/versions/version-lock.ts
    - objects/containers/check-bucket-change.ts
    - proxy/s3/config/object-lock.ts
  tests:
    - objects/versions/check-locks
    - objects/containers/check-bucket-change
    - proxy/s3/config/object-lock.http
- subject: locks
  files:
    - objects/versions/change-versions.ts
  tests:
    - objects/versions/check-locks
    - objects/versions/replicas
    - objects/versions/delete-version
    - objects/versions/versions

- subject: checksums
  files:
    - storage-node/blobs/block-sums.ts
    - storage-node/blobs/block-reader.ts
    - storage-node/blobs/page-sums.ts
    - storage-node/blobs/is-intact.ts
    - storage-node/log/record.ts
  tests:
    - storage-node/store/damage
- subject: checksums
  files:
    - quorum/erasure/trailer.ts
  tests:
    - quorum/erasure/erasure-blobs
- subject: checksums
  files:
    - proxy/s3/body/open-body.ts
  tests:
    - proxy/s3/checksums.http
    - proxy/s3/bodies.http

- subject: access
  files:
    - proxy/access/decide.ts
    - proxy/access/caller.ts
    - proxy/access/policy-search.ts
    - proxy/access/acl-grants.ts
    - proxy/access/entries.ts
    - proxy/access/token-rules.ts
    - proxy/access/control-requests.ts
    - proxy/s3/access/evaluate-policy.ts
    - proxy/s3/dispatch/permit.ts
  tests:
    - proxy/access/decide
    - proxy/s3/access/policies
    - proxy/s3/access/minio-rules
    - proxy/access/decide.http
    - proxy/access/control-requests.http
    - proxy/s3/access/both-dialects.http
    - proxy/swift/access/access.http
    - proxy/access/explain/explain.http
    - proxy/s3/header-permissions.http
- subject: access
  files:
    - proxy/s3/sigv4/authenticate.ts
    - proxy/s3/sigv4/request-time.ts
  tests:
    - proxy/s3/sigv4/sigv4

- subject: deletion
  files:
    - replicator/devices/reclaim/begin-pass.ts
    - replicator/devices/reclaim/devices.ts
    - replicator/devices/reclaim/roots.ts
    - replicator/devices/reclaim/suspects.ts
    - replicator/devices/reclaim/orphan-rows.ts
    - replicator/devices/reclaim/tombstones.ts
    - replicator/devices/reclaim/pass.ts
  tests:
    - replicator/devices/reclaim/steps
    - replicator/devices/reclaim/checkpoints
    - replicator/devices/reclaim/pass
    - replicator/devices/reclaim/scale
    - replicator/devices/jobs/reclaim
    - replicator/devices/change-marks
- subject: deletion
  files:
    - objects/versions/deletion-rule.ts
    - proxy/s3/lifecycle/rule-match.ts
    - proxy/s3/lifecycle/expire-objects.ts
    - proxy/s3/lifecycle/expire-versions.ts
  tests:
    - proxy/s3/lifecycle/expiry
    - proxy/s3/lifecycle/stale-listing
    - replicator/backup/restored-versions
- subject: deletion
  files:
    - objects/blobs/container-rows.ts
    - objects/blobs/deletion-queue.ts
    - objects/blobs/deletion-entry.ts
    - objects/blobs/read-leases.ts
    - objects/blobs/references.ts
    - objects/discard-replaced.ts
  tests:
    - objects/blobs/deletion-rules
    - objects/blobs/sharing-rules
    - objects/deletion-evidence
    - objects/blobs/deletion-journal
    - objects/blobs/read-leases
    - objects/blobs/copy-blobs
- subject: deletion
  files:
    - block-gateway/volumes/references.ts
    - block-gateway/engine/segments/deletion.ts
  tests:
    - block-gateway/volumes/named-blobs
    - block-gateway/volumes/deleted-parents
- subject: deletion
  files:
    - block-gateway/engine/points/pin-set.ts
  tests:
    - block-gateway/engine/points/pin-set
- subject: deletion
  files:
    - objects/versions/delete-version.ts
    - objects/versions/deletion-groups.ts
  tests:
    - objects/versions/delete-version
    - objects/versions/check-locks
    - objects/versions/versions
    - proxy/s3/lifecycle/expiry
- subject: deletion
  files:
    - replicator/devices/copy/partition-repairer.ts
    - replicator/devices/copy/stripe-repairer.ts
    - replicator/devices/compare/stripes.ts
  tests:
    - replicator/devices/copy/stripe-repairer
    - replicator/devices/copy/purged-rows
    - test/sweep/fragment-release
- subject: deletion
  files:
    - storage-node/store/compaction/live-records.ts
  tests:
    - storage-node/store/compaction/cuts

- subject: sharing
  files:
    - objects/blobs/blob-shares.ts
    - objects/blobs/share-blobs.ts
    - objects/blobs/copy-blobs.ts
    - objects/blobs/lend-object.ts
    - objects/blobs/link-object.ts
  tests:
    - objects/blobs/sharing-rules
    - objects/blobs/copy-blobs
    - objects/blobs/share-blobs
    - objects/deletion-evidence
    - objects/beside-handoffs

- subject: deletion
  files:
    - replicator/backup/repository/prune.ts
  tests:
    - replicator/backup/repository/prune-rules
    - replicator/backup/repository/prune
- subject: deletion
  files:
    - block-gateway/volumes/backups/delete-backup.ts
    - block-gateway/volumes/backups/backup-series.ts
  tests:
    - block-gateway/volumes/backups/deletion-rules
    - block-gateway/volumes/backups/delete-backup
    - block-gateway/volumes/backups/backup-calls
    - block-gateway/volumes/backups/unlisted-store
    - block-gateway/golden/backup-folders
- subject: deletion
  files:
    - core/volume/schedules/schedule.ts
    - server/control-plane/calls/choose-backups.ts
  tests: []
- subject: deletion
  files:
    - server/data-plane/backup/cloud-volumes.ts
  tests:
    - server/data-plane/backup/volume-rules
    - server/data-plane/backup/cloud-volumes
- subject: deletion
  files:
    - objects/containers/internal-container.ts
    - objects/move-object.ts
    - objects/uploads/complete-upload.ts
  tests:
    - objects/rewrite-rules
    - objects/move-object
    - objects/uploads/completion-races
    - objects/unknown-outcome
    - objects/beside-handoffs
    - objects/deletion-evidence
    - objects/object-service
- subject: deletion
  files:
    - objects/import/reconcile-key.ts
  tests:
    - replicator/foreign/import/import
    - proxy/s3/replication/imported.http

- subject: access
  files:
    - replicator/foreign/migration/take-iam.ts
  tests: []
