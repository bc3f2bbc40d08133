/** How buckets and volumes report, and restore, the copies that they lost with a region. */

/** A bucket or volume that has fewer complete copies than it asked for. */
export interface UnderReplicated {
  /** `ACCOUNT/CONTAINER`, or the volume's ID. */
  readonly name: string;
  /** The bucket's policy, or the volume's type. */
  readonly policy: string;
  /**
   * The regions that should have a copy and have no complete copy. Empty if any region would do.
   */
  readonly missing: readonly string[];
  /** A joined region is receiving each missing copy, so no operator has to act. */
  readonly isRestoring: boolean;
  /** A container of the same account whose large objects have segments in this container. */
  readonly segmentsOf?: string;
  /** Why the copy cannot be restored, or makes no progress, with the remedy. */
  readonly error?: string;
}

export interface UnderReplicatedPage {
  /** The total over all pages. */
  readonly total: number;
  /** Sorted by name. */
  readonly resources: readonly UnderReplicated[];
}

/** The joined region `by` takes the place of the removed region `lost`, which may have its name. */
export interface Replacement {
  readonly lost: string;
  readonly by: string;
}

/** One kind of resource, in the local region. */
export interface Protection {
  /**
   * The resources whose names follow `after`. This method is polled, so it must not call other
   * regions.
   */
  list(after: string, limit: number): Promise<UnderReplicatedPage>;
  /**
   * Starts the missing copies, and rewrites the policies or types that name a replaced region. It
   * does not wait for the data, and may be repeated. A resource that it cannot restore stays
   * listed, with an error. Buckets stop asking for a copy in the `abandoned` regions.
   */
  restore(replacements: readonly Replacement[], abandoned?: readonly string[]): Promise<void>;
  /** Brings the list up to date with a removal at once, if background work maintains it. */
  survey?(): Promise<void>;
}
