/** What `pileus policy` and `pileus conflict` print as JSON. */

export interface BucketCopies {
  readonly account: string;
  readonly container: string;
  readonly policy: string;
  /** Null, with no regions, for a container that is only here. */
  readonly home: string | null;
  readonly regions: readonly string[];
  /** These send what they have to the home, and then erase their copies. */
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
