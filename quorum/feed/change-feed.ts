/**
 * The merged change feed of all devices. It has one reader at a time (replicator/feed/DESIGN.md).
 */
import type { RowRef } from '../tables.ts';

/** By device ID. */
export type FeedCursors = Readonly<Record<string, string>>;

export interface FeedPass {
  /** A quorum read of these rows returns the change or a later one. Rows may be repeated. */
  readonly changes: readonly RowRef[];
  /** Every write that a quorum of primaries acknowledged before this pass has been reported. */
  readonly isComplete: boolean;
  /** Changes may have been missed, so the caller must compare everything. Set on a first pass. */
  readonly hasGap: boolean;
  readonly more: boolean;
  /** Where the next reader resumes, once the changes reported so far are processed. */
  readonly cursors: FeedCursors;
}

export interface FeedReader {
  /** Enables the feed if it is off. Returns only the rows that pass `filter`. */
  read(filter: (row: RowRef) => boolean): Promise<FeedPass>;
  /** Allows the devices to delete the entries before these cursors. */
  trim(cursors: FeedCursors): void;
  /** Disables the feed. False unless all devices responded. */
  stop(): Promise<boolean>;
}

export type OpenFeed = (cursors: FeedCursors) => Promise<FeedReader>;
