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
