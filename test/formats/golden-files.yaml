# For each page in the table of docs/formats/README.md: the test that opens its golden files, and a
# golden file of each version.
device-log:
  test: storage-node/golden/golden.test.ts
  1: storage-node/golden/device-1
  2: storage-node/golden/device-4
device-slices:
  test: storage-node/golden/golden.test.ts
  1: storage-node/golden/device-5
device-blob-file:
  test: storage-node/golden/golden.test.ts
  1: storage-node/golden/device-1
  2: storage-node/golden/device-6
device-index:
  test: storage-node/golden/golden.test.ts
  2: storage-node/golden/device-2
  3: storage-node/golden/device-6
erasure-fragment:
  test: quorum/erasure/golden/golden.test.ts
  1: quorum/erasure/golden/erasure-fragments-1.json
object-row:
  test: objects/rows/rows.test.ts
  1: objects/rows/golden/object-row-v1-plain.bin
  2: objects/rows/golden/object-row-v2-version.bin
  3: objects/rows/golden/object-row-v3-coded.bin
  4: objects/rows/golden/object-row-v4-head.bin
  5: objects/rows/golden/object-row-v5-compressed.bin
  6: objects/rows/golden/object-row-v6-compressed.bin
compressed-blob:
  test: objects/compression/frames.test.ts
  1: objects/compression/golden/compressed-blob-v1.bin
replication:
  test: replicator/regions/buckets/golden/replication.test.ts
  1: replicator/regions/buckets/golden/replication-v1.json
metrics-history:
  test: core/dashboard/history/golden/metrics-history.test.ts
  1: core/dashboard/history/golden/metrics-history-1.json
import:
  test: objects/import/golden/import.test.ts
  1: objects/import/golden/import-v1.json
ring-file:
  test: ring/ring-file.test.ts
  1: ring/golden/swift-little.ring.gz
cluster-map:
  test: membership/golden/folder-files.test.ts
  1: membership/golden/cluster-map-1.json
  2: membership/golden/cluster-map-2.json
cluster-record:
  test: membership/golden/cluster-record.test.ts
  1: membership/golden/cluster-record-1
clock-record:
  test: membership/clock/timekeeper.test.ts
  1: membership/golden/clock-record-1.json
ca-rotation:
  test: membership/tls/ca-rotation.test.ts
  1: membership/golden/ca-rotation-1.json
kept-file:
  test: membership/golden/folder-files.test.ts
  1: membership/golden/kept-file-1
volume-segment:
  test: block-gateway/golden/golden.test.ts
  4: block-gateway/golden/volume-segment-4.bin
volume-checkpoint:
  test: block-gateway/golden/golden.test.ts
  3: block-gateway/golden/volume-checkpoint-3.bin
volume-log:
  test: block-gateway/golden/golden.test.ts
  3: block-gateway/golden/volume-log-3.bin
  4: block-gateway/golden/volume-log-4.bin
volume-head:
  test: block-gateway/golden/golden.test.ts
  2: block-gateway/golden/volume-head-2.bin
  3: block-gateway/golden/volume-head-3.bin
  4: block-gateway/golden/volume-head-4.bin
volume-pin:
  test: block-gateway/golden/golden.test.ts
  1: block-gateway/golden/volume-pin-1.bin
  2: block-gateway/golden/volume-pin-2.bin
volume-attachment:
  test: block-gateway/golden/volume-attachment.test.ts
  1: block-gateway/golden/volume-attachment-1-fenced.bin
  2: block-gateway/golden/volume-attachment-2.bin
volume-content:
  test: block-gateway/golden/golden.test.ts
  1: block-gateway/golden/volume-content-1.bin
volume-backup:
  test: block-gateway/golden/backup-folders.test.ts
  1: block-gateway/golden/volume-backup-1-folder.json.gz
  2: block-gateway/golden/volume-backup-2-folder.json.gz
volume-memory:
  test: block-gateway/golden/golden.test.ts
  1: block-gateway/golden/volume-memory-1.bin.gz
  2: block-gateway/golden/volume-memory-2.bin.gz
container-disk:
  test: compute-hooks/drivers/container/golden/golden.test.ts
  1: compute-hooks/drivers/container/golden/config.json
secret-payload:
  test: core/secret/encryption.test.ts
  1: core/secret/golden/secret-payload-v1.bin
token:
  test: core/identity/tokens/claims.test.ts
  1: core/identity/golden/token-v1.json
  2: core/identity/golden/token-v2.json
identity-history:
  test: core/identity/regions/golden/identity-history.test.ts
  1: core/identity/regions/golden/identity-history-1.json
identity-copy:
  test: core/identity/copy/golden/golden.test.ts
  1: core/identity/copy/golden/identity-copy-1.bin
control-backup:
  test: cli/backup/golden/golden.test.ts
  1: cli/backup/golden/control-backup-1.bin
cloud-backup:
  test: replicator/backup/golden/golden.test.ts
  1: replicator/backup/golden/cloud-backup-1.json
control-record:
  test: server/control-plane/recovery/golden/golden.test.ts
  1: server/control-plane/recovery/golden/control-records-1.json
database-log:
  test: failover/golden/golden.test.ts
  1: failover/golden/database-log-1.json
database-plan:
  test: failover/golden/golden.test.ts
  1: failover/golden/database-plan-1.json
positions:
  test: membership/witness/rollback-guard.test.ts
  1: membership/witness/golden/positions-1
master-key:
  test: membership/keys/folder-keys.test.ts
  1: membership/keys/golden/master-key-2-d39a8cd04b140298
former-hashes:
  test: quorum/former-hashes.test.ts
  1: quorum/golden/former-hashes-1.bin
volume-holders:
  test: block-gateway/golden/volume-attachment.test.ts
  1: block-gateway/golden/volume-holders-1.bin
volume-writers:
  test: block-gateway/golden/volume-attachment.test.ts
  1: block-gateway/golden/volume-writers-1.bin
host-lease:
  test: compute-hooks/availability/golden/golden.test.ts
  1: compute-hooks/availability/golden/host-lease-1.bin
region-link:
  test: replicator/regions/golden/region-link.test.ts
  1: replicator/regions/golden/region-link-1.json
region-witness:
  test: replicator/regions/golden/region-witness.test.ts
  1: replicator/regions/golden/region-witness-1.json
access-keys:
  test: proxy/s3/iam/regions/golden/access-keys.test.ts
  1: proxy/s3/iam/regions/golden/access-keys-1.json
shared-iam:
  test: proxy/s3/iam/regions/golden/shared-iam.test.ts
  1: proxy/s3/iam/regions/golden/shared-iam-1.json
measure-block:
  test: cloud/metering/store/measure-store.test.ts
  1: cloud/metering/store/golden/measure-block-v1-packed.bin
wire-device:
  test: wire/codec/codec.test.ts
  1: wire/golden/frames.json
peer-statement:
  test: membership/members/joining/peers.test.ts
  1: membership/golden/peer-statement-1.json
member-calls:
  test: test/formats/member-calls.test.ts
  1: test/formats/golden/member-calls-1.json
iscsi-target:
  test: block-gateway/golden/iscsi-target.test.ts
  1: block-gateway/golden/iscsi-target-1.bin
nbd-relay:
  test: block-gateway/golden/nbd-relay.test.ts
  1: block-gateway/golden/nbd-relay-1-request.bin
nbd-write-back:
  test: block-gateway/golden/nbd-write-back.test.ts
  1: block-gateway/golden/nbd-write-back-1-reply.bin
bench-result:
  test: bench/compare.test.ts
  1: bench/golden/result-v1.json
line-file:
  test: replicator/devices/reclaim/scale.test.ts
  1: replicator/devices/reclaim/golden/scratch-1
deletion-queue:
  test: objects/blobs/deletion-journal.test.ts
  1: objects/blobs/golden/deletions-1
verification:
  test: replicator/verify/golden/verification.test.ts
  1: replicator/verify/golden/verification-1
notification-queue:
  test: proxy/s3/notify/golden/notification-queue.test.ts
  1: proxy/s3/notify/golden/notification-queue-1.json
notification-targets:
  test: proxy/s3/notify/targets/open-targets.test.ts
  1: proxy/s3/notify/targets/golden/notification-targets-1.json
request-log:
  test: proxy/request-log/request-log.test.ts
  1: proxy/request-log/golden/request-log-1.bin
audit-outbox:
  test: common/audit/audit-outbox.test.ts
  1: common/audit/golden/outbox-row-1.json
site-ports:
  test: proxy/sites/site-slots.test.ts
  1: proxy/sites/golden/site-ports-1.json
object-task:
  test: proxy/s3/tasks/tasks.http.test.ts
  1: objects/tasks/golden/object-task-1.json
bucket-restore:
  test: objects/restore/restore-job.test.ts
  1: objects/restore/golden/restore-task-1.json
storm-history:
  test: test/storm/verdict.test.ts
  1: test/storm/golden/history-v1.jsonl
record-copy:
  test: membership/disks/record-copies.test.ts
  1: membership/disks/golden/record-copy-1.bin
credential-record:
  test: common/credentials.test.ts
  1: common/golden/credential-record-1.json
