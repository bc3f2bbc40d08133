/** The change feeds of all devices, read as one. It has one reader at a time (docs/decisions/0068-change-feed.md). */
import type { RowRef } from '../tables.ts';

/** By device number. */
export type FeedCursors = Readonly<Record<string, string>>;

export interface FeedPass {
  /** A quorum read of one of these rows returns the change or a later one. A row may be reported again without having changed. */
  readonly changes: readonly RowRef[];
  /** Every write that a quorum of primaries acknowledged before this pass began has now been reported. */
  readonly isComplete: boolean;
  /** Changes may have been missed: the caller must compare everything that it follows. The first pass without cursors says so. */
  readonly hasGap: boolean;
  readonly more: boolean;
  /** Where the next reader resumes, once the changes reported so far are safe. */
  readonly cursors: FeedCursors;
}

export interface FeedReader {
  /** Turns the feed on where it is off. Rows for which `isWanted` is false are skipped. */
  read(filter: (row: RowRef) => boolean): Promise<FeedPass>;
  /** Lets the devices delete what comes before these cursors. */
  trim(cursors: FeedCursors): void;
  /** Turns the feed off. False unless all devices answered. */
  stop(): Promise<boolean>;
}

export type OpenFeed = (cursors: FeedCursors) => Promise<FeedReader>;
