/** The JSON about resources that have fewer copies than they asked for. */

export type ProtectedKind = 'bucket' | 'volume';

export interface UnderReplicatedLine {
  readonly kind: ProtectedKind;
  readonly name: string;
  /** The bucket's policy, or the volume's type. */
  readonly policy: string;
  /** The regions without a complete copy. */
  readonly missing: readonly string[];
  /** The copies are being filled. */
  readonly restoring: boolean;
  /** A container of the same account whose large objects have segments in this container. */
  readonly segments_of: string | null;
  readonly error: string | null;
}

export interface UnderReplicatedSummary {
  readonly buckets: number;
  readonly volumes: number;
  /** The first few resources of each kind. `pileus region protect --list` shows all of them. */
  readonly resources: readonly UnderReplicatedLine[];
  /** Null if there are none. */
  readonly remedy: string | null;
}

export interface RegionProtection extends UnderReplicatedSummary {
  readonly region: string;
  /** `unstarted`: some copy has been neither started nor refused. */
  readonly state: 'protected' | 'restoring' | 'unstarted' | 'blocked';
  /** Why the region could not be asked. */
  readonly error: string | null;
}

export interface ProtectionOutcome {
  readonly state: 'protected' | 'restoring' | 'blocked';
  readonly regions: readonly RegionProtection[];
}
