/** Snapshots and replacements, as the volume service and its backups describe them. */
import type { Pin } from '../engine/points/pin-rows.ts';

/**
 * Requests new content for an existing volume. It is built beside the old content and swapped in
 * atomically. The volume keeps its ID and attachments, and its clients are disconnected.
 * `settleReplacement` must follow, whether or not the call succeeds.
 */
export interface Replacement {
  /** A UUID that was never used before, other than by a repeat of this request. */
  readonly id: string;
  /**
   * The snapshots that may be deleted with the old content. Other snapshots cause
   * `snapshot-in-use`.
   */
  readonly snapshots: readonly string[];
  /** The snapshot that the new content copies. Later writes cause `volume-changed`. */
  readonly copyOf?: string;
}

export type SnapshotInfo = Pick<
  Pin,
  'id' | 'volume' | 'name' | 'sizeBytes' | 'createdUs' | 'expiresUs'
>;
