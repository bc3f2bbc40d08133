/** Every operator call, with the schema of its arguments and the type of its result. Commands and the control API use the same calls. */

import { Type } from 'typebox';
import type { BackupRecord } from '#block-gateway/backups';
import type { HistoryReport } from '#cloud/dashboard/history/history-report';
import type { ActionLine, DifferenceLine, RecoveryReport } from '#cloud/recovery/report';
import type { RingProgress } from '#membership/ring/ring-change';
import { RingChangeRequest, type RingPlan } from '#membership/ring/ring-plan';
import type { CloudStatus, LossReport } from '#membership/status/cloud-status';
import type { LossForecast, MaintenanceLine } from '#membership/status/machine-types';
import type { ImportStatus, RegionPolicy, ShardState } from '#objects';
import type { BucketCopies, ConflictPage } from '#replicator/regions/bucket-lines';
import { regionCallTable } from '#replicator/regions/call-table';
import {
  type ArgumentsOf,
  flag,
  type HandlersOf,
  ids,
  integer,
  name,
  optional,
  path,
  type ResultOf,
  takes,
  text,
} from '#wire/operator/call-table';
import type { FailoverStatus, RecoverReport } from '../failover/failover-mode.ts';
import type { UpgradeReport } from '../maintenance/planned-work.ts';
import type { LargestBuckets } from '../overview/largest-buckets.ts';
import type { ReplicationBacklog } from '../overview/replication-backlog.ts';
import type * as answers from './answers.ts';
import type { CloudInfo, HostAdded, HostLine, NetworkStatus } from './answers.ts';

export type CallName = keyof typeof callTable;
export type CallArguments<Name extends CallName> = ArgumentsOf<typeof callTable, Name>;
export type CallResult<Name extends CallName> = ResultOf<typeof callTable, Name>;
export type Handlers<Prefix extends string = ''> = HandlersOf<typeof callTable, Prefix>;

const password = text(4_096);
const filter = optional(name);
const limit = optional(integer(1, 1_000));
const machine = { name: Type.String({ pattern: '^[a-z0-9-]{1,63}$' }) };
const zone = integer(0, 65_535);
const ringRegion = optional(integer(0, 65_535));
const container = { account: text(256), container: text(256) };
const importOptions = { bytesPerSecond: optional(integer(0, 2 ** 50)), follows: flag };
const shards = optional(integer(1, 256));
const idsOrAll = { ids: Type.Union([ids, Type.Null()]) };
const textMap = optional(Type.Record(Type.String(), Type.String()));
const stackUpdate = {
  stack: name,
  template: optional(Type.String()),
  environment_files: optional(Type.Array(Type.String())),
  files: textMap,
  parameters: textMap,
};
const volume = name;
const size = Type.Integer({ minimum: 1 });
const rate = optional(Type.Number({ exclusiveMinimum: 0 }));
const point = { volume, snapshot: optional(name), atMs: optional(Type.Number({ minimum: 0 })) };
const volumeSettings = {
  retentionS: optional(Type.Integer({ minimum: 0 })),
  durability: optional(Type.Enum(['local', 'replicated'])),
};
/** An absolute path on the cloud's machine, or a container of the admin project. */
const backupTarget = { folder: optional(path), container: optional(name) };
const role = Type.Enum(['admin', 'manager', 'member', 'reader']);
const invocation = { service: name, method: name, args: Type.Array(Type.Unknown()) };

export const callTable = {
  info: takes({}).returns<CloudInfo>(),
  status: takes({}).returns<CloudStatus>(),
  'doubtful-documents': takes({}).returns<readonly answers.DoubtfulDocuments[]>(),
  'missing-buckets': takes({ names: Type.Array(text(63)) }).returns<string[]>(),
  'stop-guests': takes({ graceMs: Type.Number({ minimum: 0 }) }).returns<object>(),
  'network-status': takes({}).returns<NetworkStatus>(),

  history: takes({ span: Type.Enum(['minutes', 'hour', 'day', 'week']) }).returns<HistoryReport>(),
  'forecast-loss': takes({ of: Type.Enum(['device', 'zone']), name }).returns<LossForecast>(),
  'forecast-join': takes({
    deviceBytes: Type.Array(integer(2 ** 30, 2 ** 50), { minItems: 1, maxItems: 100 }),
  }).returns<RingPlan>(),
  'largest-buckets': takes({ limit: integer(1, 1_000) }).returns<LargestBuckets>(),
  'replication-backlog': takes(container).returns<ReplicationBacklog>(),
  'replicator-round': takes({
    job: Type.Enum(['garbage', 'repair', 'scrub']),
  }).returns<answers.RoundReport>(),

  'container-show': takes(container).returns<answers.ContainerState>(),
  'container-split': takes({ ...container, shards }).returns<ShardState>(),
  'container-merge': takes({ ...container, shards }).returns<ShardState>(),
  'import-start': takes({
    ...container,
    ...importOptions,
    source: name,
    bucket: text(256),
    again: flag,
  }).returns<ImportStatus[]>(),
  'import-list': takes({}).returns<ImportStatus[]>(),
  'import-show': takes(container).returns<ImportStatus>(),
  'import-change': takes({ ...container, ...importOptions }).returns<ImportStatus>(),
  'import-cancel': takes(container).returns<ImportStatus>(),
  'address-set': takes({
    address: name,
    name: optional(name),
    external: flag,
  }).returns<answers.AddressReport>(),
  'address-show': takes({}).returns<answers.AddressReport>(),
  'address-unset': takes({}).returns<void>(),
  'key-show': takes({ key: text(256) }).returns<answers.KeyVersion[]>(),
  'key-rotate': takes({ key: text(256) }).returns<answers.KeyVersion[]>(),

  'ring-plan': takes(RingChangeRequest.properties).returns<RingPlan>(),
  'ring-apply': takes(RingChangeRequest.properties).returns<RingPlan>(),
  'ring-status': takes({}).returns<RingProgress>(),
  'ring-pause': takes({}).returns<RingProgress>(),
  'ring-resume': takes({}).returns<RingProgress>(),
  'ring-undo': takes({}).returns<RingProgress>(),
  // `mounted` requires the path to be a mount point.
  'ring-add-device': takes({
    path: optional(path),
    zone: optional(zone),
    region: ringRegion,
    mounted: flag,
  }).returns<{
    device: string;
  }>(),
  'disk-stop': takes({ device: name, force: flag }).returns<{ device: string }>(),
  'disk-start': takes({ device: name }).returns<{ device: string }>(),
  'disk-replace': takes({
    device: name,
    path: optional(path),
    force: flag,
    allowShared: flag,
  }).returns<{ device: string; folder: string; oldFolder: string | null }>(),
  'disk-accept-loss': takes({ devices: ids, confirmed: flag }).returns<LossReport>(),
  // From the member that has the disk to the controller.
  'disk-check': takes({
    device: name,
    action: Type.Enum(['stop', 'replace']),
    force: flag,
  }).returns<object>(),
  'disk-changed': takes({}).returns<object>(),
  'node-add': takes({ ...machine, zone, region: ringRegion }).returns<{ token: string }>(),
  'node-list': takes({}).returns<answers.NodeLine[]>(),
  'node-remove': takes(machine).returns<{ draining?: boolean; replicas?: number }>(),
  'member-invite': takes({
    machines: optional(integer(1, 32)),
    host: optional(name),
  }).returns<answers.MemberInvitation>(),
  'join-progress': takes({}).returns<{ name: string; pending: Progress | null }>(),
  'node-may-stop': takes(machine).returns<object>(),
  'host-add': takes(machine).returns<HostAdded>(),
  'host-list': takes({}).returns<HostLine[]>(),
  'host-remove': takes(machine).returns<object>(),

  'policy-list': takes({}).returns<readonly RegionPolicy[]>(),
  'policy-add': takes({ name, regions: ids }).returns<RegionPolicy>(),
  'policy-remove': takes({ name }).returns<{ name: string }>(),
  'policy-show': takes(container).returns<BucketCopies>(),
  'policy-apply': takes({ ...container, name }).returns<BucketCopies>(),
  'conflict-list': takes({ ...container, prefix: optional(text(1_024)) }).returns<ConflictPage>(),
  'conflict-restore': takes({
    ...container,
    object: text(1_024),
    id: name,
    as: optional(text(1_024)),
  }).returns<{ object: string }>(),
  ...regionCallTable,
  // Between the two planes of a joined region: see regions/plane-calls.ts.
  'to-control-plane': takes(invocation).returns<unknown>(),
  'to-regions': takes(invocation).returns<unknown>(),

  'user-create': takes({
    project: name,
    name,
    password,
    role,
    s3: flag,
  }).returns<answers.CreatedUser>(),
  'user-account': takes({ project: name }).returns<string>(),
  'user-list': takes({}).returns<answers.UserLine[]>(),
  'user-password': takes({ name, password }).returns<void>(),
  'image-list': takes({}).returns<answers.ImageLine[]>(),
  'image-create': takes({
    name,
    file: optional(path),
    url: optional(path),
    format: optional(text(32)),
    public: flag,
  }).returns<answers.ImageLine>(),

  'operation-list': takes({ state: filter, workflow: filter, resource: filter, limit }).returns<
    answers.OperationLine[]
  >(),
  'operation-show': takes({ id: text(64) }).returns<answers.OperationDetail>(),
  'operation-cancel': takes({ id: text(64) }).returns<answers.OperationLine>(),
  'event-list': takes({ after: filter, type: filter, limit }).returns<answers.EventPage>(),
  'event-end': takes({}).returns<{ cursor: string }>(),
  'audit-list': takes({
    user: filter,
    project: filter,
    service: filter,
    action: filter,
    since: filter,
    failed: flag,
    limit,
  }).returns<answers.AuditLine[]>(),

  'maintenance-start': takes({
    ...machine,
    reason: optional(name),
    leaveServers: flag,
  }).returns<MaintenanceLine>(),
  'maintenance-show': takes(machine).returns<MaintenanceLine>(),
  'maintenance-end': takes(machine).returns<void>(),
  // From the controller's data plane to its compute service.
  'maintain-host': takes({
    ...machine,
    action: Type.Enum(['plan', 'disable', 'migrate', 'enable']),
  }).returns<string[]>(),
  'upgrade-start': takes({
    package: optional(path),
    revision: optional(name),
    allowDowntime: flag,
    timeoutS: integer(1, 86_400),
  }).returns<void>(),
  'upgrade-status': takes({}).returns<UpgradeReport | null>(),
  'upgrade-abort': takes({}).returns<void>(),

  'failover-status': takes({}).returns<FailoverStatus>(),
  'failover-switchover': takes({ to: optional(name) }).returns<FailoverStatus>(),
  'failover-recover': takes({ acceptLoss: flag }).returns<RecoverReport>(),
  'failover-export': takes({ path }).returns<{ exported: boolean }>(),

  'recovery-list': takes({}).returns<RecoveryReport>(),
  'recovery-repair': takes({}).returns<readonly ActionLine[]>(),
  'recovery-release': takes(idsOrAll).returns<readonly ActionLine[]>(),
  'recovery-cancel': takes(idsOrAll).returns<readonly ActionLine[]>(),
  'recovery-adopt': takes({ ids, project: optional(name) }).returns<readonly ActionLine[]>(),
  'recovery-delete': takes(idsOrAll).returns<readonly ActionLine[]>(),
  'recovery-finish': takes({ force: Type.Boolean() }).returns<readonly DifferenceLine[]>(),

  'stack-plan': takes(stackUpdate).returns<readonly answers.StackPlanLine[]>(),
  'stack-files': takes({ stack: name }).returns<readonly string[]>(),
  'stack-replay': takes({
    ...stackUpdate,
    group: name,
    days: integer(1, 30),
  }).returns<answers.StackReplay>(),
  'stack-explain': takes({ stack: name }).returns<answers.StackExplanation>(),

  'volume-create': takes({
    name,
    size: optional(size),
    file: optional(path),
    object: optional(text(2_048)),
    image: optional(name),
    export: flag,
    encrypt: optional(text(64)),
    ...volumeSettings,
  }).returns<answers.VolumeLine>(),
  'volume-list': takes({}).returns<answers.VolumeLine[]>(),
  'volume-show': takes({ volume }).returns<answers.VolumeLine>(),
  'volume-delete': takes({ volume, cascade: flag }).returns<void>(),
  'volume-snapshot': takes({ volume, name: optional(name) }).returns<answers.SnapshotLine>(),
  'volume-snapshots': takes({ volume }).returns<readonly answers.SnapshotLine[]>(),
  'volume-snapshot-delete': takes({ volume, snapshot: name }).returns<void>(),
  'volume-clone': takes({ ...point, name, size: optional(size) }).returns<answers.VolumeLine>(),
  'volume-revert': takes(point).returns<answers.VolumeLine>(),
  'volume-extend': takes({ volume, size, reconnect: flag }).returns<answers.VolumeLine>(),
  'volume-set': takes({
    volume,
    name: optional(name),
    ...volumeSettings,
    iops: rate,
    bytesPerS: rate,
    burstS: rate,
    unlimited: flag,
  }).returns<answers.VolumeLine>(),
  'volume-attach': takes({
    volume,
    id: optional(name),
    readOnly: flag,
  }).returns<answers.AttachmentLine>(),
  'volume-export': takes({
    volume,
    id: optional(name),
    readOnly: flag,
    iscsi: flag,
  }).returns<answers.ExportLine>(),
  'volume-attachments': takes({ volume }).returns<readonly answers.AttachmentLine[]>(),
  'volume-detach': takes({ volume, attachment: name, force: flag }).returns<void>(),
  'volume-backup': takes({ volume, full: flag, ...backupTarget }).returns<BackupRecord>(),
  'volume-restore': takes({ backup: name, name, ...backupTarget }).returns<answers.VolumeLine>(),
};
