/** The JSON results of `pileus region`, also used by `status`. Times are ISO 8601. */
import type { UnderReplicatedSummary } from './protection/protection-status.ts';

export interface ResourceLag {
  readonly kind: string;
  readonly name: string;
  readonly lag_seconds: number;
  readonly lag_unknown: boolean;
  readonly pending_objects: number;
  readonly pending_bytes: number;
  readonly error: string | null;
}

/** Replication from the local region to another. */
export interface RegionReplicationStatus {
  /** At least a year while the lag is unknown, for programs that read only this field. */
  readonly lag_seconds: number;
  readonly lag_unknown: boolean;
  readonly lag_unknown_reason: string | null;
  /** By kind, when all of its resources were last shown to be in the other region. */
  readonly verified_at: Readonly<Record<string, string | null>>;
  /** Everything that the local region acknowledged before this time is in the other one. */
  readonly sent_until: string;
  /** The reverse, as the other region last reported it. */
  readonly received_until: string;
  readonly last_contact: string;
  readonly pending_objects: number;
  readonly pending_bytes: number;
  readonly round_trip_ms: number | null;
  /** Bytes a second. */
  readonly bandwidth_limit: number | null;
  /** Counts only this member's traffic since its start. */
  readonly sent_bytes: number;
  readonly error: string | null;
  /** Sorted by lag: unknown lags first, then the greatest. */
  readonly resources: readonly ResourceLag[];
}

/** Changes of identity that did not survive when the home met the changes of `region`. */
export interface DiscardedIdentityChanges {
  readonly at: string;
  readonly region: string;
  readonly total: number;
  readonly changes: readonly Readonly<Record<'kind' | 'name' | 'change' | 'reason', string>>[];
}

export interface JoinedRegionStatus {
  readonly name: string;
  readonly state: 'local' | 'connected' | 'unreachable';
  readonly identity_home: boolean;
  readonly api: string;
  readonly dashboard: string;
  readonly addresses: readonly string[];
  /** When the region was last found to have been rolled back. */
  readonly rolled_back_at: string | null;
  readonly refilling: boolean;
  /** Null for the local region. */
  readonly replication: RegionReplicationStatus | null;
  /** Only for the local region. */
  readonly under_replicated?: UnderReplicatedSummary;
  /** Only for the local region, in `region status`. Null while the control plane is down. */
  readonly identity_discarded?: readonly DiscardedIdentityChanges[] | null;
}

export interface VerifiedResource {
  readonly kind: string;
  /** `*` if the whole kind failed. */
  readonly name: string;
  /** The differences have been repaired, unless there is an error. */
  readonly differences: number;
  readonly error: string | null;
}

export interface VerifiedRegion {
  readonly region: string;
  /** Each of the two regions has everything that the other had when the command began. */
  readonly verified: boolean;
  /** Why the regions could not be compared at all. */
  readonly error: string | null;
  readonly resources: readonly VerifiedResource[];
}

export interface RegionsVerified {
  readonly verified: boolean;
  readonly regions: readonly VerifiedRegion[];
}

export interface RegionInvited {
  readonly region: string;
  readonly token: string;
}

export interface RegionJoined {
  readonly region: string;
  readonly identity_home: string;
  readonly renamed: readonly {
    readonly kind: string;
    readonly from: string;
    readonly to: string;
  }[];
}

export interface RegionRemoved {
  readonly region: string;
  readonly identity_home: string;
  readonly received_until: string;
  /** The local region refuses the removed region's tokens. */
  readonly tokens_refused?: boolean;
  readonly under_replicated?: UnderReplicatedSummary;
}
