/** The JSON results of `pileus region`, also used by `status`. Times are ISO 8601. */

export interface ResourceLag {
  readonly kind: string;
  readonly name: string;
  readonly lag_seconds: number;
  readonly pending_objects: number;
  readonly pending_bytes: number;
  readonly error: string | null;
}

/** Replication from the local region to another. */
export interface RegionReplicationStatus {
  readonly lag_seconds: number;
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
  /** Sorted by lag, the greatest first. */
  readonly resources: readonly ResourceLag[];
}

export interface JoinedRegionStatus {
  readonly name: string;
  readonly state: 'local' | 'connected' | 'unreachable';
  readonly identity_home: boolean;
  readonly api: string;
  readonly dashboard: string;
  readonly addresses: readonly string[];
  /** Null for the local region. */
  readonly replication: RegionReplicationStatus | null;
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
}
