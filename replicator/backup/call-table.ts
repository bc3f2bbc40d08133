/** The operator calls behind `pileus backup`. They run on the controller. */
import { Type } from 'typebox';
import { flag, integer, name, optional, takes, text } from '#wire/operator/call-table';
import type { Task } from './backup-records.ts';
import type { BackupStatus } from './backup-status.ts';
import type { BackupContents, ObjectsPage } from './restoring/list-contents.ts';
import { Access, type BackupSummary, Exclusion, type Proof } from './schemas.ts';

export interface BackupActivity extends BackupStatus {
  readonly restoringBuckets: number;
  /** The rest of the restore cannot proceed without the operator. */
  readonly isRestoreStuck: boolean;
  readonly running?:
    | { readonly task: Task; readonly objects: number; readonly sentBytes: number }
    | undefined;
}

const duration = optional(integer(1_000, 100 * 366 * 86_400_000));
const ownChoice = { id: optional(name), atMs: optional(integer(0, 9e12)) };
/** Without `repository`, the call uses the repository that protects this cloud. */
const choice = { repository: optional(Access), ...ownChoice };
const key = optional(text(1_024));
const named = { ...choice, name: text(512), to: optional(name), project: optional(name) };

export const backupCallTable = {
  'backup-protect': takes({
    repository: optional(Access),
    everyMs: duration,
    keepMs: duration,
    scrubMs: duration,
    /** Null for no fixed time. */
    startMs: optional(Type.Union([integer(0, 86_399_999), Type.Null()])),
    /** 0 for no limit. */
    bytesPerSecond: optional(integer(0, Number.MAX_SAFE_INTEGER)),
    exclude: Type.Array(Exclusion, { maxItems: 1_000 }),
    includesAll: flag,
    acceptsLoss: flag,
  }).returns<BackupActivity>(),
  'backup-unprotect': takes({}).returns<object>(),
  'backup-passphrase': takes({ passphrase: text(65_536) }).returns<{ readonly place: string }>(),
  'backup-run': takes({}).returns<BackupActivity>(),
  'backup-status': takes({}).returns<BackupActivity>(),
  'backup-list': takes({}).returns<
    { id: string; summary: BackupSummary | undefined; isDamaged?: boolean }[]
  >(),
  'backup-verify': takes({ ...choice, isFull: flag }).returns<Proof>(),
  'backup-content-list': takes(ownChoice).returns<BackupContents>(),
  'backup-object-list': takes({
    ...ownChoice,
    name: named.name,
    prefix: key,
    marker: key,
    versions: flag,
  }).returns<ObjectsPage>(),
  'backup-restore-bucket': takes({ ...named, key, prefix: key, keepsAccess: flag }).returns<{
    readonly from: BackupSummary;
    readonly account: string;
    readonly name: string;
    readonly hadRules: boolean;
  }>(),
  'backup-restore-volume': takes(named).returns<{
    readonly from: BackupSummary;
    readonly name: string;
  }>(),
};
