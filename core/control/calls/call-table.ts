/** The argument schema and result type of every operator call, for commands and the control API. */

import { Type } from 'typebox';
import type {
  CreatedBackup,
  ListedBackup,
  OpenPlace,
  VerifiedBackup,
} from '#block-gateway/backups';
import type { BucketTrafficReport } from '#core/dashboard/history/bucket-traffic';
import type { HistoryReport } from '#core/dashboard/history/history-report';
import type { MachineLoadReport } from '#core/dashboard/history/machine-load';
import type { LogEntry } from '#core/dashboard/recent-log';
import type { ActionResult, DifferenceEntry, RecoveryReport } from '#core/recovery/report';
import { failoverCallTable } from '#failover/call-table';
import { machine, membershipCallTable } from '#membership/call-table';
import type { RingPlan } from '#membership/call-types';
import { SettingsProposal, type SettingsVerdict } from '#membership/call-types';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { CodeForecast } from '#membership/status/code-choice';
import type { LossForecast } from '#membership/status/machine-types';
import type { ImportStatus, ShardState } from '#objects';
import { backupCallTable } from '#replicator/backup/call-table';
import type { MigrationStatus } from '#replicator/foreign/migration/migration-report';
import type {
  BucketRegionsStatus,
  ConflictPage,
  PolicyApplied,
} from '#replicator/regions/bucket-status';
import type { RegionPolicy } from '#replicator/regions/buckets/bucket-calls';
import { regionCallTable } from '#replicator/regions/call-table';
import { protectionCallTable } from '#replicator/regions/protection/call-table';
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
import type * as answers from './call-results.ts';
import type {
  CloudInfo,
  ComputeHostSummary,
  HostAdded,
  LargestBuckets,
  NetworkStatus,
  ReplicationBacklog,
} from './call-results.ts';
import { credentialCallTable } from './credential-call-table.ts';
import { requestCallTable } from './request-call-table.ts';
import { shareCallTable } from './share-call-table.ts';
import { type CallPage, cursor, erasureCode, storageCallTable } from './storage-call-table.ts';
import { targetCallTable } from './target-call-table.ts';
import { tenantCallTable } from './tenant-call-table.ts';

export type CallName = keyof typeof callTable;
export type CallArguments<Name extends CallName> = ArgumentsOf<typeof callTable, Name>;
/** The values are as the user typed them; the server validates them. */
export type CommandArguments<Name extends CallName> = {
  readonly [Key in keyof CallArguments<Name>]?: unknown;
};
export type CallResult<Name extends CallName> = ResultOf<typeof callTable, Name>;
export type Handlers<Prefix extends string = ''> = HandlersOf<typeof callTable, Prefix>;

const password = text(4_096);
const filter = optional(name);
const limit = optional(integer(1, 1_000));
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
  snapshots: optional(text(100)),
};
const s3Endpoint = Type.Object({
  /** The URL has no path, which no request would use. */
  endpoint: Type.String({ maxLength: 2_048, pattern: '^[^/]+//[^/?#@]+/*\\s*$' }),
  accessKey: password,
  secretKey: password,
  sessionToken: optional(text(16_384)),
  region: optional(name),
  addressingStyle: Type.Optional(Type.Enum(['path', 'virtual'])),
  caFile: optional(path),
});
const backupTarget = {
  /** An absolute path on the caller's machine. */
  folder: optional(path),
  /** A member that forwards the call sends this in place of `folder`. */
  memberFolder: optional(
    Type.Unsafe<OpenPlace>(
      Type.Object({ store: Type.Object({ list: Type.Function([], Type.Unknown()) }) }),
    ),
  ),
  s3: optional(
    Type.Object({ s3: s3Endpoint, bucket: name, prefix: Type.String({ maxLength: 512 }) }),
  ),
  /** A container of the admin project. */
  container: optional(name),
};
const backupAccess = { ...backupTarget, passphrase: optional(password) };
const auditFilter = {
  user: filter,
  project: filter,
  resource: optional(text(1_024)),
  service: filter,
  action: filter,
  since: filter,
  failed: flag,
  limit,
};
const backup = text(512);
const role = Type.Enum(['admin', 'manager', 'member', 'reader']);
const invocation = { service: name, method: name, args: Type.Array(Type.Unknown()) };

/** Null for no Vault key. If absent, the Vault key of the present master key is used. */
const vault = optional(
  Type.Union([Type.Object({ address: text(2048), key: text(256), tokenFile: path }), Type.Null()]),
);

export const callTable = {
  ...membershipCallTable,
  ...failoverCallTable,
  ...backupCallTable,
  ...regionCallTable,
  ...protectionCallTable,
  ...storageCallTable,
  ...requestCallTable,
  ...tenantCallTable,
  ...targetCallTable,
  ...credentialCallTable,
  ...shareCallTable,
  info: takes({}).returns<CloudInfo>(),
  status: takes({}).returns<CloudStatus>(),
  /** The control plane's version. */
  'release-show': takes({}).returns<string>(),
  'cloud-check-settings': takes(SettingsProposal.properties).returns<SettingsVerdict>(),
  'cloud-restart': takes({}).returns<void>(),
  'doubtful-documents': takes({}).returns<readonly answers.InvalidDocumentReport[]>(),
  'missing-buckets': takes({ names: Type.Array(text(63)) }).returns<string[]>(),
  'stop-guests': takes({ graceMs: Type.Number({ minimum: 0 }) }).returns<object>(),
  'network-status': takes({}).returns<NetworkStatus>(),

  history: takes({ span: Type.Enum(['minutes', 'hour', 'day', 'week']) }).returns<HistoryReport>(),
  'load-list': takes({}).returns<readonly MachineLoadReport[]>(),
  'log-list': takes({ level: Type.Enum(['info', 'warn', 'error']) }).returns<readonly LogEntry[]>(),
  /** The file's name must be that of `storedSettingsFile`. */
  'settings-export': takes({ path }).returns<object>(),
  'forecast-loss': takes({ of: Type.Enum(['device', 'zone']), name }).returns<LossForecast>(),
  'forecast-code': takes({ code: optional(erasureCode), force: flag }).returns<CodeForecast>(),
  'forecast-join': takes({
    deviceBytes: Type.Array(integer(2 ** 30, 2 ** 50), { minItems: 1, maxItems: 100 }),
  }).returns<RingPlan>(),
  'largest-buckets': takes({ limit: integer(1, 1_000) }).returns<LargestBuckets>(),
  'bucket-traffic': takes({
    ...container,
    span: Type.Enum(['hour', 'day', 'week']),
  }).returns<BucketTrafficReport>(),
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
  'migration-start': takes({
    ...importOptions,
    from: text(4_096),
    accessKey: optional(text(256)),
    secretKey: optional(password),
    caFile: optional(path),
  }).returns<MigrationStatus>(),
  'migration-status': takes({}).returns<MigrationStatus>(),
  'migration-finish': takes({ acceptsCounts: flag }).returns<MigrationStatus>(),
  'migration-cancel': takes({}).returns<MigrationStatus>(),
  'key-show': takes({ key: text(256) }).returns<answers.KeyVersion[]>(),
  'key-create': takes({ key: text(256) }).returns<answers.KeyVersion[]>(),
  'key-retire': takes({ key: text(256) }).returns<answers.KeyVersion[]>(),
  'master-key-show': takes({}).returns<answers.MasterKeyState>(),
  'master-key-export': takes({}).returns<{ readonly key: string }>(),
  'master-key-propose': takes({ vault }).returns<{ readonly key: string }>(),
  // The audit log would record an argument with the name `key`.
  'master-key-replace': takes({ exported: text(65_536), vault }).returns<object>(),
  'key-rotate': takes({ key: text(256) }).returns<answers.KeyVersion[]>(),

  'host-add': takes(machine).returns<HostAdded>(),
  // The controller's data plane makes this call during a rotation of the CA.
  'host-certified': takes({}).returns<string[]>(),
  'host-certificate': takes({
    name,
    call: Type.Enum(['certificate-state', 'certificate-update']),
    json: Type.String({ maxLength: 1_000_000 }),
  }).returns<unknown>(),
  'host-list': takes({}).returns<ComputeHostSummary[]>(),
  'host-remove': takes(machine).returns<object>(),

  'policy-list': takes({}).returns<readonly RegionPolicy[]>(),
  'policy-add': takes({ name, regions: ids }).returns<RegionPolicy>(),
  'policy-remove': takes({ name }).returns<{ name: string }>(),
  'policy-show': takes(container).returns<BucketRegionsStatus>(),
  'policy-apply': takes({ ...container, name }).returns<PolicyApplied>(),
  'conflict-list': takes({ ...container, prefix: optional(text(1_024)) }).returns<ConflictPage>(),
  'conflict-restore': takes({
    ...container,
    object: text(1_024),
    id: name,
    as: optional(text(1_024)),
  }).returns<{ object: string }>(),
  // Between the two planes of a joined region: see `interfaces/region-calls.ts`.
  'to-control-plane': takes(invocation).returns<unknown>(),
  'to-regions': takes(invocation).returns<unknown>(),

  'user-create': takes({
    project: name,
    name,
    password,
    role,
    s3: flag,
    /** Refuses a project that exists. */
    newProject: flag,
  }).returns<answers.CreatedUser>(),
  'user-iam-create': takes({
    name,
    container: text(256),
    /** The project of the bucket. */
    project: optional(name),
    readOnly: flag,
  }).returns<answers.CreatedUser>(),
  'user-iam-list': takes({ after: cursor }).returns<CallPage<answers.UserSummary>>(),
  'user-account': takes({ project: name }).returns<string>(),
  'user-list': takes({ after: cursor, limit }).returns<answers.UserSummary[]>(),
  'user-show': takes({ name }).returns<answers.UserSummary>(),
  'user-enable': takes({ name }).returns<answers.UserSummary>(),
  'user-disable': takes({ name }).returns<answers.UserSummary>(),
  'user-delete': takes({ name }).returns<answers.UserSummary>(),
  /** The role `none` removes the user from the project. */
  'user-role': takes({ name, project: name, role: name }).returns<answers.UserSummary>(),
  'user-key-list': takes({ name }).returns<answers.UserKey[]>(),
  'user-key-create': takes({
    name,
    project: optional(name),
    keyName: optional(name),
    expiresAtMs: optional(integer(0, 9e12)),
    /** The access key under which an SSH key is stored. */
    sshKey: optional(name),
  }).returns<answers.UserKey & { readonly secret_key: string }>(),
  'user-key-suspend': takes({ key: name }).returns<answers.KeyState>(),
  'user-key-resume': takes({ key: name }).returns<answers.KeyState>(),
  'user-key-delete': takes({ name, key: name }).returns<void>(),
  // The controller's data plane makes this call at the end of a rotation of the CA.
  'user-replace-token-keys': takes({}).returns<void>(),
  'user-rotate-admin': takes({ password, areExposed: flag }).returns<void>(),
  'user-password': takes({ name, password }).returns<void>(),
  'user-totp-enrol': takes({ name }).returns<answers.EnrolledFactor>(),
  'user-totp-reset': takes({ name }).returns<void>(),
  // For the commands, if the generated administrator cannot log in with the password alone.
  'user-admin-token': takes({}).returns<{ readonly token?: string | undefined }>(),
  'image-list': takes({}).returns<answers.ImageSummary[]>(),
  'image-create': takes({
    name,
    file: optional(path),
    url: optional(path),
    format: optional(text(32)),
    public: flag,
  }).returns<answers.ImageSummary>(),

  'operation-list': takes({ state: filter, workflow: filter, resource: filter, limit }).returns<
    answers.OperationSummary[]
  >(),
  'operation-show': takes({ id: text(64) }).returns<answers.OperationDetail>(),
  'operation-cancel': takes({ id: text(64) }).returns<answers.OperationSummary>(),
  'event-list': takes({ after: filter, type: filter, limit }).returns<answers.EventPage>(),
  'event-end': takes({}).returns<{ cursor: string }>(),
  'audit-list': takes(auditFilter).returns<answers.AuditSummary[]>(),
  /**
   * Lists the records in the order of their arrival. Without `after` and `since`, the call only
   * returns the log's end.
   */
  'audit-feed-list': takes({ ...auditFilter, after: optional(integer(0, 2 ** 53 - 1)) }).returns<{
    records: (answers.AuditSummary & { cursor: number })[];
    cursor: number;
  }>(),

  'recovery-list': takes({}).returns<RecoveryReport>(),
  'recovery-repair': takes({}).returns<readonly ActionResult[]>(),
  'recovery-release': takes(idsOrAll).returns<readonly ActionResult[]>(),
  'recovery-cancel': takes(idsOrAll).returns<readonly ActionResult[]>(),
  'recovery-adopt': takes({ ids, project: optional(name) }).returns<readonly ActionResult[]>(),
  'recovery-delete': takes(idsOrAll).returns<readonly ActionResult[]>(),
  'recovery-finish': takes({ force: Type.Boolean() }).returns<readonly DifferenceEntry[]>(),

  'stack-plan': takes(stackUpdate).returns<readonly answers.StackPlanEntry[]>(),
  'stack-files': takes({ stack: name }).returns<readonly string[]>(),
  'stack-replay': takes({
    ...stackUpdate,
    group: name,
    days: integer(1, 30),
  }).returns<answers.StackReplay>(),
  'stack-explain': takes({ stack: name }).returns<answers.StackExplanation>(),

  'volume-create': takes({
    name,
    project: optional(name),
    size: optional(size),
    file: optional(path),
    object: optional(text(2_048)),
    image: optional(name),
    raw: flag,
    export: flag,
    encrypt: optional(text(64)),
    ...volumeSettings,
  }).returns<answers.VolumeSummary>(),
  'volume-list': takes({ project: filter, projects: flag, rootDisks: flag }).returns<
    answers.VolumeSummary[]
  >(),
  /** Records a volume that the data plane has restored from a backup of the cloud. */
  'volume-adopt': takes({ volume }).returns<void>(),
  /** The IDs of each server's volumes, which a backup of the cloud pins together. */
  'server-disk-list': takes({}).returns<string[][]>(),
  'volume-show': takes({ volume }).returns<answers.VolumeSummary>(),
  /** Returns the volume if it can be undeleted. */
  'volume-delete': takes({ volume, cascade: flag, project: filter, now: flag }).returns<
    answers.DeletedVolumeSummary | undefined
  >(),
  'volume-deleted-list': takes({ project: filter }).returns<answers.DeletedVolumeSummary[]>(),
  'volume-undelete': takes({ volume }).returns<answers.VolumeSummary>(),
  'volume-snapshot': takes({
    volume,
    name: optional(name),
    /** Further volumes, whose snapshots are taken at the same moment. */
    others: optional(Type.Array(volume, { maxItems: 63 })),
  }).returns<answers.TakenSnapshots>(),
  'volume-snapshots': takes({ volume, all: flag }).returns<readonly answers.SnapshotSummary[]>(),
  'volume-snapshot-delete': takes({ volume, snapshot: name }).returns<void>(),
  'volume-clone': takes({
    ...point,
    name,
    size: optional(size),
    project: optional(name),
  }).returns<answers.VolumeSummary>(),
  'volume-revert': takes(point).returns<answers.RevertedVolume>(),
  'volume-extend': takes({ volume, size, reconnect: flag }).returns<answers.VolumeSummary>(),
  'volume-set': takes({
    volume,
    name: optional(name),
    ...volumeSettings,
    iops: rate,
    bytesPerS: rate,
    burstS: rate,
    unlimited: flag,
  }).returns<answers.VolumeSummary>(),
  'volume-attach': takes({
    volume,
    id: optional(name),
    readOnly: flag,
  }).returns<answers.AttachmentSummary>(),
  'volume-export': takes({
    volume,
    id: optional(name),
    readOnly: flag,
    iscsi: flag,
    tls: flag,
    snapshot: optional(name),
    take: optional(
      Type.Object({
        host: optional(name),
        force: optional(Type.Union([Type.Boolean(), Type.Literal('idle')])),
      }),
    ),
  }).returns<answers.VolumeExportInfo>(),
  'volume-clear-export-list': takes({}).returns<readonly answers.ClearExport[]>(),
  'volume-attachments': takes({ volume }).returns<readonly answers.AttachmentSummary[]>(),
  'volume-release': takes({ volume }).returns<
    readonly Readonly<Record<'attachment' | 'address', string>>[]
  >(),
  'volume-detach': takes({ volume, attachment: name, force: flag }).returns<void>(),
  'volume-backup': takes({ volume, name: optional(name), full: flag, ...backupAccess }).returns<
    CreatedBackup & { keyId?: string }
  >(),
  'volume-backup-list': takes({ volume: filter, ...backupTarget }).returns<
    readonly ListedBackup[]
  >(),
  'volume-backup-verify': takes({
    backup: optional(backup),
    sampleBytes: optional(size),
    ...backupAccess,
  }).returns<readonly VerifiedBackup[]>(),
  'volume-backup-delete': takes({ backup, ...backupTarget }).returns<answers.DeletedBackups>(),
  'volume-backup-prune': takes({
    volume: filter,
    keep: optional(text(100)),
    keepLast: optional(size),
    dryRun: flag,
    ...backupTarget,
  }).returns<answers.DeletedBackups>(),
  'volume-restore': takes({ backup, name, ...backupAccess }).returns<answers.VolumeSummary>(),
};
