/**
 * The compute tables. Times are in microseconds since 1970, and flags are 0 or 1.
 *
 * Invariant: no row holds a status. `status.ts` derives it.
 */

/** Null for BIOS. */
export type Firmware = 'uefi' | null;

export type ServerRow = {
  readonly id: string;
  readonly project_id: string;
  readonly user_id: string;
  readonly name: string;
  readonly hostname: string;
  readonly description: string | null;
  readonly flavor_id: string;
  readonly flavor_json: string;
  readonly image_id: string | null;
  readonly image_json: string;
  readonly key_name: string | null;
  readonly key_data: string | null;
  readonly user_data: string | null;
  readonly files_json: string | null;
  readonly config_drive: number;
  readonly metadata_json: string;
  readonly tags_json: string;
  readonly zone: string | null;
  readonly host: string | null;
  readonly reservation_id: string;
  readonly launch_index: number;
  readonly access_ip_v4: string;
  readonly access_ip_v6: string;
  readonly disk_config: string;
  readonly locked_by: string | null;
  readonly locked_reason: string | null;
  /** `running`, `stopped`, `paused` or `suspended`. */
  readonly power: string;
  /** `normal`, `rescued`, `shelved`, `offloaded`, `resized` or `soft-deleted`. */
  readonly mode: string;
  readonly group_id: string | null;
  readonly groups_json: string;
  readonly hints_json: string;
  /** The state to restore when a resize, shelving, rescue or soft deletion is reverted. */
  readonly before_json: string;
  readonly made: number;
  readonly operation_id: string | null;
  readonly operation_kind: string | null;
  readonly failure: string | null;
  readonly failed_at_us: number | null;
  readonly created_at_us: number;
  readonly updated_at_us: number;
  readonly launched_at_us: number | null;
  /** The password that the guest posted, encrypted with the owner's key. */
  readonly password: string | null;
  /** When a retired server (soft-deleted, without host, ports or quota) is purged. */
  readonly retired_until_us: number | null;
  /** Null for QEMU. It never changes. */
  readonly driver: string | null;
  /** Set at its creation and by a rebuild, since a running guest cannot change it. */
  readonly firmware: Firmware;
  /** That of the image of its last rescue. */
  readonly rescue_firmware: Firmware;
  /** Deleted servers are kept for usage reports. */
  readonly deleted_at_us: number | null;
};

/** A server's disk. Disks of kind `volume` belong to the volume service. */
export type DiskRow = {
  /** The engine's volume ID for `root`, `ephemeral` and `swap`; else the first attachment ID. */
  readonly id: string;
  readonly server_id: string;
  readonly kind: string;
  readonly volume_id: string;
  readonly device: string;
  readonly boot_index: number | null;
  readonly size_gib: number;
  /** The volume that it is cloned from. Null if none, or while `image_id` is being converted. */
  readonly source_id: string | null;
  readonly image_id: string | null;
  readonly delete_on_termination: number;
  readonly tag: string | null;
  readonly connected: number;
  readonly created_at_us: number;
  /** Null while the attachment ID equals the disk's ID. */
  readonly attachment_id: string | null;
  /** During a volume swap: first the new volume, then the old one. */
  readonly other_volume_id: string | null;
  readonly other_attachment_id: string | null;
};

export type PortRow = {
  readonly port_id: string;
  readonly server_id: string;
  readonly position: number;
  readonly network_id: string;
  /** A user's own port is unbound on release; other ports are deleted. */
  readonly adopted: number;
  readonly fixed_ip: string | null;
  readonly tag: string | null;
  readonly made: number;
};

export type FlavorRow = {
  readonly id: string;
  readonly name: string;
  readonly memory_mib: number;
  readonly vcpus: number;
  readonly disk_gib: number;
  readonly ephemeral_gib: number;
  readonly swap_mib: number;
  readonly rxtx_factor: string;
  readonly is_public: number;
  readonly is_disabled: number;
  readonly description: string | null;
  readonly specs_json: string;
  readonly created_at_us: number;
};

export type FlavorAccessRow = { readonly flavor_id: string; readonly project_id: string };

export type KeypairRow = {
  readonly id: string;
  readonly number: number;
  readonly user_id: string;
  readonly name: string;
  readonly type: string;
  readonly public_key: string;
  readonly fingerprint: string;
  readonly created_at_us: number;
};

export type HostRow = {
  readonly id: string;
  readonly name: string;
  readonly type: string;
  readonly version: number;
  readonly vcpus: number;
  readonly memory_mib: number;
  readonly disk_gib: number;
  readonly facts_json: string;
  readonly disabled: number;
  readonly disabled_reason: string | null;
  readonly forced_down: number;
  readonly seen_at_us: number;
  readonly created_at_us: number;
  /** Placement's provider generation, which each change of the provider increments. */
  readonly generation: number;
};

/** A provider created through the Placement API, possibly as a host's child. */
export type ProviderRow = {
  readonly id: string;
  readonly name: string;
  readonly parent_id: string | null;
  readonly generation: number;
};

/** Inventory written through the API. For a host's reported classes, only the overrides. */
export type InventoryRow = {
  readonly provider_id: string;
  readonly resource_class: string;
  readonly values_json: string;
};

export type ProviderMarkRow = {
  readonly provider_id: string;
  readonly kind: 'trait' | 'aggregate';
  readonly name: string;
};

export type CustomNameRow = { readonly kind: 'trait' | 'class'; readonly name: string };

/** A consumer's allocation on a provider. A server has one from scheduling until it leaves. */
export type AllocationRow = {
  readonly consumer_id: string;
  readonly provider_id: string;
  readonly resource_class: string;
  readonly amount: number;
  readonly project_id: string;
  readonly user_id: string;
  /** The same in all of a consumer's rows; each change increments it. */
  readonly consumer_generation: number;
  readonly consumer_type: string;
};

export type GroupRow = {
  readonly id: string;
  readonly project_id: string;
  readonly user_id: string;
  readonly name: string;
  readonly policy: string;
  readonly rules_json: string;
  readonly created_at_us: number;
};

export type AggregateRow = {
  readonly id: string;
  readonly number: number;
  readonly name: string;
  readonly zone: string | null;
  readonly metadata_json: string;
  readonly hosts_json: string;
  readonly created_at_us: number;
  readonly updated_at_us: number | null;
};

export type ActionRow = {
  readonly id: string;
  readonly server_id: string;
  readonly request_id: string;
  readonly action: string;
  readonly project_id: string;
  readonly user_id: string;
  readonly host: string | null;
  readonly message: string | null;
  readonly detail: string | null;
  readonly started_at_us: number;
  readonly ended_at_us: number | null;
};

export type ConsoleRow = {
  readonly id: string;
  readonly server_id: string;
  readonly kind: string;
  readonly until_us: number;
  /** The user's authorization, encoded by identity. Null for tokens of earlier releases. */
  readonly standing: string | null;
};

export type MigrationRow = {
  readonly id: string;
  readonly number: number;
  readonly server_id: string;
  readonly kind: string;
  readonly status: string;
  readonly source_host: string;
  readonly target_host: string;
  readonly old_flavor: string;
  readonly new_flavor: string;
  readonly project_id: string;
  readonly user_id: string;
  readonly created_at_us: number;
  readonly updated_at_us: number;
};

export type EnrolledHostRow = {
  readonly name: string;
  /** The tunnel address with its prefix length. The controller has the first of the range. */
  readonly tunnel: string;
  /** SHA-256 of the host's only valid certificate. */
  readonly fingerprint: string;
  readonly created_at_us: number;
};

/** A boot disk as it was before a revert (`undo-points.ts`). */
export type UndoPointRow = Pick<ServerRow, 'image_id' | 'image_json' | 'firmware'> & {
  /** The engine's volume. It is not written any more. */
  readonly id: string;
  readonly server_id: string;
  readonly created_at_us: number;
  readonly expires_at_us: number;
};

export type ComputeTables = {
  compute_server: ServerRow;
  compute_disk: DiskRow;
  compute_undo_point: UndoPointRow;
  /** `variables` is gzip data in base64. */
  compute_uefi: { readonly server_id: string; readonly variables: string };
  compute_port: PortRow;
  compute_flavor: FlavorRow;
  compute_flavor_access: FlavorAccessRow;
  compute_keypair: KeypairRow;
  compute_host: HostRow;
  compute_allocation: AllocationRow;
  compute_provider: ProviderRow;
  compute_inventory: InventoryRow;
  compute_provider_mark: ProviderMarkRow;
  compute_custom_name: CustomNameRow;
  compute_group: GroupRow;
  compute_aggregate: AggregateRow;
  compute_action: ActionRow;
  compute_console: ConsoleRow;
  compute_migration: MigrationRow;
  compute_member: EnrolledHostRow;
  compute_default: { readonly name: string; readonly value: string };
};
