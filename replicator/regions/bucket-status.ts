/** The JSON output of `pileus policy` and `pileus conflict`. */

export interface BucketRegionsStatus {
  readonly account: string;
  readonly container: string;
  readonly policy: string;
  /** Null for a container that exists only in this region; `regions` is then empty. */
  readonly home: string | null;
  readonly regions: readonly string[];
  /** Regions that are sending their writes to the home before they erase their copies. */
  readonly leaving: readonly string[];
  /** The entries of `regions` whose new copies do not have everything yet. */
  readonly filling?: readonly string[];
  /** Removed regions in which the bucket asks for a copy. */
  readonly missing?: readonly string[];
}

export interface PolicyApplied extends BucketRegionsStatus {
  /**
   * The containers with the segments of the bucket's large objects. A container with an error did
   * not get the policy.
   */
  readonly segments?: readonly { readonly container: string; readonly error: string | null }[];
  /** The bucket is too large to read all manifests at once. */
  readonly segments_partial?: boolean;
}

export interface ConflictPage {
  readonly conflicts: readonly {
    readonly object: string;
    readonly id: string;
    readonly bytes: number;
    readonly etag: string;
    readonly written_at: string;
    readonly kept_until: string;
  }[];
  readonly more: boolean;
}
