/**
 * The volume tables. Times are microseconds since 1970, flags 0 or 1, and `…_json` columns JSON.
 *
 * Invariant: a status is computed from `made`, `failure`, the running operation and the attachments
 * (`status/status.ts`), so that a crash cannot leave a stale status.
 */

/** The columns of every row that operations act on. */
export type OperationColumns = {
  readonly id: string;
  /** 1 once the resource exists, and 0 until its first operation has finished. */
  readonly made: number;
  /** The running operation and its kind, or null. */
  readonly operation_id: string | null;
  readonly operation_kind: string | null;
  /** Why the last operation failed, or null if it succeeded. */
  readonly failure: string | null;
  /** An administrator's status override, or null. */
  readonly said_status?: string | null | undefined;
};

type ResourceColumns = OperationColumns & {
  readonly project_id: string;
  readonly user_id: string;
  readonly name: string | null;
  readonly description: string | null;
  readonly created_at_us: number;
};

export type VolumeRow = ResourceColumns & {
  readonly size_gib: number;
  readonly type_id: string;
  readonly zone: string;
  readonly bootable: number;
  readonly multiattach: number;
  /** 0 if never set, 1 for read-only, and 2 for explicitly writable. */
  readonly readonly: number;
  readonly metadata_json: string;
  readonly image_metadata_json: string;
  readonly snapshot_id: string | null;
  readonly source_volid: string | null;
  readonly group_id: string | null;
  readonly encryption_key_id: string | null;
  /** Derived from the row in `volume_mirror`, so that listings need no further query. */
  readonly replication_status?: string | null | undefined;
  /** Also derived: the region that has or is taking the primary. The volume is unusable here. */
  readonly mirror_of?: string | null | undefined;
  /** 1 until what an earlier release changed only in the engine has been adopted. */
  readonly needs_adoption?: number | undefined;
  /** What the volume counts against the quota beyond its size (`kept-data.ts`). */
  readonly kept_gib?: number | undefined;
  /** Set for a volume that is served as a folder (`shares/share-rules.ts`). */
  readonly share_name?: string | null | undefined;
  readonly share_json?: string | null | undefined;
  readonly updated_at_us: number;
};

export type SnapshotRow = ResourceColumns & {
  readonly volume_id: string;
  readonly size_gib: number;
  readonly metadata_json: string;
  readonly group_snapshot_id: string | null;
  /** The progress that a hypervisor has reported. */
  readonly said_progress?: string | null | undefined;
  /** 1 if the volume's schedule took the snapshot, and may delete it. */
  readonly scheduled?: number | undefined;
  readonly updated_at_us: number;
};

/** A volume's snapshot schedule, with the volume's ID. */
export type ScheduleRow = {
  readonly id: string;
  /** The user who set the schedule, and so owns its snapshots. */
  readonly user_id: string;
  /** As in `hourly=24,daily=7`. */
  readonly counts: string;
  readonly set_at_us: number;
  /** When the next snapshot is due. The time advances once that snapshot exists. */
  readonly due_at_us: number;
  /** When the scheduler looks at the schedule again. */
  readonly visit_at_us: number;
  /** Why the snapshot that is due does not exist yet. */
  readonly failure: string | null;
  /** The start and the end of the last gap, or 0. */
  readonly missed_at_us: number;
  readonly resumed_at_us: number;
};

export type AttachmentStage = 'reserved' | 'attaching' | 'attached' | 'detaching';

export type ExportProtocol = 'nbd' | 'nbd-tls' | 'iscsi';

export type AttachmentRow = {
  readonly id: string;
  readonly volume_id: string;
  readonly project_id: string;
  readonly server_id: string | null;
  readonly host: string | null;
  readonly mountpoint: string | null;
  readonly mode: string;
  readonly stage: string;
  readonly connector_json: string;
  /** 1 if the engine has an attachment with this ID. */
  readonly connected: number;
  /** Set for an export (`exports/export-rows.ts`). */
  readonly export_name?: string | null | undefined;
  /** Also `iscsi` for a connector's attachment that has a target. */
  readonly export_protocol?: ExportProtocol | null | undefined;
  /** The snapshot that an export serves in place of the volume. */
  readonly export_snapshot?: string | null | undefined;
  /** `operator`, or a creator of `Users`, also for a connector's attachment. Unknown up to 0.6. */
  readonly export_creator?: string | null | undefined;
  /** A copy of the `CredentialRecord` in the engine. It replaces `export_creator`. */
  readonly record_json?: string | null | undefined;
  readonly created_at_us: number;
  readonly attached_at_us: number | null;
};

export type BackupRow = ResourceColumns & {
  readonly volume_id: string;
  readonly size_gib: number;
  readonly container: string;
  /** The project that owns the container, if it is not the backup's own project. */
  readonly place_project_id?: string | null | undefined;
  readonly parent_id: string | null;
  readonly snapshot_id: string | null;
  /** The engine's snapshot on which the next incremental backup builds. Empty once deleted. */
  readonly pin_id: string;
  readonly metadata_json: string;
  /** The engine's record. Null until the backup is complete. */
  readonly record_json: string | null;
  /** Null if the backup is not encrypted. */
  readonly encryption_key_id: string | null;
  /** The volume's attributes (`backed-up-volume.ts`). */
  readonly volume_json: string;
  readonly zone: string;
  readonly data_at_us: number;
  readonly updated_at_us: number;
};

export type TypeRow = {
  readonly id: string;
  readonly name: string;
  readonly description: string | null;
  readonly is_public: number;
  readonly specs_json: string;
  readonly qos_id: string | null;
  /** Null if the type's volumes are not encrypted. */
  readonly encryption_json: string | null;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

export type ProjectTypeRow = {
  readonly type_id: string;
  readonly project_id: string;
};

export type QosRow = {
  readonly id: string;
  readonly name: string;
  readonly consumer: string;
  readonly specs_json: string;
  readonly created_at_us: number;
};

export type TransferRow = {
  readonly id: string;
  readonly volume_id: string;
  readonly name: string | null;
  readonly salt: string;
  readonly key_hash: string;
  readonly no_snapshots: number;
  readonly source_project_id: string;
  readonly created_at_us: number;
  /** A `CredentialRecord`. Null for an offer of release 0.7. */
  readonly record_json: string | null;
};

export type GroupTypeRow = {
  readonly id: string;
  readonly name: string;
  readonly description: string | null;
  readonly is_public: number;
  readonly specs_json: string;
};

export type GroupRow = ResourceColumns & {
  readonly group_type_id: string;
  readonly type_ids_json: string;
  readonly zone: string;
  readonly group_snapshot_id: string | null;
  readonly source_group_id: string | null;
  /** Null until a replication action is called: each volume then follows its own type. */
  readonly replication?: 'enabled' | 'disabled' | null | undefined;
};

export type GroupSnapshotRow = ResourceColumns & {
  readonly group_id: string;
  readonly group_type_id: string;
};

export type MessageRow = {
  readonly id: string;
  readonly project_id: string;
  readonly event_id: string;
  readonly resource_type: string;
  readonly resource_id: string;
  readonly level: string;
  readonly text: string;
  readonly request_id: string;
  readonly created_at_us: number;
  readonly forget_at_us: number;
};

export type DisabledServiceRow = {
  readonly id: string;
  readonly reason: string | null;
  readonly since_us: number;
};

/** One end of a volume's mirror, with the volume's ID. mirrors/DESIGN.md has the roles. */
export type MirrorRow = {
  readonly id: string;
  readonly role: 'primary' | 'demoting' | 'yielding' | 'secondary' | 'promoting' | 'ended';
  /**
   * The region of the other end. Empty while the volume's type allows none of the joined regions.
   */
  readonly peer: string;
  /** Null in the rows of release 0.3, until their first use. */
  readonly peer_id: string | null;
  /** The removed region whose copy `peer` replaces, until the new copy is complete. */
  readonly replaces: string | null;
  /** See `Lineage.forkOrder`. */
  readonly fork_order: number;
  /** The revision of this row's copy, which the storage keeps beside the volume's data. */
  readonly revision: number;
  /** The volume was created in this region. */
  readonly is_origin: number;
  /** Raised by each failover. */
  readonly term: number;
  /** The volume's type when the mirror began; a retype may end the mirror. */
  readonly type_id: string;
  /** The newest snapshot that is known to be in both regions, and its time at the primary. */
  readonly pin: string | null;
  readonly pin_at_us: number;
  /** The snapshot in transfer, its time, and the offset up to which the secondary has it. */
  readonly next_pin: string | null;
  readonly next_at_us: number;
  readonly next_offset: number;
  /** When the last complete comparison of the content began, or 0. */
  readonly verified_at_us: number;
  /** When the current comparison began, or 0, and the offset that it has reached. */
  readonly scan_at_us: number;
  readonly scan_offset: number;
};

/** The region that a type's extra specs mean, whoever takes its name later. */
export type TypePeerRow = {
  readonly type_id: string;
  readonly region: string;
  readonly region_id: string;
};

export type VolumeTables = {
  volume_mirror: MirrorRow;
  volume: VolumeRow;
  volume_snapshot: SnapshotRow;
  volume_schedule: ScheduleRow;
  volume_attachment: AttachmentRow;
  volume_backup: BackupRow;
  volume_type: TypeRow;
  volume_type_access: ProjectTypeRow;
  volume_type_peer: TypePeerRow;
  volume_default_type: ProjectTypeRow;
  volume_qos: QosRow;
  volume_transfer: TransferRow;
  volume_group_type: GroupTypeRow;
  volume_group: GroupRow;
  volume_group_snapshot: GroupSnapshotRow;
  volume_message: MessageRow;
  volume_disabled_service: DisabledServiceRow;
  /** Volumes in the engine that are not adopted automatically. */
  volume_unmanaged: { readonly id: string };
};
