/** The result types of operator calls. */

import type { AttachmentCredentials } from '#block-gateway';
import type { Freed } from '#block-gateway/backups';
import type { FailureKind, SuspectDocument } from '#common';
import type {
  ExportConnection,
  HolderView,
  OperatorAttachment,
  OperatorSnapshot,
  ScheduleView,
} from '#core/volume';
import type { PublishedEndpoints, ServiceSet } from '#membership/endpoints';
import type { ShardState } from '#objects';
import type { IamUserState } from '#proxy';
import type { auditView, eventView } from '../journal.ts';
import type { operationView } from '../operations.ts';

export type { ClearExport } from '#core/volume';

/** The invalid stored documents of one kind, for `doctor`. */
export interface InvalidDocumentReport {
  readonly kind: string;
  readonly documents: readonly SuspectDocument[];
  readonly warnings?: readonly SuspectDocument[];
  readonly unlistedWarnings?: number;
  /** Why the list may be incomplete. */
  readonly incomplete?: string;
}

/** A row of `volume create`, `show` and `list`. */
export interface VolumeSummary {
  readonly id: string;
  readonly name: string;
  readonly size: number;
  readonly created?: string;
  /** The volume shares the blobs of its source object. */
  readonly shares?: boolean;
  readonly durability?: 'local' | 'replicated';
  /** The cluster member that has the volume open. */
  readonly holder?: string;
  /** The clients that may write to the volume. Absent if there are none. */
  readonly holders?: readonly HolderView[];
  /** The plain exports that may not write until `volume release`. Absent if there is none. */
  readonly fenced?: readonly string[];
  /** The project's name, or its ID if the project was deleted. */
  readonly project: string;
  readonly project_id: string;
  /** Cinder's status, `root-disk` or `unmanaged`. */
  readonly state: string;
  /** The allocated bytes. Absent if they could not be measured in time. */
  readonly used?: number;
  /**
   * What the volume's own data takes on each replica, and the part that only snapshots and clones
   * keep.
   */
  readonly stored?: number;
  readonly snapshot_bytes?: number;
  /** What deleted volumes keep on each replica for this clone and others. Absent if nothing. */
  readonly deleted_parent_bytes?: number;
  /** Absent in listings. */
  readonly schedule?: ScheduleView;
  /** The local socket, if the address on the network needs TLS. */
  readonly nbd?: string;
  readonly nbds?: string;
  /** `IDENTITY:KEY`, for `nbds`. */
  readonly psk?: string;
  readonly nbd_unix?: string;
}

export interface DeletedVolumeSummary extends VolumeSummary {
  /** In ISO 8601. The volume can be undeleted until then. */
  readonly kept_until: string;
}

export type DeletedBackups = Freed & { readonly deleted: readonly string[] };

/** Times are in ISO 8601. */
export interface RevertedVolume extends VolumeSummary {
  readonly reverted_to?: { readonly time: string; readonly snapshot?: string };
  /** The snapshot of the state before the revert. */
  readonly undo?: { readonly snapshot: string; readonly expires: string };
}

export interface CreatedUser {
  readonly id: string;
  readonly name: string;
  readonly project: string;
  readonly project_id: string;
  readonly role: string;
  /** What the decision on access allows an IAM user in its bucket. */
  readonly can?: readonly string[];
  readonly s3?: { access_key: string; secret_key: string };
}

/** A row of `image create` and `list`. */
export interface ImageSummary {
  /** The ID of the image's stored data, which images may share. */
  readonly content?: string;
  readonly id: string;
  readonly name: string;
  readonly status: string;
  readonly size?: number;
  readonly format?: string;
  readonly visibility?: string;
  readonly reason?: string;
}

export interface KeyVersion {
  readonly name: string;
  readonly version: number;
  readonly created: string;
  /** Since 0.8. */
  readonly state?: 'current' | 'former' | 'retiring' | 'retired';
  /** The last error of a retirement that keeps failing. */
  readonly failure?: { readonly kind: FailureKind; readonly message: string };
}

export interface MasterKeyState {
  /** A digest, which reveals nothing. */
  readonly id: string;
  /** 1 until the first replacement. */
  readonly generation: number;
  readonly vault: { readonly address: string; readonly key: string } | undefined;
  /** Why a former key still opens something. */
  readonly pending: string | undefined;
}

/** Includes the counts that `container show` prints. */
export interface ContainerState extends ShardState {
  /** The partition keys of the container's objects derive from this ID. */
  readonly id: string;
  readonly objects: number;
  readonly bytes: number;
}

/** A row of `stack plan`: the change of one resource and its properties. */
export interface StackPlanEntry {
  readonly resource: string;
  readonly type: string;
  readonly effect: 'create' | 'update' | 'replace' | 'delete' | 'none';
  readonly reason: string | null;
  readonly changes: readonly {
    readonly property: string;
    readonly before: unknown;
    /** Absent if the value is known only after the change. */
    readonly after?: unknown;
    readonly replaces: boolean;
  }[];
  /** Why the update would fail here. */
  readonly refusal: string | null;
  readonly loses_data: boolean;
  readonly data_loss: readonly {
    /** The path through nested stacks, such as `web/0/disk`. */
    readonly resource: string;
    readonly physical_resource_id: string | null;
    readonly what: string;
    /** False if the change depends on values that are known only during the update. */
    readonly certain: boolean;
    /** 0 if the resource cannot be restored. */
    readonly restorable_seconds: number;
  }[];
}

export interface StackExplanation {
  readonly stack: string;
  readonly status: string;
  readonly reason: string;
  readonly resources: readonly {
    readonly resource: string;
    readonly type: string;
    readonly state: 'waits' | 'under way' | 'failed' | 'goes';
    readonly waits_for: readonly string[];
    readonly seconds: number | null;
    readonly reason: string | null;
  }[];
}

export interface StackReplay {
  readonly group: string;
  readonly from: string;
  readonly to: string;
  readonly changes: readonly {
    readonly at: string;
    readonly policy: string;
    readonly from: number;
    readonly to: number;
  }[];
  readonly member_hours: number;
  readonly was_member_hours: number | null;
  readonly cost: {
    readonly currency: string;
    readonly amount: number;
    readonly was: number | null;
  } | null;
}

interface StepLine {
  readonly number: number;
  readonly name: string;
  readonly state: string;
  readonly attempts: number;
  readonly started_at: string | null;
  readonly ended_at: string | null;
}

export type OperationSummary = ReturnType<typeof operationView>;
export type OperationDetail = OperationSummary & { readonly steps: readonly StepLine[] };
export type EventSummary = ReturnType<typeof eventView>;
export type EventPage = { readonly events: readonly EventSummary[]; readonly cursor: string };
export type AuditSummary = ReturnType<typeof auditView>;
export type SnapshotSummary = OperatorSnapshot;
export type TakenSnapshots = SnapshotSummary & { readonly others?: readonly SnapshotSummary[] };
export type AttachmentSummary = OperatorAttachment & Partial<AttachmentCredentials>;

export type { UserKey } from '#core/identity';

export interface KeyState {
  readonly access_key: string;
  readonly user: string;
  readonly project: string;
  readonly is_suspended: boolean;
}

export interface EnrolledFactor {
  readonly secret: string;
  readonly uri: string;
  readonly recovery_codes: readonly string[];
}

export interface UserSummary {
  /** Only from `user-show`. */
  readonly has_second_factor?: boolean;
  readonly id: string;
  readonly name: string;
  readonly enabled: boolean;
  readonly projects: readonly { readonly name: string; readonly role: string }[];
  /** For an IAM user, which has buckets and policies in place of a role. */
  readonly iam?: Pick<IamUserState, 'buckets' | 'policies'>;
}

/** NBD has only the attachment and the URI. */
export interface VolumeExportInfo extends Pick<ExportConnection, 'snippets' | 'warning'> {
  readonly attachment: string;
  /** The ID of the snapshot that the export serves in place of the volume. */
  readonly snapshot?: string;
  readonly portal?: string;
  readonly target?: string;
  readonly lun?: number;
  readonly username?: string;
  readonly password?: string;
  /** With `--tls`: a line of a `keys.psk` file. */
  readonly psk?: string;
  readonly uri: string;
  /** In a cluster without a shared address: all gateways that serve the export, as `HOST:PORT`. */
  readonly addresses?: readonly string[];
}

export interface RoundReport {
  /** The round has covered all devices. */
  readonly isComplete: boolean;
  readonly unreferencedBlobs: number;
  readonly scrubbedBytes: number;
  readonly corruptRecords: number;
}

export interface CloudInfo {
  readonly only: ServiceSet;
  readonly endpoints: PublishedEndpoints;
  /** The password is empty if it was changed through the API. Deleted S3 keys are empty too. */
  readonly admin: { username: string; password: string; project: string; domain: string };
  readonly s3: { access_key: string; secret_key: string };
  /** Absent if S3 accepts any region. */
  readonly s3_region?: string;
  readonly data: string;
  readonly pid: number;
  /** The CA that clients must trust, if the APIs use TLS. */
  readonly ca?: string;
}

export interface NetworkStatus {
  readonly state: 'ready' | 'starting' | 'off' | 'missing';
  readonly reason?: string;
  readonly advice?: string;
  readonly drift?: {
    readonly in_sync: boolean;
    readonly repaired: number;
    readonly last_repaired_at: string | null;
    readonly restarts: number;
    readonly last_error: string | null;
    /** Resources that OVN rejected. */
    readonly set_aside: readonly {
      readonly type: string;
      readonly id: string;
      readonly reason: string;
    }[];
  };
  /** Hosts whose network configuration is not in effect. */
  readonly hosts?: readonly { readonly host: string; readonly reason: string }[];
  /** Absent if there are none. */
  readonly functions?: readonly {
    readonly kind: string;
    readonly owner_id: string;
    readonly phase: string;
    readonly reason: string | null;
    readonly hosts: readonly string[];
    readonly restarts: number;
  }[];
}

/** The settings file and the secrets that `pileus host add` writes. */
export interface HostAdded {
  readonly config: Readonly<Record<string, unknown>>;
  readonly secrets: Readonly<Record<string, string>>;
}

export interface ComputeHostSummary {
  readonly name: string;
  readonly tunnel: string;
  readonly joined: boolean;
  readonly since: string | null;
}

export interface LargestBuckets {
  readonly buckets: readonly {
    readonly name: string;
    readonly project_id: string;
    readonly objects: number;
    readonly bytes: number;
  }[];
  /** False while the first scan is still running. */
  readonly complete: boolean;
}

export interface ReplicationBacklog {
  /** False during a first scan too, which has not counted its objects yet. */
  readonly caught_up: boolean;
  readonly pending_objects: number;
  readonly pending_bytes: number;
  readonly error: string | null;
}
